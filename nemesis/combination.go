package nemesis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/internal/faultspec"
)

// CombinationFault is the name of the fault that plays a round, in which several actors disturb the cluster at once.
// They follow the script of a [Round], or steer the cluster into a [ConditionSet].
const CombinationFault = "combination"

// stagePoll is how often an actor checks whether its current wait is over.
const stagePoll = 25 * time.Millisecond

// combinationOptions holds the settings of the fault.
type combinationOptions struct {
	set        ConditionSet         // empty means a random triple, unless there is a script
	scheduled  bool                 // a schedule has chosen the set, and not the user
	operations []Fault              // the system's own faults, which know how to perform its maintenance
	impossible []Condition          // those that the cluster does not support, if it is known
	concurrent bool                 // the cluster is known to support scripted actors
	removes    bool                 // and that a member can be removed for a while
	script     *Round               // nil if there are none
	coverage   *crashpoint.Coverage // may be nil
}

func (o combinationOptions) fault() Fault {
	f := Fault{
		Name: CombinationFault, Strategy: CombinationFault,
		Summary: "cause lag, restarts, crashes, elections and other conditions at once",
		Details: "The adaptive schedule chooses the faults of each round. Other schedules " +
			"hold three conditions at once.",
		Proof: "each action is verified like the fault that does the same alone; a condition counts only if it is observed",
		Class: ClassOther, OnRequest: true, Minimum: 1, Takes: ClaimEverything, Patience: 2 * time.Minute,
		Effect: o.effect(), Uses: []Ability{o.possible}, Do: o.install, combination: &o,
	}
	f.Value = Value{Meaning: "conditions joined by +, each " + conditionWords + OrDrawn, Now: o.set.String(),
		With: func(value string) (Fault, error) {
			set, err := ParseConditions(value)
			return combinationOptions{set: set, operations: o.operations, impossible: o.impossible}.fault(), err
		}}
	return f
}

func (o combinationOptions) isNamed() bool { return o.set.Conditions != nil && !o.scheduled }

func (o combinationOptions) effect() Effect {
	may := func(c Condition) bool { return o.set.Conditions == nil && o.steers() || o.set.has(c) }
	e := Effect{Files: faultspec.FilesIntact, Process: faultspec.ProcessUntouched, Network: faultspec.NetworkIntact}
	if may(Restarted) || o.script.kills() {
		e.Files, e.Process = faultspec.FilesUnsynced, faultspec.ProcessKilled
	} else if o.script.has(StepPause) {
		e.Process = faultspec.ProcessPaused
	}
	if may(Lagging) || may(MidElection) || o.script.has(StepPartition, StepDepose, StepElect) {
		e.Network = faultspec.NetworkPartitioned
	} else if may(HeldRequest) || o.script.has(StepHold, StepReset) {
		e.Network = faultspec.NetworkConnections
	}
	return e
}

func (o combinationOptions) possible(c cluster.Cluster) error {
	for _, condition := range o.set.Conditions {
		if err := condition.possible(c); err != nil {
			return fmt.Errorf("what the condition %s needs: %w", condition, err)
		}
	}
	if o.set.Conditions == nil && len(possibleConditions(c)) < 2 {
		return errors.New("to cause at least two conditions, such as a partition and a restart")
	}
	return nil
}

// Combines reports whether the fault is the built-in [CombinationFault].
func (f Fault) Combines() bool { return f.combination != nil }

// HasActors reports whether the fault is [CombinationFault] on a cluster that can play the script of a [Round].
func (f Fault) HasActors() bool { return f.Combines() && f.combination.concurrent }

// WithMaintenance returns the faults with [CombinationFault] able to perform the maintenance operations among own,
// which are a system's faults.
func WithMaintenance(faults, own []Fault) []Fault {
	faults = slices.Clone(faults)
	for i, f := range faults {
		if f.Combines() {
			options := *f.combination
			options.operations = own
			faults[i] = options.fault()
			faults[i].Weight = f.Weight
		}
	}
	return faults
}

// CombiningOn returns the faults with [CombinationFault] knowing which conditions a cluster does not support, so that
// [ConditionsAmong] omits them.
func CombiningOn(faults []Fault, c cluster.Cluster) []Fault {
	faults = slices.Clone(faults)
	for i, f := range faults {
		if f.Combines() {
			options := *f.combination
			options.impossible = slices.DeleteFunc(slices.Clone(allConditions), func(condition Condition) bool {
				return condition.possible(c) == nil
			})
			options.concurrent, options.removes = !cluster.IsSequential(c), toRemoveMember(c) == nil
			faults[i].combination = &options
		}
	}
	return faults
}

// combining returns the fault with the script and conditions of a schedule's entry. It omits what a cluster turns out
// not to support, instead of failing its Check.
func (f Fault) combining(p Planned) Fault {
	set, err := ParseConditions(p.Conditions)
	if err != nil && p.Round == nil {
		return f
	}
	options := *f.combination
	options.set, options.script, options.scheduled = set, p.Round, !options.isNamed()
	other := options.fault()
	other.Uses = nil
	return other
}

// operation returns the maintenance operation with a name, or nil.
func (o combinationOptions) operation(name string) *Maintenance {
	if i := slices.IndexFunc(o.operations, func(f Fault) bool { return f.Maintenance() == name }); i >= 0 {
		return o.operations[i].maintenance
	}
	return nil
}

func (o combinationOptions) steers() bool { return o.script == nil || o.set.Conditions != nil }

func (o combinationOptions) install(_ context.Context, s *Scene) (Installed, Outcome) {
	watcher, watches := s.View.(Watcher)
	switch {
	case !watches:
		return nil, Skipped(errors.New("the nodes cannot be observed"))
	case o.script != nil && cluster.IsSequential(s.Cluster):
		return nil, Skipped(errors.New("the simulator cannot inject concurrent faults"))
	case o.set.has(InMaintenance) && o.operation(o.set.Operation) == nil:
		return nil, Skipped(fmt.Errorf("the system has no maintenance operation %s", o.set.Operation))
	}
	r, choices, record := newRound(o, s, watcher), drawChoices(s), new(Combination)
	if shuffled := append([]string{choices.target}, choices.others...); slices.Contains(shuffled, s.Leader) {
		r.nodes = append([]string{s.Leader}, Without(shuffled, s.Leader)...)
	}
	r.focus = r.nodes[min(1, len(r.nodes)-1)]
	if o.steers() {
		r.steering = newSteering(r, choices)
		r.focus, record.Requested = choices.target, r.steering.record.Requested
	}
	if err := Claim(s.View, Resource{TheProcess, r.focus}); err != nil {
		return nil, Skipped(err)
	}
	record.Round = o.script
	return r, Outcome{Result: ResultInstalled, Targets: []string{r.focus}, Combination: record}
}
