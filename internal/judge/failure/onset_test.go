package failure

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
)

func loggedAt(second time.Duration, line string) record.Reason {
	at := second * time.Second
	return record.Anomaly{Kind: record.AnomalyCorruptState, Nodes: []string{"n1"}, Since: at, At: at,
		Crash: &record.Crash{Line: line}}.Reason(record.Violation, "%s", line)
}

func TestALaterSymptomDoesNotHideAnOutage(t *testing.T) {
	stopped := record.Anomaly{Kind: record.AnomalyOutage, Since: 10 * time.Second}.Reason(record.Unavailable, "down")
	require.Len(t, groupSentences([]record.Reason{loggedAt(11, "the index has a gap"), stopped}, Run{}), 1)
	failures := groupSentences([]record.Reason{loggedAt(40, "the index has a gap"), stopped}, Run{})
	require.Len(t, failures, 2)
	require.Equal(t, record.Unavailable, failures[0].Verdict)
	require.Equal(t, record.Violation, BySeverity(failures)[0].Verdict)
}

func TestLinesThatQuoteACrashAreOneFailure(t *testing.T) {
	const quote = "the supervisor saw a worker stop with 'the index has a gap', and will replace it"
	first := loggedAt(10, "the index has a gap")
	require.Len(t, groupSentences([]record.Reason{first, loggedAt(11, quote)}, Run{}), 1)
	require.Len(t, groupSentences([]record.Reason{first, loggedAt(30, quote)}, Run{}), 2)
	require.Len(t, groupSentences([]record.Reason{first, loggedAt(11, "the checksum of a page is wrong")}, Run{}), 2)
}
