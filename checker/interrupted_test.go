package checker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/history"
)

// Catches a run that is stopped while its nodes restart slowly, and then accuses them before the outage limit.
func TestAnInterruptedRecoveryIsAnOutageOnlyAfterTheLimit(t *testing.T) {
	const healed = 40_000
	for end, want := range map[int]bool{healed + 15_000: false, healed + 25_000: true} {
		e := passingRun()
		e.Ops = without(e.Ops, func(op history.Op) bool { return op.Invoke >= at(healed) })
		for ms := healed; ms < end-2000; ms += 500 {
			e.Ops = append(e.Ops, failed(read(ms, ms, ms+400, 0)), maybeWrite(ms+1, ms, int64(700_000+ms)))
		}
		e.Observations = e.Observations[:2]
		e.Timeline = Timeline{Load: e.Timeline.Load, End: at(end), Interrupted: true}
		found := Availability(e, Options{})
		require.Equal(t, want, len(found.Broken) > 0, "%v", found)
	}
}
