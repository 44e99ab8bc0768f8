// Package sweep runs many short simulated tests, one for each seed, until one fails. As many run at once as there are
// cores. What it finds depends on the seeds alone, and not on the number of workers or their order.
package sweep

import (
	"context"
	"encoding/binary"
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"coup/checker"
	"coup/internal/process"
	"coup/internal/runner"
	"coup/nemesis"
	"coup/raftlab/sim"
)

// Options are what a sweep goes through.
type Options struct {
	First     uint64 // seed of the first run; they count up from it
	Seeds     int    // how many; 0 for as many as the budget allows
	MinNodes  int
	MaxNodes  int
	Faults    []nemesis.Fault       // each run takes some of them
	Troubles  []string              // likewise, of sim.Troubles
	Workload  string                // what clients do; empty for workload.Default
	Store     string                // what nodes keep their logs in: sim.StoreMemory or sim.StorePebble
	Ops       int                   // that a run asks for, about
	Workers   int                   // runs at a time; 0 for one a core
	Budget    time.Duration         // nothing is begun after it; 0 for no limit
	KeepGoing bool                  // count failures and go on, instead of stopping at the first
	Only      Check                 // what may fail a run; empty for everything
	Free      bool                  // draw no run by the guide
	Shape     func(seed uint64) Run // makes the run of a seed; nil for Draw
	Traces    bool                  // keep in the result what Merge needs to know of all
	// how long a run may take, by the wall clock and by the time of the processor; 0 for what its operations need and far
	// more
	Patience time.Duration
}

// DefaultOps is Options.Ops where nobody says. Many short runs find bugs sooner than few long ones.
const DefaultOps = 700

// Check is a group of checks.
type Check string

// The groups.
const (
	Invariants      Check = "invariants"      // what the simulator sees inside the nodes
	Linearizability Check = "linearizability" // what clients see
	Liveness        Check = "liveness"        // what a healthy cluster owes
)

// Checks are all groups.
func Checks() []Check { return []Check{Invariants, Linearizability, Liveness} }

// counts reports whether a reason not to pass counts: the group looks for it.
func (c Check) counts(r checker.Reason) bool {
	switch c {
	case Invariants:
		return r.Checker == runner.NameInvariants
	case Linearizability:
		return r.Checker == checker.NameLinearizability || r.Checker == checker.NameObjects
	case Liveness:
		return r.Checker == runner.NameLiveness || r.Verdict == checker.Unavailable
	}
	return true
}

// Failure is a run that did not do what it should.
type Failure struct {
	Seed    uint64          `json:"seed"`
	Verdict checker.Verdict `json:"verdict"`
	Check   string          `json:"check"` // "I4", "L1", or the name of a checker
	Text    string          `json:"text"`
	Run     string          `json:"run"` // the command that does it again, alone
	// Proof is how many operations prove that the history is not linearizable; 0 of other failures.
	Proof int `json:"proof,omitempty"`
}

// keptFailures is how many failures are told one by one.
const keptFailures = 20

// Result is what a sweep has come to so far.
type Result struct {
	First     uint64         `json:"first"`
	Runs      int            `json:"runs"`
	Ops       int            `json:"operations"`
	OK        int            `json:"ok"`
	Simulated time.Duration  `json:"simulated_ns"`
	Took      time.Duration  `json:"took_ns"`
	Faults    int            `json:"faults"`   // proven installed
	Unknown   int            `json:"unknown"`  // runs in which the search for a linearization ran out of its budget
	Failed    int            `json:"failed"`   // runs
	Failures  []Failure      `json:"failures"` // by seed, the first few, and the strongest
	Checks    map[string]int `json:"checks"`   // how many runs each check failed
	Reached   sim.Reached    `json:"reached"`
	States    int            `json:"states"`           // abstract ones that nodes were in
	Hash      string         `json:"trace_hash"`       // of all that happened in all runs
	Traces    []byte         `json:"traces,omitempty"` // with Options.Traces: of each run, 8 bytes, in the order of seeds
	Which     []byte         `json:"which,omitempty"`  // with Options.Traces: the abstract states, a bit each
	// Playing and Judging are the time that all workers spent in the simulator, invariants included, and
	// with the checkers of histories.
	Playing time.Duration `json:"playing_ns"`
	Judging time.Duration `json:"judging_ns"`

	hash uint64
	seen *sim.States
}

// Seen are the abstract states that nodes were in.
func (r Result) Seen() *sim.States { return r.seen }

// outcome is what came of one run: a result of one, in which hash is that of its trace.
type outcome struct {
	Result
	cut bool // somebody interrupted: it counts for nothing
}

// fails makes a failure the outcome.
func (o *outcome) fails(f Failure) {
	o.Failed, o.Failures, o.Checks = 1, []Failure{f}, map[string]int{f.Check: 1}
}

// Sweep goes through the seeds. When ctx ends, or the budget is used up, the result is that of the
// seeds before. progress is called after each run, in the order of their seeds, on one goroutine at a
// time.
func Sweep(ctx context.Context, o Options, progress func(Result)) Result {
	if o.Workers <= 0 {
		o.Workers = runtime.GOMAXPROCS(0)
	}
	s := &sweep{Options: o, begun: time.Now(), progress: progress, waiting: map[uint64]outcome{},
		next: o.First, counted: o.First}
	s.total = empty(o.First)
	var workers sync.WaitGroup
	for range o.Workers {
		workers.Go(func() {
			for {
				seed, more := s.take(ctx)
				if !more {
					return
				}
				s.done(s.watch(ctx, seed))
			}
		})
	}
	workers.Wait()
	return s.result()
}

// sweep is one under way.
type sweep struct {
	Options
	begun    time.Time
	progress func(Result)

	mu      sync.Mutex
	next    uint64 // seed to be taken
	counted uint64 // seed to be counted
	over    bool
	stuck   bool               // a run does not end, and none is begun any more
	waiting map[uint64]outcome // for those before them; at most one a worker
	total   Result
}

// take hands out the next seed.
func (s *sweep) take(ctx context.Context) (seed uint64, more bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.over, s.stuck, ctx.Err() != nil,
		s.Seeds > 0 && s.next-s.First >= uint64(s.Seeds),
		s.Budget > 0 && time.Since(s.begun) >= s.Budget:
		return 0, false
	}
	s.next++
	return s.next - 1, true
}

// mostStarved is by how much longer a run may take on a machine that gives this process next to no time.
const mostStarved = 20

// patience is how long a run may take that is asked for so many operations: hundreds of times what one does.
func (o Options) patience() time.Duration {
	if o.Patience > 0 {
		return o.Patience
	}
	p := 30*time.Second + time.Duration(o.Ops)*time.Millisecond
	if o.Store == sim.StorePebble {
		p *= 20
	}
	return p
}

// watch does the run of a seed. One that does not end is given up, though nothing can stop it: a node that computes
// for ever within one step lets no time pass, and no interrupt through. It is the sweep's last.
func (s *sweep) watch(ctx context.Context, seed uint64) outcome {
	ended := make(chan outcome, 1)
	go func() { ended <- s.run(ctx, seed, nil) }()
	patience, begun, used := time.NewTicker(s.patience()), time.Now(), process.Time()
	defer patience.Stop()
	for waits := true; waits; {
		select {
		case out := <-ended:
			return out
		case <-patience.C:
			waits = process.Time()-used < s.patience() && time.Since(begun) < mostStarved*s.patience()
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stuck = true
	out := outcome{Result: Result{First: seed, Runs: 1}}
	out.fails(Failure{
		Seed: seed, Verdict: checker.Violation, Check: runner.NameProcesses, Run: s.shape(seed).Command(),
		Text: fmt.Sprintf("The run does not end: within %v a node has not finished its step.", s.patience()),
	})
	return out
}

// shape is the run of a seed.
func (o Options) shape(seed uint64) Run {
	if o.Shape != nil {
		return o.Shape(seed)
	}
	return o.Draw(seed)
}

// done counts a run as soon as all before it are counted, so that the first failure is that of the
// lowest seed, and nothing after it counts.
func (s *sweep) done(o outcome) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting[o.First] = o
	for {
		o, here := s.waiting[s.counted]
		if !here || s.over {
			return
		}
		delete(s.waiting, s.counted)
		if o.cut {
			s.over = true
			return
		}
		s.counted++
		s.total.add(o.Result)
		s.total.trace(o.hash)
		if s.Options.Traces {
			s.total.Traces = binary.BigEndian.AppendUint64(s.total.Traces, o.hash)
		}
		s.over = s.total.Failed > 0 && !s.KeepGoing
		if s.progress != nil {
			s.progress(s.result())
		}
	}
}

// result is what has been counted.
func (s *sweep) result() Result {
	r := s.total
	r.Took = time.Since(s.begun)
	r.Hash, r.States = fmt.Sprintf("%016x", r.hash), r.seen.Count()
	if s.Options.Traces {
		r.Which = r.seen[:]
	}
	return r
}

// add adds the runs of another result, but for their traces.
func (r *Result) add(o Result) {
	r.Runs, r.Ops, r.OK, r.Faults = r.Runs+o.Runs, r.Ops+o.Ops, r.OK+o.OK, r.Faults+o.Faults
	r.Unknown, r.Failed = r.Unknown+o.Unknown, r.Failed+o.Failed
	r.Simulated, r.Playing, r.Judging = r.Simulated+o.Simulated, r.Playing+o.Playing, r.Judging+o.Judging
	r.Reached = sum(r.Reached, o.Reached)
	if o.seen != nil {
		r.seen.Add(o.seen[:])
	}
	for check, runs := range o.Checks {
		r.Checks[check] += runs
	}
	for _, f := range o.Failures {
		r.tell(f)
	}
}

// trace adds that of a run to the trace of all.
func (r *Result) trace(hash uint64) {
	r.hash = (r.hash ^ hash) * 0xd6e8feb86659fd93
	r.hash ^= r.hash >> 32
}

// tell keeps a failure, if it is among the first, or stronger than these.
func (r *Result) tell(f Failure) {
	switch last := len(r.Failures) - 1; {
	case len(r.Failures) < keptFailures:
		r.Failures = append(r.Failures, f)
	case checker.Compare(f.Verdict, r.Failures[last].Verdict) < 0:
		r.Failures[last] = f // the verdict on all runs is that of those that are told
	}
}

// refereedOneIn is how many runs there are for each in which a second method confirms what is linearizable.
const refereedOneIn = 8

// run does the run of a seed. The script, if not nil, takes it down.
func (o Options) run(ctx context.Context, seed uint64, script *sim.Script) (out outcome) {
	run := o.shape(seed)
	out.First, out.Runs = seed, 1
	fail := func(verdict checker.Verdict, check, text string) {
		out.fails(Failure{Seed: seed, Verdict: verdict, Check: check, Text: text, Run: run.Command()})
	}
	defer func() {
		if p := recover(); p != nil {
			verdict, check := blame(debug.Stack())
			fail(verdict, check, fmt.Sprintf("panic: %v", p))
		}
	}()
	world, err := newWorld(run.Options, o.Only == Linearizability || o.Only == Liveness, nil, script)
	if err != nil {
		fail(checker.Harness, checker.NameHarness, err.Error())
		return out
	}
	defer world.Close()
	trial := runner.Trial{Options: run.Options, Faults: run.Faults, World: world,
		Check: checker.Options{Once: seed%refereedOneIn != 0}}
	begun := time.Now()
	evidence := trial.Play(ctx)
	played := time.Now()
	report := trial.Judge(ctx, evidence)
	out.Playing, out.Judging = played.Sub(begun), time.Since(played)
	out.cut = ctx.Err() != nil
	out.Ops, out.OK, out.Simulated = report.Stats.Invoked, report.Stats.OK, world.Now()
	out.Reached, out.seen, out.hash = world.Reached(), world.States(), world.TraceHash()
	for _, f := range report.Faults {
		out.Faults += f.Installed
	}
	reasons := report.Reasons
	if world.Failure() != nil { // a world that has ended heals no fault any more
		reasons = slices.DeleteFunc(slices.Clone(reasons),
			func(r checker.Reason) bool { return r.Verdict == checker.Harness && !inside(r) })
	}
	if reason, failed := o.foremost(reasons); failed {
		fail(reason.Verdict, nameOf(reason, world), reason.Text)
		if reason.Checker == checker.NameLinearizability {
			out.Failures[0].Proof = proofOf(report.Linearizability)
		}
	}
	if slices.ContainsFunc(report.Reasons, unjudged) {
		out.Unknown = 1
	}
	return out
}

// unjudged reports whether a reason says that a search ran out of its budget.
func unjudged(r checker.Reason) bool {
	return r.Verdict == checker.Inconclusive && Linearizability.counts(r)
}

// proofOf is how many operations prove the first violation that is explained.
func proofOf(result checker.LinearizabilityResult) int {
	for _, key := range result.Suspect {
		if key.Proof > 0 {
			return key.Proof
		}
	}
	return 0
}

// foremost is the reason that says best what went wrong: of the strongest, what was seen inside the
// nodes before what follows from it. That too little was proven fails no run: a sweep is judged by
// what all its runs reached.
func (o Options) foremost(reasons []checker.Reason) (best checker.Reason, failed bool) {
	for _, r := range reasons {
		switch {
		case r.Verdict == checker.Inconclusive, !o.Only.counts(r):
		case !failed, r.Verdict == best.Verdict && inside(r) && !inside(best):
			best, failed = r, true
		}
	}
	return best, failed
}

// inside reports whether the simulator saw it, and no client had to.
func inside(r checker.Reason) bool {
	return r.Checker == runner.NameInvariants || r.Checker == runner.NameLiveness || r.Checker == runner.NameProcesses
}

// nameOf is the most exact name of the check that gave a reason.
func nameOf(r checker.Reason, w World) string {
	switch r.Checker {
	case runner.NameInvariants, runner.NameLiveness:
		if failure := w.Failure(); failure != nil {
			return failure.Check
		}
	}
	return r.Checker
}

// blame tells whose panic it was: a node's own is a violation of what it promised.
func blame(stack []byte) (checker.Verdict, string) {
	if sim.ByNode(stack) {
		return checker.Violation, runner.NameProcesses
	}
	return checker.Harness, checker.NameHarness
}
