package nemesis

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"strings"
	"time"

	"coup/cluster"
)

// PeriodicFault implements the Rest and Act methods of Periodic. Faults that keep acting while they are active embed
// it, and set Step to nil to stop.
type PeriodicFault struct {
	By      Executor
	Rests   func(turn int) time.Duration // delay before each step, counted from turn 0
	Step    func(ctx context.Context) error
	Lasting bool  // keep going after a step fails
	Turn    int   // number of steps started
	Failure error // error of the first step that failed
}

// Rest implements Periodic.
func (a *PeriodicFault) Rest() time.Duration {
	if a.Step == nil || a.Failure != nil && !a.Lasting {
		return -1
	}
	return a.Rests(a.Turn)
}

// Act implements Periodic. A step has a timeout, but is not interrupted when the run ends.
func (a *PeriodicFault) Act(ctx context.Context) {
	ctx, cancel := a.By.Healing(ctx)
	defer cancel()
	a.Turn++
	if err := a.Step(ctx); a.Failure == nil {
		a.Failure = err
	}
}

// Regularly returns a Rests function with the constant delay d.
func Regularly(d time.Duration) func(int) time.Duration { return func(int) time.Duration { return d } }

// A CompositeFault is an active fault that consists of several others.
type CompositeFault struct {
	Parts []Installed // healed in order, stopping at the first that fails to heal
	PeriodicFault
}

// Compose combines active faults on c into one, which heals them in the given order.
func Compose(c cluster.Cluster, parts ...Installed) *CompositeFault {
	return &CompositeFault{Parts: parts, By: Executor{c}}
}

// An UndoFunc undoes one part of a fault, verifies that it is gone, and adds its evidence to healed.
type UndoFunc func(ctx context.Context, healed *Outcome) error

// Then appends a part that is healed by calling u.
func (f *CompositeFault) Then(u UndoFunc) *CompositeFault {
	f.Parts = append(f.Parts, Cleanup{f.By, u})
	return f
}

// Tells appends a part that undoes nothing and only adds information to the outcome of healing.
func (f *CompositeFault) Tells(what func(healed *Outcome)) *CompositeFault {
	return f.Then(func(_ context.Context, healed *Outcome) error { what(healed); return nil })
}

// A Cleanup adapts an [UndoFunc] to the [Installed] interface.
type Cleanup struct {
	By   Executor
	Undo UndoFunc
}

// Heal implements Installed.
func (u Cleanup) Heal(ctx context.Context) Outcome {
	ctx, cancel := u.By.Healing(ctx)
	defer cancel()
	outcome := Outcome{Result: ResultHealed}
	err := u.Undo(ctx, &outcome)
	return outcome.Unless(err)
}

// Heal implements Installed.
func (f *CompositeFault) Heal(ctx context.Context) Outcome {
	all := Outcome{Result: ResultHealed}
	for _, part := range f.Parts {
		if all = all.Merge(part.Heal(ctx)); all.Result != ResultHealed {
			return all
		}
	}
	f.Step = nil
	all.Reason = JoinReasons(all.Reason, ErrorText(f.Failure))
	return all
}

// Merge merges the outcome of a later step into o. It takes the result from next, joins the reasons, and fills in the
// fields that are zero in o.
func (o Outcome) Merge(next Outcome) Outcome {
	all, more := reflect.ValueOf(&o).Elem(), reflect.ValueOf(next)
	reason := JoinReasons(o.Reason, next.Reason)
	for i := range all.NumField() {
		if all.Field(i).IsZero() {
			all.Field(i).Set(more.Field(i))
		}
	}
	o.Result, o.Reason = next.Result, reason
	return o
}

// Successive holds the current fault of a sequence in which each fault is healed before the next is injected.
type Successive struct{ Now Installed }

// End heals the current fault, if any.
func (s *Successive) End(ctx context.Context) error {
	if s.Now == nil {
		return nil
	}
	if back := s.Now.Heal(ctx); back.Result != ResultHealed {
		return errors.New(back.Reason)
	}
	s.Now = nil
	return nil
}

// JoinReasons joins the non-empty texts with semicolons.
func JoinReasons(texts ...string) string {
	return strings.Join(slices.DeleteFunc(texts, func(text string) bool { return text == "" }), "; ")
}

// ErrorText returns the message of err, or "" if err is nil.
func ErrorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// SummarizeError returns an error's text for the history, without the operation and the node, which the history has
// anyway.
func SummarizeError(err error) string {
	if named, ok := errors.AsType[*cluster.RequestError](err); ok {
		err = named.Err
	}
	return cluster.SummarizeOutput(ErrorText(err))
}
