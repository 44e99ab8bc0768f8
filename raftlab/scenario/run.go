package scenario

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"coup/raftnode/actionlog"
)

// Options configures how a scenario is run.
type Options struct {
	// Unhealed skips the final healing and liveness checks, so that only the lines themselves can fail.
	Unhealed bool
	// Actions, if not nil, receives the action log, including a note before each line.
	Actions func(actionlog.Action)
	// Stop, if not nil, is called by Replay before each line. If it returns true, Replay returns without a failure.
	Stop func() bool
}

// A Result is the outcome of a scenario.
type Result struct {
	File   string `json:"file"`
	Title  string `json:"title"`
	Passed bool   `json:"passed"`
	// Check names the violated safety or liveness rule, such as "I10" or "L1".
	Check  string        `json:"check,omitempty"`
	Error  string        `json:"error,omitempty"` // with file, line and column
	Line   int           `json:"line,omitempty"`  // number of the failing line
	State  string        `json:"state,omitempty"` // the cluster's state at the failure
	Output string        `json:"output,omitempty"`
	Lines  int           `json:"lines"` // number of statements
	Ticks  int           `json:"ticks"`
	Took   time.Duration `json:"took_ns"`
}

// Run runs the scenario in a new cluster.
func (sc *Scenario) Run(o Options) *Result {
	began := time.Now()
	s := newStage(o)
	defer s.close()
	r := &Result{File: sc.File, Title: sc.Title, Lines: len(sc.Lines)}
	err := sc.survive(s)
	r.Took, r.Output = time.Since(began), s.out.String()
	if s.hand != nil {
		r.Ticks = s.hand.Ticks()
	}
	if s.failed != nil {
		r.Check = s.failed.Check
	}
	if r.Passed = err == nil; !r.Passed {
		r.Error = err.Error()
	}
	if placed, ok := errors.AsType[*Error](err); ok {
		r.Line, r.State = placed.Line, placed.State
	}
	return r
}

// survive runs the scenario and turns a panic in a node, which is always a bug, into a failure.
func (sc *Scenario) survive(s *stage) (err error) {
	defer func() {
		if s.failed = s.failure(recover()); s.failed != nil && (s.hand == nil || s.hand.Err() == nil) &&
			s.failed.Check != s.expected {
			err = &Error{File: sc.File, Line: s.line, Column: 1, Text: fmt.Sprintf("%s: %s", s.failed.Check, s.failed.Text)}
		}
	}()
	return sc.play(s)
}

// play executes all lines and then the final checks.
func (sc *Scenario) play(s *stage) error {
	if len(sc.Lines) == 0 {
		return &Error{File: sc.File, Line: 1, Column: 1, Text: `the file has no statement; a scenario must begin with "cluster of 3"`}
	}
	for i := range sc.Lines {
		l := &sc.Lines[i]
		before := s.out.Len()
		s.line = l.Number
		err := s.do(l)
		if s.hand != nil && s.hand.Err() != nil {
			return sc.broken(s, l, "")
		}
		if err != nil {
			return err
		}
		if err := l.compare(s.out.String()[before:]); err != nil {
			return placed(err, sc.File, l.Number, 1)
		}
	}
	last := &sc.Lines[len(sc.Lines)-1]
	if !s.conclude() {
		return sc.broken(s, last, "after the last line and healing: ")
	}
	if s.expected != "" {
		return placed(fmt.Errorf("expected a violation of %s, but there was none", s.expected), sc.File, last.Number, 1)
	}
	return nil
}

// conclude finishes deferred requests after the last line, then heals the cluster and checks liveness unless that is
// disabled. It reports whether all checks passed.
func (s *stage) conclude() bool {
	for ticks := 0; len(s.deferred) > 0 && ticks < defaultWithin && !s.broken(); ticks++ {
		s.tick()
	}
	if s.unhealed || s.options.Unhealed {
		return !s.broken()
	}
	s.hand.Sent = nil
	s.hand.Release()
	return s.hand.Settle() == nil
}

// broken returns the error for a failed world, or nil if the scenario expects that failure.
func (sc *Scenario) broken(s *stage, l *Line, when string) error {
	failure := s.failure(nil)
	if failure.Check == s.expected {
		return nil
	}
	return &Error{File: sc.File, Line: l.Number, Column: 1, Text: fmt.Sprintf("%s%s: %s", when, failure.Check,
		failure.Text), State: s.state()}
}

// compare checks a line's output against its expected output.
func (l *Line) compare(output string) error {
	if l.Pinned == nil {
		return nil
	}
	printed := strings.Split(strings.TrimSuffix(output, "\n"), "\n")
	for i := range max(len(printed), len(l.Pinned)) {
		var is, was string
		if i < len(printed) {
			is = strings.TrimRight(printed[i], " ")
		}
		if i < len(l.Pinned) {
			was = strings.TrimRight(l.Pinned[i], " ")
		}
		if is != was {
			return fmt.Errorf("line %d of the output is %q, but %q is expected", i+1, is, was)
		}
	}
	return nil
}
