package schedule

import (
	"slices"
	"time"

	"coup/nemesis"
	"coup/nemesis/strategy"
)

const powerOff = "power-off"

// LongRun is the shortest run that has time for slow tests without being asked: shutdowns of the whole cluster, long
// partitions, crashes in the first start, and crash images. One of these can take a third of a default run.
const LongRun = 2 * time.Minute

// shutdownStrategies returns the strategy for power-off, if the run has that fault. Other runs do not get it, because
// every strategy takes part in the random choices of the rotation.
func shutdownStrategies(spec Spec) []strategy.Strategy {
	if !slices.ContainsFunc(spec.Faults, func(f nemesis.Fault) bool { return f.Name == powerOff && !f.Custom }) {
		return nil
	}
	return []strategy.Strategy{{
		Name: "clean shutdown", Share: 6, Length: 3 * time.Second, First: []move{{Fault: powerOff}},
		// A start after a clean shutdown skips the recovery, and may open its files in another way.
		Episode: func(d dice, first move) []move {
			return []move{first, {Fault: "kill-all", After: strategy.WhenServing, Delay: d.UpTo(500 * time.Millisecond)}}
		},
	}}
}

// omitsShutdowns reports whether the run is too short for a power-off that it does not require.
func (s Spec) omitsShutdowns() bool {
	return s.Duration < LongRun && !slices.Contains(s.Required, powerOff) &&
		!s.ByName()[powerOff].Custom
}
