package progress

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
)

// Catches final reads that seem to begin before the final phase because their times were truncated to milliseconds.
func TestAvailabilityOfCoarseTimes(t *testing.T) {
	evidence := record.Evidence{
		Ops: []history.Op{write(1, 1, 2, 7), read(2, 20, 21, 7)},
		Timeline: record.Timeline{Load: at(1), Quiet: at(20) + 100*time.Microsecond, Final: at(20) + 200*time.Microsecond,
			End: at(22)},
	}
	require.Empty(t, Availability(evidence, Options{}).Broken)
	evidence.Ops[0].Return++ // now the times are exact, so the read did begin before the final phase
	require.Len(t, Availability(evidence, Options{}).Broken, 1)
}
