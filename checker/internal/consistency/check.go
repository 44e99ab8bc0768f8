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
	"iter"
	"slices"
	"time"

	"coup/checker/guarantee"
	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/checker/register"
	"coup/history"
	"coup/internal/format"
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
	// Looks are the later reads of what earlier runs of a soak have left.
	Looks []record.Look

	keys *keyedOps // shared by the analyses of one history, because copying the operations costs the most
}

// keyedOps holds the operations of an Input by key.
type keyedOps struct {
	registers, sets []hist.KeyOps
	origins         []*origins // of each register
}

func (in Input) grouped() Input {
	if in.keys == nil {
		in.keys = &keyedOps{registers: byKey(in.Registers), sets: byKey(in.Sets)}
		for _, key := range in.keys.registers {
			in.keys.origins = append(in.keys.origins, newOrigins(key.Ops))
		}
	}
	return in
}

// byKey is like hist.ByKey, but does not copy a history that has only one key.
func byKey(ops []history.Op) []hist.KeyOps {
	if len(ops) > 0 && !slices.ContainsFunc(ops, func(op history.Op) bool { return op.Key != ops[0].Key }) {
		return []hist.KeyOps{{Key: ops[0].Key, Ops: ops}}
	}
	return hist.ByKey(ops)
}

// A Result is the outcome of [Check].
type Result struct {
	record.Finding
	Measured record.Consistency
	// Looks are those of the Input. They no longer expect the writes whose loss the guarantee allows.
	Looks []record.Look
}

// Check checks a history against a guarantee, and measures how far it is from linearizable.
func Check(ctx context.Context, in Input, g guarantee.Guarantee) (r Result) {
	in = in.grouped()
	c := analyze(ctx, in, g)
	r.Measured = c.measure()
	violations := slices.Concat(c.violations, c.excessiveLosses())
	slices.SortStableFunc(violations, func(a, b record.Reason) int { return cmp.Compare(a.At, b.At) })
	r.Told, r.Unknown = record.Limit(violations), c.unknown
	looks, lostEarlier := c.excuseEarlier()
	addEarlier(&r.Measured, lostEarlier)
	r.doubtAssumedFailovers(in)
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
	r.Skipped, r.Notes, r.Looks = operations == 0, c.notes(), looks
	if len(lostEarlier) > 0 {
		r.Measured.Held = slices.DeleteFunc(r.Measured.Held,
			func(name string) bool { return name == guarantee.Linearizable || name == heldNoLoss })
		r.Notes = append(r.Notes, "A loss reached back into the previous window, as the guarantee allows.")
	}
	return r
}

// notes says where less was checked than the declaration may suggest.
func (c *check) notes() (all []string) {
	if c.Eventual.Bound > 0 {
		all = append(all, "The bound of eventual applied only to the final reads, not to quiet periods before them.")
	}
	if slices.ContainsFunc(c.Windows, func(w Window) bool { return w.Bound > 0 && w.MaxAge == 0 }) {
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
	objects  []*object
	explains bool // somebody will read the violations

	violations []record.Reason // at most one for each key
	unknown    []string        // likewise
}

func newCheck(in Input, g guarantee.Guarantee) *check {
	if !g.AllowsLoss() {
		in.Windows = nil
	}
	return &check{Input: in.grouped(), Guarantee: g}
}

func analyze(ctx context.Context, in Input, g guarantee.Guarantee) *check {
	c := newCheck(in, g)
	c.explains = true
	for group := range c.groups() {
		c.objects = append(c.objects, group...)
		c.judge(ctx, group)
	}
	return c
}

// satisfies reports whether a history provably satisfies a guarantee. It stops at the first key that does not.
func satisfies(ctx context.Context, in Input, g guarantee.Guarantee) bool {
	c := newCheck(in, g)
	for group := range c.groups() {
		if c.judge(ctx, group); len(c.violations)+len(c.unknown) > 0 {
			return false
		}
	}
	return true
}

// groups yields the objects in groups that can be judged independently. Only a loss ties keys together.
func (c *check) groups() iter.Seq[[]*object] {
	return func(yield func([]*object) bool) {
		sessions, registers := c.sessions(), len(c.keys.registers)
		var group []*object
		for i, key := range slices.Concat(c.keys.registers, c.keys.sets) {
			if i < registers {
				group = append(group, c.newRegister(key, c.keys.origins[i], sessions))
			} else {
				group = append(group, c.newSet(key, sessions))
			}
			if len(c.Windows) == 0 || c.Sharded {
				if !yield(group) {
					return
				}
				group = nil
			}
		}
		yield(group)
	}
}

// judge records the violations of a group of objects.
func (c *check) judge(ctx context.Context, group []*object) {
	c.setAsideLosses(group)
	for _, o := range group {
		if o.ambiguous {
			c.search(ctx, o)
		} else if o.violation == nil {
			o.violation = c.checkObject(o)
		}
		if o.violation != nil {
			c.violations = append(c.violations, *o.violation)
		}
	}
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
	if found := c.checkRefusals(o); found != nil {
		return found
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
	holds := func(other guarantee.Guarantee) bool { return satisfies(ctx, in, other) }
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
