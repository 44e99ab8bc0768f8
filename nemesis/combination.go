package nemesis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"coup/cluster"
	"coup/internal/faultspec"
)

// CombinationFault is the name of the fault that holds several conditions at once.
//
// It causes one [Condition] after another, and keeps each from ending. At the peak, it records which of them it can
// observe. It then ends them in a random order, so that the system deals with each while the others still hold.
const CombinationFault = "combination"

// stagePoll is how often a combination checks whether its current stage is over.
const stagePoll = 25 * time.Millisecond

// combinationOptions holds the settings of the fault.
type combinationOptions struct {
	set        ConditionSet // empty means a random triple
	scheduled  bool         // a schedule has chosen the set, and not the user
	operations []Fault      // the system's own faults, which know how to perform its maintenance
	impossible []Condition  // those that the cluster does not support, if it is known
}

func (o combinationOptions) fault() Fault {
	f := Fault{
		Name: CombinationFault, Strategy: CombinationFault,
		Summary: "hold several conditions at once, such as a lagging node, a restart and an election; they end in a " +
			"random order",
		Details: "The [adaptive schedule](design/schedule.md#combinations) chooses the conditions, and prefers pairs and " +
			"triples that it has not reached.",
		Proof: "each condition is observed while all of them hold; one that is not observed does not count",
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
	may := func(c Condition) bool { return o.set.Conditions == nil || o.set.has(c) }
	e := Effect{Files: faultspec.FilesIntact, Process: faultspec.ProcessUntouched, Network: faultspec.NetworkIntact}
	if may(Restarted) {
		e.Files, e.Process = faultspec.FilesUnsynced, faultspec.ProcessKilled
	}
	if may(Lagging) || may(MidElection) {
		e.Network = faultspec.NetworkPartitioned
	} else if may(HeldRequest) {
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
			faults[i].combination = &options
		}
	}
	return faults
}

// combining returns the fault with the conditions of an entry of a schedule. It omits those that a cluster turns out
// not to support, instead of failing its Check.
func (f Fault) combining(conditions string) Fault {
	set, err := ParseConditions(conditions)
	if err != nil {
		return f
	}
	options := *f.combination
	options.set, options.scheduled = set, !options.isNamed()
	other := options.fault()
	other.Uses = nil
	return other
}

func (o combinationOptions) install(_ context.Context, s *Scene) (Installed, Outcome) {
	watcher, watches := s.View.(Watcher)
	if !watches {
		return nil, Skipped(errors.New("the nodes cannot be observed"))
	}
	c := &combination{scene: s, watcher: watcher, set: o.set, named: o.isNamed(), choices: drawChoices(s)}
	c.By, c.Rests, c.Step = Executor{s.Cluster}, Regularly(stagePoll), c.advance
	if c.set.Conditions == nil {
		possible := possibleConditions(s.Cluster)
		triples := Subsets(possible, min(3, len(possible)), 3)
		c.set.Conditions = triples[c.choices.triple%len(triples)]
	}
	c.record.Requested = c.set.String()
	c.set.Conditions = slices.DeleteFunc(slices.Clone(c.set.Conditions), func(condition Condition) bool {
		return condition.possible(s.Cluster) != nil
	})
	if c.set.has(InMaintenance) {
		i := slices.IndexFunc(o.operations, func(f Fault) bool { return f.Maintenance() == o.set.Operation })
		if i < 0 {
			return nil, Skipped(fmt.Errorf("the system has no maintenance operation %s", o.set.Operation))
		}
		c.operation = o.operations[i].maintenance
	}
	if err := Claim(s.View, Resource{TheProcess, c.target}); err != nil {
		return nil, Skipped(err)
	}
	c.plan()
	return c, Outcome{Result: ResultInstalled, Targets: []string{c.target},
		Combination: &Combination{Requested: c.record.Requested}}
}

// A stage is one step of a combination: an action, and then a wait. Either may be missing.
type stage struct {
	do    func(ctx context.Context) error
	until func(ctx context.Context, w Watch) bool // if nil, the wait takes all of limit
	limit time.Duration
	// writes means that the stage ends sooner if clients write more.
	writes bool
}

// A combination is the active fault. It does everything in its steps and never sleeps between its actions, so it also
// works where time passes only between steps.
type combination struct {
	PeriodicFault
	scene   *Scene
	watcher Watcher
	set     ConditionSet
	named   bool // by the user
	choices
	conditionStates

	stages  []stage // the current one first
	acted   bool    // the action of the current stage is done
	waiting bool    // its wait has begun
	began   Watch   // as of then
	record  Combination
}

// advance goes through the stages until one has to wait.
func (c *combination) advance(ctx context.Context) error {
	for ; len(c.stages) > 0; c.stages, c.acted, c.waiting = c.stages[min(1, len(c.stages)):], false, false {
		s := c.stages[0]
		if !c.acted && s.do != nil {
			c.acted = true
			if err := s.do(ctx); err != nil {
				c.stages = nil
				return err
			}
			if s.limit > 0 && len(c.stages) > 0 {
				return nil // the wait begins with the next Watch, which is later than the action
			}
		}
		w := c.watcher.Watch()
		if !c.waiting {
			c.waiting, c.began = true, w
		}
		if (s.until == nil || !s.until(ctx, w)) && w.Now-c.began.Now < s.limit {
			return nil
		}
	}
	c.Step = nil
	return nil
}

// Incomplete reports whether stages are left.
func (c *combination) Incomplete() bool { return len(c.stages) > 0 }

// NeedsWrites reports whether one of the remaining stages waits for writes.
func (c *combination) NeedsWrites() bool {
	return slices.ContainsFunc(c.stages, func(s stage) bool { return s.writes })
}

// Heal implements Installed. It ends whatever the stages have left, and completes the record.
func (c *combination) Heal(ctx context.Context) Outcome {
	c.stages, c.Step = nil, nil
	c.stopMaintenance()
	parts := Compose(c.scene.Cluster)
	// The held bytes come last, because a partition may keep their sender from retransmitting them.
	if c.down != nil {
		parts.Parts = append(parts.Parts, c.down)
	}
	if c.partition != nil {
		parts.Parts = append(parts.Parts, c.partition)
	}
	if c.traps != nil {
		parts.Parts = append(parts.Parts, c.traps)
	}
	parts.Failure = c.Failure
	o := parts.Heal(ctx)
	if c.record.Unrestored = false; c.removal != nil && o.Result == ResultHealed {
		o = o.and(c.removal.Heal(ctx))
		c.record.Unrestored = o.Result != ResultHealed
	}
	if c.calls != nil && o.Result == ResultHealed {
		defer context.AfterFunc(ctx, c.calls.abandon)()
		c.calls.running.Wait()
		c.calls.abandon()
	}
	record := c.record
	if c.calls != nil {
		c.returned = append(c.returned, c.calls.takeReturned()...)
		record.Observed = observe(slices.Clip(record.Observed), InMaintenance, c.maintainedAtPeak())
	}
	o.Targets, o.Crashes, o.Maintenance = []string{c.target}, c.kills, c.returned
	o.Combination, o.Untested, o.Membership = &record, record.untested(c.named), c.removal.listings()
	return o
}

// observe adds a condition unless there is no evidence for it.
func observe(all []ObservedCondition, c Condition, evidence string) []ObservedCondition {
	if evidence == "" {
		return all
	}
	return append(all, ObservedCondition{c, evidence})
}

// untested returns the value of Outcome.Untested. A set that the user has named needs all of its conditions.
func (c *Combination) untested(named bool) string {
	needed := len(c.Set().Conditions)
	if !named {
		needed = min(needed, 2)
	}
	switch {
	case c.Peak == 0:
		return "ended before all of its conditions held"
	case len(c.Observed) >= needed:
		return ""
	case len(c.Observed) == 0:
		return fmt.Sprintf("asked for %s, but observed none of them", c.Requested)
	}
	return fmt.Sprintf("asked for %s, but observed only %s", c.Requested, ConditionSet{c.Reached(), c.Set().Operation})
}
