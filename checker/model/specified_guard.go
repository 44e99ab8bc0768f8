package model

import (
	"context"
	"fmt"
	"hash/maphash"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/anishathalye/porcupine"

	"coup/checker/internal/hist"
	"coup/checker/register"
	"coup/history"
	"coup/internal/specification"
)

// A guard runs a workload's Porcupine model without trusting it. A wrong model could pass a faulty system or accuse a
// correct one, so the guard limits its cost, catches its panics, and audits it for the mistakes that models commonly
// have. One search runs at a time.
type guard struct {
	ctx     context.Context
	spec    *specification.Specification
	timeout time.Duration                 // of one search
	results map[history.F][]history.Value // a few distinct results of each operation type

	// defect says what is wrong with the model, as the predicate of a sentence. All later searches fail at once.
	defect atomic.Pointer[string]
	// abandoned is true once a search has timed out. It may still be running, so no other search starts, and the fields
	// below must not be read.
	abandoned bool

	rejects    bool // the model has rejected a result
	challenges int  // accepted steps on which other results were tried
	// ignoresUnknown holds the operation types that changed a state, but left it unchanged if their outcome was unknown.
	ignoresUnknown map[history.F]bool
}

const (
	routineAudits  = 100    // accepted steps that are audited in a search
	thoroughAudits = 20_000 // the same, in a search that confirms a violation
	maxChallenges  = 20_000
	maxResults     = 8
	maxStates      = 5 // states that an explanation lists
)

func newGuard(ctx context.Context, spec *specification.Specification, ops []history.Op, timeout time.Duration) *guard {
	g := &guard{ctx: ctx, spec: spec, timeout: timeout, results: map[history.F][]history.Value{},
		ignoresUnknown: map[history.F]bool{}}
	for _, op := range ops {
		if seen := g.results[op.F]; op.Outcome == history.OK && len(seen) < maxResults && !slices.Contains(seen, op.Out) {
			g.results[op.F] = append(seen, op.Out)
		}
	}
	return g
}

func (g *guard) fail(format string, arguments ...any) {
	text := fmt.Sprintf(format, arguments...)
	g.defect.CompareAndSwap(nil, &text)
}

// catch, if deferred, turns a panic in one of the model's functions into a defect.
func (g *guard) catch(function string) {
	if p := recover(); p != nil {
		g.fail("panicked in %s%s: %.300s", function, panicSite(), fmt.Sprint(p))
	}
}

// panicSite returns " at FILE:LINE" for the code that raised the panic being recovered, or "" if that is unknown.
func panicSite() string {
	callers := make([]uintptr, 32)
	frames := runtime.CallersFrames(callers[:runtime.Callers(3, callers)])
	for {
		frame, more := frames.Next()
		if frame.File != "" && !strings.HasPrefix(frame.Function, "runtime.") &&
			!strings.HasPrefix(frame.Function, "internal/") {
			return fmt.Sprintf(" at %s:%d", filepath.Base(frame.File), frame.Line)
		}
		if !more {
			return ""
		}
	}
}

// inputAndOutput converts an operation to the arguments of a model's step.
func inputAndOutput(op history.Op) (history.Input, history.Output) {
	return history.Input{Operation: op.F.String(), Key: op.Key, Argument: op.In, Process: op.Process},
		history.Output{Value: op.Out, Unknown: op.Outcome == history.Info}
}

func (g *guard) step(state any, in history.Input, out history.Output) (bool, any) {
	if step := g.spec.Model.StepContext; step != nil {
		return step(g.ctx, state, in, out)
	}
	return g.spec.Model.Step(state, in, out)
}

func (g *guard) equal(a, b any) bool {
	if g.spec.Model.Equal != nil {
		defer g.catch("Equal")
		return g.spec.Model.Equal(a, b)
	}
	defer g.requireComparable(a)
	return a == b
}

// requireComparable, if deferred, explains the panic of comparing or hashing a state such as a map or a slice.
func (g *guard) requireComparable(state any) {
	if recover() != nil {
		g.fail("has states of type %T, which == cannot compare: set Equal", state)
	}
}

func (g *guard) describeState(state any) string {
	if g.spec.Model.DescribeState == nil {
		return fmt.Sprintf("%+v", state)
	}
	defer g.catch("DescribeState")
	return g.spec.Model.DescribeState(state)
}

// partition splits the operations on a key with the model's Partition, if it has one.
func (g *guard) partition(ops []history.Op) (parts [][]history.Op) {
	if g.spec.Model.Partition == nil || len(ops) == 0 {
		return [][]history.Op{ops}
	}
	defer g.catch("Partition")
	all, missing := make([]porcupine.Operation, len(ops)), map[int]bool{}
	for i, op := range ops {
		in, out := inputAndOutput(op)
		all[i] = porcupine.Operation{ClientId: op.Process, Input: in, Output: out, Call: int64(op.Invoke),
			Return: int64(op.Return), Metadata: i}
		missing[i] = true
	}
	for _, group := range g.spec.Model.Partition(all) {
		var positions []int
		for _, operation := range group {
			positions = append(positions, operation.Metadata.(int))
		}
		slices.Sort(positions)
		var part []history.Op
		for _, i := range positions {
			part = append(part, ops[i])
			delete(missing, i)
		}
		parts = append(parts, part)
	}
	if len(missing) > 0 {
		g.fail("dropped %d operations in Partition, so they would not be checked", len(missing))
	}
	return parts
}

// A search is one attempt to linearize some operations.
type search struct {
	*guard
	result    porcupine.CheckResult
	undecided string // if the result is Unknown, what the model did, as the predicate of a sentence

	steps     atomic.Int64 // remaining budget
	audits    int          // accepted steps that remain to be audited
	snapshots []snapshot

	modified        map[int64]bool // if not nil, whether each accepted operation ever changed the state, by Index
	culprit         int64          // Index of the operation whose states are collected; -1 for none
	culpritStates   []string       // the states in which it was rejected
	culpritAccepted bool
}

// A snapshot is a state and its contents at the time that the model returned it.
type snapshot struct {
	state    any
	contents string
}

func (g *guard) newSearch(audits int) *search {
	s := &search{guard: g, audits: audits, culprit: -1}
	s.steps.Store(int64(g.spec.MaxSteps))
	return s
}

func (g *guard) search(ops []history.Op, audits int) *search {
	s := g.newSearch(audits)
	s.run(ops)
	return s
}

// active reports whether the search may take another step. Otherwise the model rejects every step, so that the search
// unwinds quickly, and its result is meaningless.
func (s *search) active() bool {
	return s.steps.Load() >= 0 && s.defect.Load() == nil && s.ctx.Err() == nil
}

func (s *search) run(ops []history.Op) {
	if s.result = porcupine.Unknown; !s.abandoned {
		s.result = register.Linearize(s.model(), ops, s.timeout)
	}
	if s.result == porcupine.Unknown {
		s.abandoned, s.undecided = true, fmt.Sprintf("did not finish %d operations within %v", len(ops), s.timeout)
		return
	}
	for _, was := range s.snapshots {
		if fmt.Sprintf("%#v", was.state) != was.contents {
			s.fail("modified a state that the search still needed: make Step copy a map or slice before changing it")
		}
	}
	if s.active() {
		return
	}
	s.result, s.undecided = porcupine.Unknown, "was interrupted, or reached the time limit for all keys"
	if s.steps.Load() < 0 {
		s.undecided = fmt.Sprintf("exhausted its budget of %d steps on %d operations: lower OpsPerKey or raise MaxSteps",
			s.spec.MaxSteps, len(ops))
	}
}

// model returns the guarded model, whose inputs are history.Op values.
func (s *search) model() porcupine.Model {
	own, seed := s.spec.Model, maphash.MakeSeed()
	return porcupine.Model{
		Init: func() any {
			defer s.catch("Init")
			return s.keep(own.Init())
		},
		Step: func(state, input, _ any) (bool, any) {
			if s.steps.Add(-1); !s.active() {
				return false, state
			}
			return s.take(state, input.(history.Op))
		},
		Equal: func(a, b any) bool {
			s.steps.Add(-1)
			return s.equal(a, b)
		},
		Hash: func(state any) uint64 {
			switch {
			case own.Hash != nil:
				defer s.catch("Hash")
				return own.Hash(state)
			case own.Equal != nil:
				return 0
			}
			defer s.requireComparable(state)
			return maphash.Comparable(seed, state)
		},
		DescribeOperation: func(input, _ any) string {
			if own.DescribeOperation == nil {
				return hist.Call(input.(history.Op))
			}
			defer s.catch("DescribeOperation")
			return own.DescribeOperation(inputAndOutput(input.(history.Op)))
		},
		DescribeState:             s.describeState,
		DescribeOperationMetadata: func(metadata any) string { return metadata.(string) },
	}
}

// keep returns state, and takes a snapshot of it while the search is audited.
func (s *search) keep(state any) any {
	if s.audits > 0 {
		s.snapshots = append(s.snapshots, snapshot{state, fmt.Sprintf("%#v", state)})
	}
	return state
}

// take applies one operation to a state.
func (s *search) take(state any, op history.Op) (ok bool, next any) {
	defer s.catch("Step")
	in, out := inputAndOutput(op)
	ok, next = s.step(state, in, out)
	if op.Index == s.culprit {
		s.culpritAccepted = s.culpritAccepted || ok
		if text := fmt.Sprintf("%.200s", s.describeState(state)); len(s.culpritStates) < 100*maxStates &&
			!slices.Contains(s.culpritStates, text) {
			s.culpritStates = append(s.culpritStates, text)
		}
	}
	if !ok {
		s.rejects = s.rejects || !out.Unknown
		return out.Unknown, state // an operation of unknown outcome need not have taken effect
	}
	if s.modified != nil {
		s.modified[op.Index] = s.modified[op.Index] || !s.equal(state, next)
	}
	if s.keep(next); !out.Unknown {
		s.audit(state, next, op)
	}
	s.audits--
	return true, next
}

// audit tests the model with variations of a step that it has accepted.
func (s *search) audit(state, next any, op history.Op) {
	in, out := inputAndOutput(op)
	if s.audits > 0 && op.F.Changes() {
		ok, after := s.step(state, in, history.Output{Unknown: true})
		if !ok {
			s.fail("accepts %s, but rejects the same request without a response: if Output.Unknown is set, make Step "+
				"return true and apply the effect", hist.Call(op))
		} else if s.equal(state, after) && !s.equal(state, next) {
			s.ignoresUnknown[op.F] = true
		}
	}
	if s.audits > 0 && !s.rejects && s.challenges < maxChallenges {
		s.challenges++
		s.rejects = s.refuses(next, in, out) // as if the request had been executed twice
		for _, other := range append(altered(out.Value), s.results[op.F]...) {
			s.rejects = s.rejects || s.refuses(state, in, history.Output{Value: other})
		}
	}
}

// refuses reports whether the model rejects a step that coup made up. A panic proves nothing about such a step.
func (g *guard) refuses(state any, in history.Input, out history.Output) bool {
	defer func() { _ = recover() }()
	ok, _ := g.step(state, in, out)
	return !ok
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

// auditUnknownOutcomes reports a defect if the operations may only seem to have no linearization, because the model
// ignores the effect of one that got no response.
func (g *guard) auditUnknownOutcomes(ops []history.Op) {
	for _, op := range ops {
		if op.Outcome == history.Info && g.ignoresUnknown[op.F] {
			g.fail("ignores the effect of a %s that got no response: if Output.Unknown is set, make Step apply it", op.F)
		}
	}
}
