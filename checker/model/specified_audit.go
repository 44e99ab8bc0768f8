package model

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/anishathalye/porcupine"

	"coup/checker/internal/hist"
	"coup/history"
)

// This file tests a workload's model for common mistakes. The states are opaque, and those of a nondeterministic model
// stand for several possibilities that a result narrows down. So the audits ask what a state accepts, and not only
// whether it has changed.

const (
	routineAudits  = 100    // accepted steps that are audited in a search
	thoroughAudits = 20_000 // the same, in a search that confirms a violation
	probesPerAudit = 20     // the average number of operations with which covers may compare two states
	maxChallenges  = 20_000
	maxTrialSteps  = 100_000 // of a search that tests another explanation for a violation
)

// An auditedStep is a step that the model has accepted.
type auditedStep struct {
	state any
	op    history.Op
}

// A snapshot is a state and its fingerprint at the time that the model returned it.
type snapshot struct {
	state    any
	contents uint64
}

// keep returns state, and takes a snapshot of it while the search is audited.
func (s *search) keep(state any) any {
	if s.audits > 0 {
		s.snapshots = append(s.snapshots, snapshot{state, fingerprint(state)})
	}
	return state
}

// auditSnapshot reports a defect if a state was modified. That replaces any other defect, which it may have caused.
func (g *guard) auditSnapshot(was snapshot) {
	if fingerprint(was.state) != was.contents {
		g.defect.Store(new("modified a state that the search still needed: make Step copy each map, slice or pointer's " +
			"target before it changes it or appends to it"))
	}
}

// auditPurity checks, after a search, that its states are intact and that its steps can be repeated.
func (s *search) auditPurity() {
	for _, was := range s.snapshots {
		s.auditSnapshot(was)
	}
	for _, step := range s.audited {
		if !s.accepts(step.state, step.op) && s.active() {
			s.fail("first accepted and then rejected %s in the same state: make Step depend only on its arguments, and "+
				"keep all data in the state", hist.Call(step.op))
		}
	}
}

// try takes a step that coup made up. If the model panics, both ok and returned are false.
func (g *guard) try(state any, in history.Input, out history.Output) (next any, ok, returned bool) {
	defer func() { _ = recover() }()
	ok, next = g.step(state, in, out)
	return next, ok, true
}

// refuses reports whether the model rejects a step that coup made up. A panic proves nothing about such a step.
func (g *guard) refuses(state any, in history.Input, out history.Output) bool {
	_, ok, returned := g.try(state, in, out)
	return returned && !ok && g.ctx.Err() == nil
}

func (g *guard) accepts(state any, op history.Op) bool {
	in, out := inputAndOutput(op)
	_, ok, _ := g.try(state, in, out)
	return ok
}

// same is like equal, but does not rely on the model's Equal to recognize a copy.
func (g *guard) same(a, b any) bool { return g.equal(a, b) || fingerprint(a) == fingerprint(b) }

// isStateSet reports whether a state is that of a porcupine.NondeterministicModel.
func (g *guard) isStateSet(state any) bool {
	_, is := state.([]any)
	return is && g.spec.Model.Step != nil && g.spec.Model.StepContext != nil
}

// covers reports whether the state wide accepts each of the search's results that narrow accepts, as far as the budget
// can tell.
func (s *search) covers(wide, narrow any) bool {
	for _, op := range s.ops {
		if s.probes--; s.probes < 0 {
			break
		}
		if in, out := inputAndOutput(op); !out.Unknown && s.accepts(narrow, op) && s.refuses(wide, in, out) {
			return false
		}
	}
	return true
}

// audit tests the model with variations of an acknowledged operation that it has accepted.
func (s *search) audit(state, next any, op history.Op) {
	in, out := inputAndOutput(op)
	s.audited = append(s.audited, auditedStep{state, op})
	s.acceptedTypes[typeOfResult(op)] = true
	if again, ok, _ := s.try(state, in, out); ok && !s.equal(next, again) {
		s.lacksEqual = true
	}
	if op.F.Changes() {
		s.auditUnknownOutcome(state, next, op)
	} else if !s.same(state, next) {
		s.auditReadOnly(state, next, op)
	}
	if !s.rejects && s.challenges < maxChallenges {
		s.challenges++
		s.rejects = s.refuses(next, in, out) // as if the request had been executed twice
		for _, other := range append(altered(out.Value), s.results[op.F]...) {
			s.rejects = s.rejects || s.refuses(state, in, history.Output{Value: other})
		}
	}
}

// auditUnknownOutcome checks that losing the response to an operation rules out nothing that could follow it.
func (s *search) auditUnknownOutcome(state, next any, op history.Op) {
	in, _ := inputAndOutput(op)
	switch ok, after := s.step(state, in, history.Output{Unknown: true}); {
	case s.ctx.Err() != nil: // StepContext may have given up
	case !ok:
		s.fail("accepts %s, but rejects the same request without a response: if Output.Unknown is set, make Step "+
			"return true and apply the effect", hist.Call(op))
	case s.losesEffect[op.F] || s.same(after, next) || s.same(state, next):
	case op.Out == nil && !s.isStateSet(state) && s.same(state, after), !s.covers(after, next) && !s.covers(state, next):
		s.losesEffect[op.F] = true
	}
}

// auditReadOnly examines a ReadOnly operation that changed the state. It may only have narrowed down the
// possibilities. In that case it can be repeated, which changes nothing more.
func (s *search) auditReadOnly(state, next any, op history.Op) {
	in, out := inputAndOutput(op)
	again, ok, _ := s.try(next, in, out)
	if s.refuses(next, in, out) || ok && !s.isStateSet(state) && !s.same(next, again) {
		s.failReadOnly(op.F)
	} else if !s.losesEffect[op.F] {
		s.modifies[op.F], s.losesEffect[op.F] = true, !s.covers(state, next)
	}
}

func (g *guard) failReadOnly(f history.F) {
	g.fail("changes the state in %s, which is declared ReadOnly: remove ReadOnly from that operation", f)
}

// trial reports whether a short search finds a linearization for a variation of a counterexample.
// An operation without a response gets the first of the guessed results with which it changes the state.
func (g *guard) trial(ops []history.Op, guesses map[history.F][]history.Value) bool {
	s := g.newSearch(0)
	s.isTrial, s.guesses = true, guesses
	s.steps.Store(min(maxTrialSteps, s.steps.Load()))
	s.run(ops)
	return s.result == porcupine.Ok
}

// auditViolation reports a defect if a mistake in the model may explain a counterexample. part holds the operations
// that were searched, and all those of the key, including the ones that a model does not see.
func (g *guard) auditViolation(c counterexample, part, all []history.Op) {
	if g.spec.Model.Equal != nil && g.trial(c.ops, nil) {
		g.fail("treats states as equal that allow different results: make Equal compare the whole state")
	}
	for _, f := range g.spec.Operations {
		g.auditLostResponses(f, part, all)
	}
	if g.abandoned || g.acceptedTypes[typeOfResult(c.culprit)] {
		return
	}
	for _, quoted := range []bool{false, true} {
		ops, expected := slices.Clone(c.ops), withIntegers(c.culprit.Out, quoted)
		for i := range ops {
			if ops[i].Index == c.culprit.Index {
				ops[i].Out = expected
			}
		}
		if expected != c.culprit.Out && g.trial(ops, nil) {
			g.fail("rejects %s only because of the result's type: %s", hist.Call(c.culprit), typeRemedy)
		}
	}
}

// auditLostResponses reports a defect if part may only seem to have no linearization, because the search misses the
// effect of an operation of type f that got no response.
func (g *guard) auditLostResponses(f history.F, part, all []history.Op) {
	lost := func(op history.Op) bool { return op.F == f && op.Outcome == history.Info }
	if !f.Changes() && !g.abandoned && g.modifies[f] {
		part = slices.Concat(part, slices.DeleteFunc(slices.Clone(all), func(op history.Op) bool { return !lost(op) }))
	}
	switch {
	case g.abandoned || !slices.ContainsFunc(part, lost):
	case !g.losesEffect[f] && !g.trial(part, map[history.F][]history.Value{f: g.results[f]}):
	case f.Changes():
		g.fail("ignores the effect of a %s that got no response: if Output.Unknown is set, make Step apply it. If the "+
			"effect depends on the result, use a porcupine.NondeterministicModel", f)
	default:
		g.failReadOnly(f)
	}
}

// trialStep takes a step of a trial.
func (s *search) trialStep(state any, op history.Op) (ok bool, next any) {
	in, out := inputAndOutput(op)
	if out.Unknown {
		for _, result := range s.guesses[op.F] {
			if next, ok, _ = s.try(state, in, history.Output{Value: result}); ok && !s.same(state, next) {
				return true, next
			}
		}
	}
	next, ok, _ = s.try(state, in, out)
	return ok, next
}

const typeRemedy = "a result that consists of digits can arrive as a history.Int or a history.Text, so make Step accept " +
	"both, or give such text a prefix"

// A resultType is the form of an operation's result.
type resultType struct {
	f                history.F
	name             string
	integers, quoted bool // the result contains such integers
}

func typeOfResult(op history.Op) resultType {
	return resultType{op.F, fmt.Sprintf("%T", op.Out), withIntegers(op.Out, true) != op.Out,
		withIntegers(op.Out, false) != op.Out}
}

// withIntegers returns v with all its integers as Text if quoted is set, and otherwise as Int.
func withIntegers(v history.Value, quoted bool) history.Value {
	switch v := v.(type) {
	case history.Int:
		if quoted {
			return history.Text(strconv.FormatInt(int64(v), 10))
		}
	case history.Text:
		if n, _ := strconv.ParseInt(string(v), 10, 64); !quoted && strconv.FormatInt(n, 10) == string(v) {
			return history.Int(n)
		}
	case history.List:
		elements := v.Elements()
		for i := range elements {
			elements[i] = withIntegers(elements[i], quoted)
		}
		return history.ListOf(elements...)
	}
	return v
}

// altered returns values that differ from v but have its type.
func altered(v history.Value) []history.Value {
	switch v := v.(type) {
	case history.Int:
		return []history.Value{v + 1, v - 1, v + 1<<30, -v - 1}
	case history.Text:
		return []history.Value{v + "?"}
	case history.List:
		if elements := v.Elements(); len(elements) > 0 {
			return []history.Value{history.ListOf(elements[1:]...), history.ListOf(append(elements, elements[0])...)}
		}
	}
	return nil
}
