package schedule

import (
	"slices"
	"time"

	"coup/checker/excuses"
	"coup/checker/record"
	"coup/internal/faultspec"
	"coup/internal/random"
	"coup/nemesis"
	"coup/nemesis/catalogue"
)

// A Spec holds the settings from which a run's schedule follows.
type Spec struct {
	Seed   uint64
	Faults []nemesis.Fault
	Nodes  int // the initial size of the cluster
	// Background means that a simulated world injects faults of its own throughout the run.
	Background bool

	WarmUp, Duration time.Duration
	Overtime         time.Duration // how much longer the workload may run so that each fault is tested

	// Recorded, if not nil, replaces the faults that the schedule would choose.
	Recorded []nemesis.Planned
	// Reproduce plays Recorded by the states of its entries, and then Repeated over and over until Duration has passed.
	// It needs Adaptive.
	Reproduce bool
	Repeated  []nemesis.Planned

	Recipe           string        // the name of a recipe; may be empty
	Overlap          bool          // each class of faults has a lane of its own
	Interval, Window time.Duration // of a fixed schedule; see nemesis.Timing

	Adaptive bool
	Required []string // the faults that an adaptive schedule must test
	Bursts   bool     // an adaptive schedule may change the rate
	Floods   bool     // the workload allows catalogue.FloodLeader
	// EssentialsFrom is the Duration from which an adaptive schedule must also test its essentials. 0 means never.
	EssentialsFrom time.Duration
	MayBlock       []string // the faults that stall a disk, and during which the cluster need not make progress
	// Continues means that an earlier run on the same cluster has had the essentials. It should be used with Shuffle.
	Continues bool
	Share     Share // this cluster's part of the essentials
	// Shuffle starts the strategies in a random order. A search of many short runs needs that, because none of its runs
	// would otherwise reach the strategies with long episodes.
	Shuffle bool
	// Turns counts, by fault type, the earlier tests of the system that attempted it. An adaptive schedule prefers the
	// faults with the fewest.
	Turns map[string]int
	// MaxLeadership is how long a node may lead before it exits. 0 means no limit.
	MaxLeadership time.Duration
}

// Plan returns the faults that are known before the run starts: the recorded ones, a recipe's steps, or a random
// sequence derived from the seed. It is empty for an adaptive schedule.
func (s Spec) Plan() []nemesis.Planned {
	if s.Recorded != nil {
		return s.Recorded
	}
	if len(s.Faults) == 0 || s.Adaptive {
		return nil
	}
	var plan []nemesis.Planned
	timing := nemesis.Timing{Start: s.WarmUp, End: s.Duration, Interval: s.Interval, Window: s.Window}
	if recipe, err := catalogue.FindRecipe(s.Recipe); err == nil {
		plan = recipe.Plan(s.WarmUp)
	} else if s.Overlap {
		ofClass := func(class string) nemesis.Rand { return random.Stream(s.Seed, "schedule of "+class) }
		plan = nemesis.Overlapping(ofClass, s.Faults, timing)
	} else {
		plan = nemesis.Plan(random.Stream(s.Seed, "schedule"), s.Faults, timing)
	}
	for i := range plan {
		plan[i].Seed = s.Seed
	}
	return plan
}

// KeepsQuorum reports whether a fault leaves a healthy majority in this run. With background faults, none can guarantee
// that. With fewer than three nodes, the majority needs every node.
func (s Spec) KeepsQuorum(f nemesis.Fault) bool {
	return f.KeepsQuorum && !s.Background && (s.Nodes >= 3 || sparesEveryNode(f))
}

// Requirements returns the coverage that the verdict requires of each fault type.
func (s Spec) Requirements() []record.Plan {
	counts := map[string]int{}
	for _, planned := range s.Plan() {
		counts[planned.Fault]++
	}
	plans := []record.Plan{}
	for _, f := range s.Faults {
		p := record.Plan{Fault: f.Name, Count: counts[f.Name], Joint: f.CountsJoint, KeepsQuorum: s.KeepsQuorum(f)}
		if p.KeepsQuorum && slices.Contains(s.MayBlock, f.Name) {
			p.KeepsQuorum, p.MayBlock = false, true
		}
		if s.Adaptive && s.Recorded == nil && slices.Contains(s.Required, f.Name) {
			p.Count = 1
		} else {
			p.Optional = s.Adaptive
		}
		plans = append(plans, p)
	}
	return plans
}

// sparesEveryNode reports whether a fault declares that it keeps the quorum, and no effect that takes a node out.
func sparesEveryNode(f nemesis.Fault) bool {
	e := f.Declared()
	return f.Effect.Quorum == faultspec.QuorumKept && e.Network != faultspec.NetworkPartitioned &&
		(e.Process == "" || e.Process == faultspec.ProcessUntouched) && !excuses.BreaksDisk(e)
}

// ByName indexes the faults by their names.
func (s Spec) ByName() map[string]nemesis.Fault {
	faults := map[string]nemesis.Fault{}
	for _, f := range s.Faults {
		faults[f.Name] = f
	}
	return faults
}
