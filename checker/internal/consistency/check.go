// Package consistency checks registers and sets against a guarantee that is weaker than linearizability.
//
// It needs no search, because each value identifies its write. Every read gets the earliest moment whose state it may
// return. The writes that a failover or power loss may have undone are set aside, with the reads that saw them. What
// remains must fit one order. docs/design/checkers.md explains the steps.
package consistency

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/checker/register"
	"coup/history"
	"coup/internal/format"
	"coup/internal/judge/guarantee"
)

// Input is a history, and what is known about its circumstances.
type Input struct {
	Registers, Sets []history.Op // each in order of invocation
	// Windows are the periods in which writes may be lost. They are disjoint and in order.
	Windows []Window
	// Final is when the replicas had to have converged: a read that begins later must be current. It is 0 if the
	// history ends before that.
	Final time.Duration
	// Sharded means that keys are replicated independently, so that each may lose a different suffix.
	Sharded bool
	// Search limits the search that a register needs if its values are not unique.
	Search register.Options

	keys *keyedOps // shared by the analyses of one history, because copying the operations costs the most
}

// keyedOps holds the operations of an Input by key.
type keyedOps struct{ registers, sets []hist.KeyOps }

func (in Input) grouped() Input {
	if in.keys == nil {
		in.keys = &keyedOps{hist.ByKey(in.Registers), hist.ByKey(in.Sets)}
	}
	return in
}

// A Result is the outcome of [Check].
type Result struct {
	record.Finding
	Measured record.Consistency
	// MayLoseEarlier is true if a loss may have reached back to before the history began.
	MayLoseEarlier bool
}

// Check checks a history against a guarantee, and measures how far it is from linearizable.
func Check(ctx context.Context, in Input, g guarantee.Guarantee) (r Result) {
	in = in.grouped()
	c := analyze(ctx, in, g)
	r.Measured = c.measure()
	violations := slices.Concat(c.violations, c.excessiveLosses())
	slices.SortStableFunc(violations, func(a, b record.Reason) int { return cmp.Compare(a.At, b.At) })
	r.Told, r.Unknown, r.MayLoseEarlier = record.Limit(violations), c.unknown, c.mayLoseEarlier
	broken := map[string]bool{}
	for _, v := range violations {
		broken[v.Anomaly.Key] = true
	}
	if len(violations)+len(c.unknown) == 0 {
		r.Measured.Held = stronger(ctx, in, g)
	}
	operations := hist.CountReal(in.Registers) + hist.CountReal(in.Sets)
	r.Summary = fmt.Sprintf("%d of %s satisfy %s, %s.", len(c.objects)-len(broken)-len(c.unknown),
		format.Of(len(c.objects), "key"), g, format.Of(operations, "operation"))
	r.Skipped, r.Notes = operations == 0, c.notes()
	return r
}

// notes says where less was checked than the declaration may suggest.
func (c *check) notes() (all []string) {
	if c.Eventual.Bound > 0 {
		all = append(all, "The bound of eventual applied only to the final reads, not to quiet periods before them.")
	}
	if slices.ContainsFunc(c.Windows, func(w Window) bool { return w.Bound > 0 }) {
		all = append(all, "The bound on a loss applied to the time from the first lost write to the last, "+
			"not to their age.")
	}
	if c.Sharded && len(c.Windows) > 0 {
		all = append(all, "The shard of a key is not known, so each failover or power loss excused a loss in any key.")
	}
	return all
}

// A check holds the state of checking one history against one guarantee.
type check struct {
	Input
	guarantee.Guarantee
	objects []*object

	violations     []record.Reason // at most one for each key
	unknown        []string        // likewise
	mayLoseEarlier bool
}

func analyze(ctx context.Context, in Input, g guarantee.Guarantee) *check {
	if !g.AllowsLoss() {
		in.Windows = nil
	}
	c := &check{Input: in.grouped(), Guarantee: g}
	sessions := c.sessions()
	for _, key := range c.keys.registers {
		c.objects = append(c.objects, c.newRegister(key, sessions))
	}
	for _, key := range c.keys.sets {
		c.objects = append(c.objects, c.newSet(key, sessions))
	}
	c.setAsideLosses()
	for _, o := range c.objects {
		if o.ambiguous {
			c.search(ctx, o)
		} else if o.violation == nil {
			o.violation = c.checkObject(o)
		}
		if o.violation != nil {
			c.violations = append(c.violations, *o.violation)
		}
	}
	return c
}

// checkObject returns the first violation of an object, or nil.
func (c *check) checkObject(o *object) *record.Reason {
	for _, v := range c.views(o) {
		check := c.checkRegister
		if o.set {
			check = c.checkSet
		}
		if v.horizon == history.Never {
			if found := c.checkConvergence(o); found != nil {
				return found
			}
		}
		if found := check(v); found != nil {
			return found
		}
	}
	if !o.set && len(c.Windows) > 0 {
		return c.checkSessionsAcrossLosses(o)
	}
	return nil
}

// checkConvergence requires the final reads of an object to agree, if replicas may lag. They may differ in a write with
// an unknown outcome, if that can have taken effect between them.
func (c *check) checkConvergence(o *object) *record.Reason {
	settled := func(w *write, r *read) bool { return w.done.at < r.op.Invoke }
	missing := func(r, other *read) *write {
		wanted := slices.DeleteFunc(slices.Clone(other.elements), func(w *write) bool { return !settled(w, r) })
		return o.lacking(r, wanted, 0)
	}
	var first *read
	for _, r := range o.reads {
		switch {
		case !r.final || !c.StaleReads.Allowed:
		case first == nil:
			first = r
		case !o.set && r.version != first.version && settled(r.version, first) && settled(first.version, r):
			return c.diverged(o, first, r, nil)
		case o.set:
			if w := cmp.Or(missing(r, first), missing(first, r)); w != nil {
				return c.diverged(o, first, r, w)
			}
		}
	}
	return nil
}

// The names of the stronger guarantees that a result may list, besides the terms of a declaration.
const (
	heldWrites = "linearizable writes"
	heldNoLoss = "no lost write"
)

// stronger returns the guarantees beyond g that a history satisfies.
func stronger(ctx context.Context, in Input, g guarantee.Guarantee) (held []string) {
	holds := func(other guarantee.Guarantee) bool {
		c := analyze(ctx, in, other)
		return len(c.violations)+len(c.unknown) == 0
	}
	// The register checker has the last word, because it is also exact for failed cas operations.
	linearizable := holds(guarantee.Guarantee{}) &&
		len(register.Linearizability(ctx, record.Evidence{Ops: in.Registers}, in.quickSearch()).Suspect) == 0
	if linearizable {
		held = append(held, guarantee.Linearizable)
	}
	try := func(name string, applies bool, strengthen func(*guarantee.Guarantee)) {
		other := g
		if strengthen(&other); applies && (linearizable || holds(other)) {
			held = append(held, name)
		}
	}
	stale, session := g.StaleReads.Allowed, ""
	if g.Sticky {
		session = " (sticky)"
	}
	try(heldWrites, g.Eventual.Allowed, func(o *guarantee.Guarantee) { o.Eventual = guarantee.Allowance{} })
	try("monotonic-reads"+session, stale && !g.MonotonicReads, func(o *guarantee.Guarantee) { o.MonotonicReads = true })
	try("read-your-writes"+session, stale && !g.ReadYourWrites, func(o *guarantee.Guarantee) { o.ReadYourWrites = true })
	try(heldNoLoss, g.AllowsLoss(), func(o *guarantee.Guarantee) {
		o.FailoverLoss, o.UnsyncedLoss = guarantee.Allowance{}, guarantee.Allowance{}
	})
	return held
}
