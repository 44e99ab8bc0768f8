package schedule

import (
	"slices"
	"time"

	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/strategy"
)

// The strategies in this file give a node a past, and then let it show without a restart.

const (
	electNode = "elect-node"
	// pastFrom is the shortest run that has time for them.
	pastFrom = 45 * time.Second
)

// testsPast reports whether the run has these strategies.
func (s Spec) testsPast() bool {
	return s.Duration >= pastFrom || s.Continues || slices.Contains(s.Required, electNode)
}

// episodeFaults returns the faults with which an episode may start.
func (s Spec) episodeFaults() []nemesis.Fault {
	return slices.DeleteFunc(slices.Clone(s.Faults), func(f nemesis.Fault) bool {
		switch {
		case f.Custom || slices.Contains(s.Required, f.Name):
			return false
		case f.Name == catalogue.FloodLeader:
			return !s.Floods || !s.testsPast()
		}
		return f.Name == electNode && !s.testsPast()
	})
}

func pastStrategies(spec Spec) (all []strategy.Strategy) {
	if !spec.testsPast() {
		return nil
	}
	if _, elects := spec.ByName()[electNode]; elects {
		all = append(all, strategy.Strategy{
			Name: "returning leader", Share: 10, Length: 4 * time.Second, MinNodes: 3,
			First: []move{{Fault: "pause-leader"}, {Fault: "isolate-leader"}},
			Episode: func(_ dice, first move) []move {
				if first.Fault == electNode {
					return []move{elect}
				}
				first.Hold.Writes = 12
				return []move{first, elect}
			},
		})
	}
	if spec.Floods {
		all = append(all, strategy.Strategy{
			Name: "divergent log", Share: 36, Length: 8 * time.Second, MinNodes: 3,
			First: []move{{Fault: catalogue.FloodLeader}},
		})
	}
	return all
}

// elect makes the previous target the leader. Readers audit every new leader.
var elect = move{Fault: electNode, Hold: hold{Writes: 12}}
