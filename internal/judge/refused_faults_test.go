package judge

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/internal/results/rundir"
	"coup/nemesis"
)

// attempts returns an event every ten seconds: i is an injection, r a refusal and s any other skipped attempt.
func attempts(letters string) (events []nemesis.Event) {
	for i, letter := range letters {
		e := nemesis.Event{Fault: "snapshot", Phase: nemesis.Install, Start: ms(10_000*i + 1), End: ms(10_000*i + 9)}
		e.Result, e.Refused = nemesis.ResultSkipped, letter == 'r'
		if letter == 'i' {
			e.Result = nemesis.ResultInstalled
		}
		events = append(events, e)
	}
	return events
}

func TestARefusedFaultMustWorkAgainSoon(t *testing.T) {
	for letters, want := range map[string]int{"ir": 1, "irs": 1, "iri": 0, "irrri": 1, "rr": 0, "is": 0} {
		require.Len(t, refusedFaults(record.Evidence{}, attempts(letters), rundir.CheckOptions{}), want, letters)
	}
	soak := rundir.CheckOptions{Proven: []string{"snapshot"}}
	require.Len(t, refusedFaults(record.Evidence{}, attempts("r"), soak), 1)
	disturbed := record.Evidence{Faults: []record.Fault{{Attempt: record.Installed, Cleared: ms(9)}}}
	require.Empty(t, refusedFaults(disturbed, attempts("r"), soak))
	stalled := record.Evidence{Stalls: []record.Span{{To: ms(9)}}}
	require.Len(t, refusedFaults(stalled, attempts("r"), soak), 1)
	require.Empty(t, refusedFaults(stalled, attempts("ri"), soak))
}
