// Package sweep runs many short simulated tests, one per seed, until one fails. By default it runs one test per CPU in
// parallel. The results depend only on the seeds, not on the number of workers or their scheduling.
package sweep

import (
	"context"
	"encoding/binary"
	"fmt"
	"runtime/debug"
	"slices"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/checker/register"
	"coup/internal/campaign"
	"coup/internal/judge"
	"coup/internal/process"
	"coup/internal/run/runner"
	"coup/nemesis"
	"coup/raftlab/sim"
)

// Options configures a sweep.
type Options struct {
	First     uint64 // the first seed; later runs use consecutive seeds
	Seeds     int    // number of runs; 0 for as many as Budget allows
	MinNodes  int
	MaxNodes  int
	Faults    []nemesis.Fault       // each run uses a subset
	Troubles  []string              // names from sim.Troubles; each run uses a subset
	Workload  string                // empty means workload.Default
	Store     string                // sim.StoreMemory or sim.StorePebble
	Ops       int                   // approximate number of operations per run
	Workers   int                   // number of parallel runs; 0 for one per CPU
	Budget    time.Duration         // no run starts after this time; 0 for no limit
	KeepGoing bool                  // count failures and go on, instead of stopping at the first
	Only      Check                 // the only checks that can fail a run; empty for all
	Free      bool                  // do not take settings from the guide
	Shape     func(seed uint64) Run // returns the run for a seed; nil means Draw
	Traces    bool                  // include the data that Merge needs in the result
	// Patience is the time limit of one run. A run is considered hung when it exceeds the limit in both wall-clock time
	// and CPU time. Zero selects a generous limit based on Ops.
	Patience time.Duration
}

// DefaultOps is the recommended value of Options.Ops. Many short runs find bugs sooner than a few long ones.
const DefaultOps = 700

// A Check is a group of checks.
type Check string

// The groups of checks.
const (
	Invariants      Check = "invariants"      // checks on the nodes' internal state
	Linearizability Check = "linearizability" // checks on the clients' history
	Liveness        Check = "liveness"        // checks that a healed cluster makes progress
)

// Checks returns all groups.
func Checks() []Check { return []Check{Invariants, Linearizability, Liveness} }

// counts reports whether a failure reason belongs to the group. Every reason belongs to the empty Check.
func (c Check) counts(r record.Reason) bool {
	switch c {
	case Invariants:
		return r.Checker == judge.NameInvariants
	case Linearizability:
		return r.Checker == checker.NameLinearizability || r.Checker == checker.NameObjects
	case Liveness:
		return r.Checker == judge.NameLiveness || r.Verdict == record.Unavailable
	}
	return true
}

// A Failure describes a failed run.
type Failure struct {
	Seed    uint64         `json:"seed"`
	Verdict record.Verdict `json:"verdict"`
	Check   string         `json:"check"` // a rule such as "I4" or "L1", or a checker's name
	Text    string         `json:"text"`
	Run     string         `json:"run"` // the command that reproduces the run
	// Proof is the number of operations needed to prove that the history is not linearizable. It is 0 for other
	// failures.
	Proof int `json:"proof,omitempty"`
}

// keptFailures is the maximum length of Result.Failures.
const keptFailures = 20

// A Result summarizes the runs of a sweep so far.
type Result struct {
	First     uint64         `json:"first"`
	Runs      int            `json:"runs"`
	Ops       int            `json:"operations"`
	OK        int            `json:"ok"`
	Simulated time.Duration  `json:"simulated_ns"`
	Took      time.Duration  `json:"took_ns"`
	Faults    int            `json:"faults"`   // faults verified to have been injected
	Unknown   int            `json:"unknown"`  // runs whose linearizability search exceeded its budget
	Failed    int            `json:"failed"`   // number of failed runs
	Failures  []Failure      `json:"failures"` // the first few in seed order, and the most severe
	Checks    map[string]int `json:"checks"`   // number of failed runs, by check
	Reached   sim.Reached    `json:"reached"`
	States    int            `json:"states"`           // distinct abstract states reached
	Hash      string         `json:"trace_hash"`       // hash of all events in all runs
	Traces    []byte         `json:"traces,omitempty"` // with Options.Traces: 8 bytes per run, in seed order
	Which     []byte         `json:"which,omitempty"`  // with Options.Traces: bit set of the abstract states
	// Playing is the total time that the workers spent in the simulator, including its invariant checks. Judging is the
	// total time that they spent checking histories.
	Playing time.Duration `json:"playing_ns"`
	Judging time.Duration `json:"judging_ns"`

	hash uint64
	seen *sim.States
}

// Seen returns the abstract states that the nodes reached.
func (r Result) Seen() *sim.States { return r.seen }

// outcome is the Result of a single run. Its hash is the run's trace hash.
type outcome struct {
	Result
	cut   bool // the run was interrupted and is not counted
	stuck bool // the run has hung, so no more are started
}

// fails marks the run as failed.
func (o *outcome) fails(f Failure) {
	o.Failed, o.Failures, o.Checks = 1, []Failure{f}, map[string]int{f.Check: 1}
}

// Sweep runs the seeds that o selects. If ctx is canceled or the budget runs out, the result covers the seeds completed
// up to that point. If progress is not nil, Sweep calls it after each run, in seed order and never concurrently.
func Sweep(ctx context.Context, o Options, progress func(Result)) Result {
	s := &sweep{Options: o, begun: time.Now(), progress: progress, waiting: map[uint64]outcome{}, counted: o.First,
		total: empty(o.First)}
	campaign.Sweep(ctx, o.Selection(), func(seed uint64) outcome { return s.watch(ctx, seed) }, func(out outcome) bool {
		s.done(out)
		return !s.over && !out.stuck
	})
	return s.result()
}

// sweep is the state of a running sweep.
type sweep struct {
	Options
	begun    time.Time
	progress func(Result)

	counted uint64 // next seed to add to total
	over    bool
	waiting map[uint64]outcome // finished runs that are waiting for earlier seeds
	total   Result
}

// Selection returns the seeds that o selects.
func (o Options) Selection() campaign.Seeds {
	return campaign.Seeds{First: o.First, Count: max(0, o.Seeds), Budget: o.Budget, Workers: max(0, o.Workers)}
}

// mostStarved is the factor by which a run's wall-clock limit grows when the process gets almost no CPU time.
const mostStarved = 20

// patience returns the time limit of one run. The default is hundreds of times a normal run's duration.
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

// watch performs the run for a seed under a watchdog. A run that exceeds its time limit is reported as a failure and
// ends the sweep. Its goroutine is abandoned, because a node that loops forever within one step neither advances
// virtual time nor notices cancellation.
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
	out := outcome{First: seed, Runs: 1, stuck: true}
	out.fails(Failure{
		Seed: seed, Verdict: record.Violation, Check: runner.NameProcesses, Run: s.shape(seed).Command(),
		Text: fmt.Sprintf("The run is stuck: a node did not finish its step within %v.", s.patience()),
	})
	return out
}

// shape returns the run for a seed.
func (o Options) shape(seed uint64) Run {
	if o.Shape != nil {
		return o.Shape(seed)
	}
	return o.Draw(seed)
}

// done counts a run once all earlier seeds have been counted. The first failure is therefore the one with the lowest
// seed and, unless KeepGoing is set, no later run is counted.
func (s *sweep) done(o outcome) {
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

// result returns the totals of the runs counted so far.
func (s *sweep) result() Result {
	r := s.total
	r.Took = time.Since(s.begun)
	r.Hash, r.States = fmt.Sprintf("%016x", r.hash), r.seen.Count()
	if s.Options.Traces {
		r.Which = r.seen[:]
	}
	return r
}

// add adds another result to r, except for its trace hashes.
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
		r.addFailure(f)
	}
}

// trace mixes one run's trace hash into the combined hash.
func (r *Result) trace(hash uint64) {
	r.hash = (r.hash ^ hash) * 0xd6e8feb86659fd93
	r.hash ^= r.hash >> 32
}

// addFailure adds a failure to r.Failures. If the list is full, a more severe failure replaces the last one.
func (r *Result) addFailure(f Failure) {
	switch last := len(r.Failures) - 1; {
	case len(r.Failures) < keptFailures:
		r.Failures = append(r.Failures, f)
	case record.Compare(f.Verdict, r.Failures[last].Verdict) < 0:
		r.Failures[last] = f // the sweep's verdict is derived from this list
	}
}

// In one run out of refereedOneIn, a second algorithm cross-checks the linearizability result.
const refereedOneIn = 8

// run performs the run for a seed. If script is not nil, the run is recorded in it.
func (o Options) run(ctx context.Context, seed uint64, script *sim.Script) (out outcome) {
	run := o.shape(seed)
	out.First, out.Runs = seed, 1
	fail := func(verdict record.Verdict, check, text string) {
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
		fail(record.Harness, checker.NameHarness, err.Error())
		return out
	}
	defer world.Close()
	trial := runner.Trial{Options: run.Options, Faults: run.Faults, World: world,
		Check: checker.Options{SkipCrossCheck: seed%refereedOneIn != 0}}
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
	if world.Failure() != nil { // a failed world cannot heal its faults, which is no harness error
		reasons = slices.DeleteFunc(slices.Clone(reasons),
			func(r record.Reason) bool { return r.Verdict == record.Harness && !inside(r) })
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

// unjudged reports whether r says that the linearizability search exceeded its budget.
func unjudged(r record.Reason) bool {
	return r.Verdict == record.Inconclusive && Linearizability.counts(r)
}

// proofOf returns the number of operations in the first violation that has a proof, or 0.
func proofOf(result register.LinearizabilityResult) int {
	for _, key := range result.Suspect {
		if key.Proof > 0 {
			return key.Proof
		}
	}
	return 0
}

// foremost returns the reason that best explains a failure. Among the most severe reasons, it prefers one detected
// inside the nodes to its client-visible consequences. An inconclusive result does not fail a run, because a sweep's
// coverage is assessed over all its runs.
func (o Options) foremost(reasons []record.Reason) (best record.Reason, failed bool) {
	for _, r := range reasons {
		switch {
		case r.Verdict == record.Inconclusive, !o.Only.counts(r):
		case !failed, r.Verdict == best.Verdict && inside(r) && !inside(best):
			best, failed = r, true
		}
	}
	return best, failed
}

// inside reports whether r was detected by the simulator rather than in the clients' history.
func inside(r record.Reason) bool {
	return r.Checker == judge.NameInvariants || r.Checker == judge.NameLiveness || r.Checker == runner.NameProcesses
}

// nameOf returns the most specific name of the check that produced r.
func nameOf(r record.Reason, w World) string {
	switch r.Checker {
	case judge.NameInvariants, judge.NameLiveness:
		if failure := w.Failure(); failure != nil {
			return failure.Check
		}
	}
	return r.Checker
}

// blame classifies a panic by its stack trace. A panic in raftnode is a violation; any other panic is a harness error.
func blame(stack []byte) (record.Verdict, string) {
	if sim.ByNode(stack) {
		return record.Violation, runner.NameProcesses
	}
	return record.Harness, checker.NameHarness
}
