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
	"coup/checker/specification"
	"coup/history"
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
	lacksEqual bool // repeating a step gave a state that was not equal to the first
	// losesEffect holds the operation types whose effect the search misses if their outcome is unknown.
	losesEffect   map[history.F]bool
	modifies      map[history.F]bool  // the ReadOnly operation types that changed a state
	acceptedTypes map[resultType]bool // of the audited steps
}

const (
	maxResults = 8
	maxStates  = 5 // states that an explanation lists
)

func newGuard(ctx context.Context, spec *specification.Specification, ops []history.Op, timeout time.Duration) *guard {
	g := &guard{ctx: ctx, spec: spec, timeout: timeout, results: map[history.F][]history.Value{},
		losesEffect: map[history.F]bool{}, modifies: map[history.F]bool{}, acceptedTypes: map[resultType]bool{}}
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
		text, remedy := fmt.Sprint(p), ""
		switch {
		case strings.Contains(text, "comparing uncomparable type"):
			remedy = "; == cannot compare such states, so set Equal"
		case strings.Contains(text, "history.Int, not history.Text"), strings.Contains(text, "history.Text, not history.Int"):
			remedy = "; " + typeRemedy
		case strings.Contains(text, "history.Value is "):
			remedy = "; check a result's type before you use it, since it is nil if Output.Unknown is set"
		}
		g.fail("panicked in %s%s: %.300s%s", function, panicSite(), text, remedy)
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

// A search is one attempt to linearize some operations.
type search struct {
	*guard
	result    porcupine.CheckResult
	undecided string // if the result is Unknown, what the model did, as the predicate of a sentence

	steps     atomic.Int64 // remaining budget
	audits    int          // accepted steps that remain to be audited
	probes    int          // remaining budget of covers
	ops       []history.Op
	snapshots []snapshot
	audited   []auditedStep
	// isTrial marks a search of operations that coup has altered. It takes a panic for a rejection, and merges only states
	// that have the same contents.
	isTrial bool
	guesses map[history.F][]history.Value // see trial

	modified        map[int64]bool // if not nil, whether each accepted operation ever changed the state, by Index
	culprit         int64          // Index of the operation whose states are collected; -1 for none
	culpritStates   []string       // the states in which it was rejected
	culpritAccepted bool
}

func (g *guard) newSearch(audits int) *search {
	s := &search{guard: g, audits: audits, probes: probesPerAudit * audits, culprit: -1}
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
	if s.ops, s.result = ops, porcupine.Unknown; !s.abandoned {
		s.result = register.Linearize(s.model(), ops, s.timeout)
	}
	if s.result == porcupine.Unknown {
		s.abandoned, s.undecided = true, fmt.Sprintf("did not finish %d operations within %v", len(ops), s.timeout)
		return
	}
	s.auditPurity()
	if s.active() {
		return
	}
	s.result, s.undecided = porcupine.Unknown, "was interrupted, or reached the time limit for all keys"
	if s.steps.Load() < 0 {
		remedy := "lower OpsPerKey or raise MaxSteps"
		if s.lacksEqual {
			remedy = "copies of a state are not equal, so set Equal to a function that compares their contents"
		}
		s.undecided = fmt.Sprintf("exhausted its budget of %d steps on %d operations: %s", s.spec.MaxSteps, len(ops), remedy)
	}
}

// model returns the guarded model, whose inputs are history.Op values.
func (s *search) model() porcupine.Model {
	own, seed := s.spec.Model, maphash.MakeSeed()
	return porcupine.Model{
		Init: func() any {
			defer s.catch("Init")
			state := own.Init()
			if states, _ := state.([]any); s.isStateSet(state) && len(states) == 0 {
				s.fail("has no initial state, so it allows nothing: make Init return a list of at least one state")
			}
			s.equal(state, state) // reports a missing Equal, even if the search compares no states
			return s.keep(state)
		},
		Step: func(state, input, _ any) (bool, any) {
			if s.steps.Add(-1); !s.active() {
				return false, state
			}
			return s.take(state, input.(history.Op))
		},
		Equal: func(a, b any) bool {
			s.steps.Add(-1)
			return s.equal(a, b) && (!s.isTrial || fingerprint(a) == fingerprint(b))
		},
		Hash: func(state any) uint64 {
			switch {
			case s.isTrial:
				return fingerprint(state)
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

// take applies one operation to a state.
func (s *search) take(state any, op history.Op) (ok bool, next any) {
	defer s.catch("Step")
	in, out := inputAndOutput(op)
	switch {
	case s.isTrial:
		ok, next = s.trialStep(state, op)
	case s.audits > 0:
		was := snapshot{state, fingerprint(state)}
		ok, next = s.step(state, in, out)
		s.auditSnapshot(was)
	default:
		ok, next = s.step(state, in, out)
	}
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
		s.modified[op.Index] = s.modified[op.Index] || !s.same(state, next)
	}
	if s.keep(next); s.audits > 0 && !out.Unknown {
		s.audit(state, next, op)
	}
	s.audits--
	return true, next
}
