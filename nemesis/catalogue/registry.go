// Package catalogue lists the built-in faults, and selects those that a user names. It holds the scripts of the
// compound faults, and looks up the fault of a recorded event.
package catalogue

import (
	"slices"
	"strings"

	"coup/nemesis"
	"coup/nemesis/crashfault"
	"coup/nemesis/player"
	"coup/nemesis/primitive"
)

// faults lists the generic faults, in the order in which they are shown to users. To add a fault, implement it in the
// package of its kind, and add it here. A fault that is specific to one system belongs in that system's package.
var faults = slices.Concat(
	[]nemesis.Fault{primitive.KillLeader, primitive.IsolateLeader, primitive.Split, primitive.OneWay,
		primitive.PauseLeader, primitive.KillAll, crashBridge},
	primitive.OtherPartitions,
	[]nemesis.Fault{flapping, swizzle, leaderChurn},
	primitive.Degradations,
	[]nemesis.Fault{
		killStarting, primitive.KillNode, primitive.KillAllSyncing,
		killIsolatedLeader, pauseIsolatedLeader, staleCandidate, deposedCandidate,
		isolateMinority, floodLeader, electNode, killVoters, splitVote,
		primitive.StallLeader, crashfault.StallPoint, primitive.KillAllStalled,
		lateAfterElection, lateAfterRestart, lateAfterSnapshot, lateAfterReconfig, loseResponse, resetConnection,
	},
	[]nemesis.Fault{primitive.StopLeader, rollingRestart},
	primitive.Aimed,
	primitive.MachineFaults,
	primitive.DiskFaults,
	primitive.ClockFaults,
	[]nemesis.Fault{stretchLease(10), rewindLeader},
	primitive.Corruptions,
	[]nemesis.Fault{oldCopy, primitive.Upgrade, tornJoin, crashfault.Search, primitive.PowerOff},
	memberChanges,
	[]nemesis.Fault{player.ConcurrentReconfig},
	player.Faults,
	primitive.PodFaults,
)

// Every returns all known faults, generic ones first, without their fault@event variants.
func Every() []nemesis.Fault { return slices.Concat(faults, nemesis.ProductFaults()) }

// every yields the same faults without copying them.
func every(yield func(*nemesis.Fault) bool) {
	for _, list := range [][]nemesis.Fault{faults, nemesis.ProductFaults()} {
		for i := range list {
			if !yield(&list[i]) {
				return
			}
		}
	}
}

// Where returns the known faults for which has returns true, in the order of [Every].
func Where(has func(nemesis.Fault) bool) []nemesis.Fault {
	matching := []nemesis.Fault{}
	for f := range every {
		if has(*f) {
			matching = append(matching, *f)
		}
	}
	return matching
}

// All returns the faults in the group "all" that also work in the simulator.
func All() []nemesis.Fault {
	return Where(func(f nemesis.Fault) bool { return f.InAll() && !f.RealNodes })
}

// GroupsOf returns the sorted names of all groups that select the fault.
func GroupsOf(f nemesis.Fault) []string {
	names := slices.Clone(f.Groups)
	if f.InAll() {
		names = append(names, "all")
	}
	if inDefault(f) {
		names = append(names, Default)
	}
	if strings.HasSuffix(f.Name, "-leader") && !f.OnRequest {
		names = append(names, "leader")
	}
	slices.Sort(names)
	return names
}

// Groups returns the sorted names of all groups.
func Groups() (names []string) {
	for f := range every {
		names = append(names, GroupsOf(*f)...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// IsGroup reports whether word is the name of a group.
func IsGroup(word string) bool { return slices.Contains(Groups(), word) }

// Parse is like Choose, but returns only the selected faults, without background faults.
func Parse(list string, own ...nemesis.Fault) ([]nemesis.Fault, error) {
	s, err := Choose(list, own...)
	return s.faults, err
}

// words returns the names that Parse accepts: the faults, followed by the groups and "none".
func words() []string {
	more := slices.Concat(Groups(), []string{"none"})
	slices.Sort(more)
	return append(nemesis.Names(Every()), more...)
}
