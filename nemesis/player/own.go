package player

import (
	"context"
	"errors"
	"maps"
	"time"

	"coup/nemesis"
	"coup/nemesis/script"
)

// Own holds what a built-in script does with primitives of its own, because it needs more than every system offers.
type Own struct {
	// Primitives take the steps of some forms in place of the player.
	Primitives map[script.Form]Primitive
	// Retry is how long the injection begins again after a primitive has returned [ErrGiveUp].
	Retry time.Duration
	// Evidence adds what the primitives have observed to the outcome of the injection. It may be nil.
	Evidence func(*nemesis.Outcome)
	// Active undoes the primitives, once the other steps are undone. If it has the method Violation, so does the fault.
	Active nemesis.Installed
}

// A Primitive takes a step. Any error but [ErrGiveUp] ends the script.
type Primitive func(ctx context.Context, s *Step) error

// A Step is one that a [Primitive] takes.
type Step struct {
	// Nodes holds those that the step selects. The primitive may replace them, and they then get the step's name.
	Nodes []string
	// Proven waits for the proofs of the earlier steps, and returns the first failure.
	Proven func() error
}

// ErrGiveUp makes a script omit the rest of the steps that it has generated so far.
var ErrGiveUp = errors.New("the step gave up")

func (p *player) takeOwn(ctx context.Context, take Primitive, s selected) error {
	step := &Step{Nodes: s.nodes, Proven: p.proven}
	err := take(ctx, step)
	p.findNodes()
	p.resolver.Name(s.Name, step.Nodes)
	return err
}

// proven waits for the proofs of the steps so far, and returns the first failure.
func (p *player) proven() error {
	p.proofs.Wait()
	return p.failure
}

// heal undoes the primitives if the steps are undone, and returns the outcome of both.
func (own *Own) heal(ctx context.Context, steps nemesis.Outcome) nemesis.Outcome {
	if own.Active == nil || steps.Result != nemesis.ResultHealed {
		return steps
	}
	undone := own.Active.Heal(ctx)
	steps.Result = undone.Result
	all := undone.Merge(steps)
	all.Targets = steps.Targets
	all.Processes = maps.Clone(steps.Processes)
	maps.Copy(all.Processes, undone.Processes)
	return all
}
