package schedule

import (
	"slices"
	"time"

	"coup/history"
	"coup/internal/random"
	"coup/nemesis"
	"coup/nemesis/maintenance"
	"coup/nemesis/strategy"
)

// maintenanceStrategies returns the strategies for a run's maintenance operations, if it has any. Together they get
// about a third of its time.
func maintenanceStrategies(spec Spec) []strategy.Strategy {
	operations := maintenance.Among(spec.Faults)
	if len(operations) == 0 {
		return nil
	}
	operations = nemesis.Shuffled(operations, random.Stream(spec.Seed, "order of maintenance"))
	moves := func(s nemesis.Scenario, weight int, load strategy.Load) (all []move) {
		for _, operation := range operations {
			all = append(all, move{Fault: s.Of(operation), Weight: weight, Load: load})
		}
		return all
	}
	faults := spec.ByName()
	sole := !slices.ContainsFunc(spec.Faults, func(f nemesis.Fault) bool { return !TestsMaintenance(f) })
	episode := func(d dice, first move) []move { return maintenanceEpisode(d, first, faults, sole) }
	catchUpShare := 26.0
	if sole { // its episodes take ten times as long as the others
		catchUpShare *= 3
	}
	return []strategy.Strategy{{
		Name: maintenance.Group, Share: 50, Length: 4 * time.Second, Opening: min(2*len(operations), 4),
		// The other scenarios join by their field Strategy.
		First: slices.Concat(moves(nemesis.WithIdleKill, 3, strategy.Steady), moves(nemesis.UnderLoad, 2, strategy.Burst),
			moves(nemesis.WithKill, 2, strategy.Burst)),
		Episode: episode,
	}, {
		Name: maintenance.StrategyOf(nemesis.WithCrashPoint), Share: 24, Length: 3 * time.Second, Episode: episode,
		First: moves(nemesis.WithCrashPoint, 1, strategy.Steady),
	}, {
		Name: maintenance.StrategyOf(nemesis.DuringCatchUp), Share: catchUpShare, Length: longEpisode, Opening: -1,
		Episode: episode,
		First:   slices.Concat(moves(nemesis.DuringRejoin, 2, strategy.Burst), moves(nemesis.DuringCatchUp, 1, strategy.Burst)),
	}}
}

// TestsMaintenance reports whether a fault performs maintenance, or is the restart that follows it.
func TestsMaintenance(f nemesis.Fault) bool { return f.Maintenance != "" || f.Name == "kill-node" }

// maintenanceEpisode follows maintenance with writes and a restart of the node, because damage to its files may show
// only then. sole means that the run tests nothing else, and so has time for long episodes from the start.
func maintenanceEpisode(d dice, first move, faults map[string]nemesis.Fault, sole bool) []move {
	f, restart := faults[first.Fault], killAgain(d)
	switch f.Scenario {
	case nemesis.UnderLoad:
		first.Hold = hold{AtLeast: 600*time.Millisecond + d.UpTo(time.Second), Writes: 1}
	case nemesis.WithPause, nemesis.WithStall:
		first.Hold.AtLeast = d.Failover/2 + d.UpTo(2*d.Failover)
	case nemesis.DuringElection:
		first.Hold.Writes = 12
	case nemesis.DuringCatchUp, nemesis.DuringRejoin:
		// Some systems send a snapshot only to a node that has missed thousands of writes.
		first.Hold = hold{AtLeast: 4 * time.Second, Backlog: 700, Writes: 1}
		if sole {
			first.Hold.AtLeast *= 2
		}
		if (sole || d.Elapsed > time.Minute) && d.IntN(2) == 0 {
			first.Hold.AtLeast, first.Hold.Backlog = 25*time.Second, 5500
		}
		restart[0].Delay += auditTime
	case nemesis.WithIdleKill:
		if d.Opening {
			return []move{first}
		}
		// A repetition has little to do, so its crash is closer to the last step. It is also the next restart.
		again := move{Fault: first.Fault, After: strategy.WhenServing, Delay: auditTime/2 + d.UpTo(auditTime/2)}
		return []move{first, again, again}
	default: // the fault has restarted the node
		if d.Opening || d.IntN(2) == 0 {
			return []move{first}
		}
	}
	for _, name := range []string{restart[0].Fault, nemesis.WithKill.Of(f.Maintenance)} {
		if _, has := faults[name]; has {
			restart[0].Fault = name
			return append([]move{first}, restart...)
		}
	}
	return []move{first}
}

// repeatedMaintenance returns a move for each operation whose last call in a script failed. Only a call without another
// fault shows whether the round has broken it.
func (a *adaptive) repeatedMaintenance(heal nemesis.Event) (moves []move) {
	failed := map[string]bool{}
	for _, action := range heal.Actions() {
		for _, c := range action.Install.Maintenance {
			if !c.Unsent {
				failed[action.Operation] = c.Outcome != history.OK
			}
		}
	}
	for _, f := range a.spec.Faults {
		operation := f.Maintenance
		if failed[operation] && f.Scenario == nemesis.UnderLoad && a.failedMaintenance[operation] < maxMaintenanceMisses {
			moves = append(moves, move{Fault: f.Name, After: strategy.WhenServing, Hold: hold{Writes: 1}})
		}
	}
	return moves
}

// maxMaintenanceMisses is how many faults an operation gets to succeed for the first time.
const maxMaintenanceMisses = 3

// dropFailingMaintenance stops spending time on an operation that has never succeeded, and stops repeating a
// required one that has no visible effect.
func (a *adaptive) dropFailingMaintenance(install, heal nemesis.Event) {
	operation := a.faults[install.Fault].Maintenance
	if a.misses[install.Fault] > 0 && slices.ContainsFunc(slices.Concat(install.Maintenance, heal.Maintenance),
		func(c nemesis.MaintenanceCall) bool { return c.NoEffect }) {
		a.required = nemesis.Without(a.required, install.Fault) // the coverage checker reports the gap
	}
	if operation == "" || a.maintained[operation] {
		return
	}
	if a.maintained[operation] = nemesis.AnySucceeded(install.Maintenance) ||
		nemesis.AnySucceeded(heal.Maintenance); a.maintained[operation] {
		return
	}
	a.moves = nil
	if a.failedMaintenance[operation]++; a.failedMaintenance[operation] < maxMaintenanceMisses {
		return
	}
	for _, f := range a.spec.Faults {
		if f.Maintenance == operation {
			a.rotation.drop(f.Name)
			a.misses[f.Name]++
			a.required = nemesis.Without(a.required, f.Name) // the coverage checker reports the gap
		}
	}
}
