package checker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
)

// Catches a run that is stopped while its nodes restart slowly, and then accuses them before the outage limit. That
// counts from the end of the time that the system declares for a restart.
func TestAnInterruptedRecoveryIsAnOutageOnlyAfterTheLimit(t *testing.T) {
	const healed = 40_000
	for _, c := range []struct {
		restart, waited int
		want            bool
	}{{0, 15_000, false}, {0, 25_000, true}, {36_000, 25_000, false}, {36_000, 61_000, true}} {
		end := healed + c.waited
		e := passingRun()
		e.Ops = without(e.Ops, func(op history.Op) bool { return op.Invoke >= at(healed) })
		for ms := healed; ms < end-2000; ms += 500 {
			e.Ops = append(e.Ops, failed(read(ms, ms, ms+400, 0)), maybeWrite(ms+1, ms, int64(700_000+ms)))
		}
		e.Observations = e.Observations[:2]
		e.Timeline = record.Timeline{Load: e.Timeline.Load, End: at(end), Interrupted: true}
		found := availability(e, Options{Restart: at(c.restart)})
		require.Equal(t, c.want, len(found.Broken) > 0, "%v: %v", c, found)
	}
}
