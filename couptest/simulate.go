package couptest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster"
	"coup/cluster/memory"
	"coup/cluster/simproc"
	"coup/host"
	"coup/internal/campaign/exactreplay"
	"coup/internal/format"
	"coup/internal/judge"
	judged "coup/internal/judge/outcome"
	"coup/internal/process"
	"coup/internal/results/report"
	"coup/internal/secret"
	"coup/internal/seeds"
	"coup/internal/spec"
)

const (
	defaultBudget = 10 * time.Second
	simulatedRate = 50 // operations per second, unless the plan has a Rate
	// One adaptive run in largeDataEvery accumulates large values, which make every snapshot expensive.
	largeDataEvery = 3
	// maxSyncTime bounds how long an fsync takes with the patched runtime.
	maxSyncTime = 10 * time.Millisecond
)

// Simulate runs a cluster inside the test process, in virtual time. It calls start to start each node, and again after
// each crash. It does one run after another with consecutive seeds until the plan's Budget is used up. The first run
// in which something goes wrong fails the test, also if that run is only inconclusive, and its directory is kept. Runs
// that merely tested too little fail the test only if they are the majority.
//
// A node must take its network and its disk from the [host.Host] that it is given. Clients must connect through
// http.DefaultClient or systems.Dial, with the context that they are given.
//
// Under "go test" the order of goroutines is not reproducible, so a seed that failed may pass the next time. The
// command "coup sweep PACKAGE" runs the same test with a patched Go runtime that makes each seed exactly reproducible.
// docs/guides/simulate.md describes both modes and lists what cannot be simulated.
func Simulate(t *testing.T, p Plan, start host.Start) {
	t.Helper()
	call := number(t) - 1
	if ordered != nil {
		p.runOrder(t, start, call)
		return
	}
	emptyPools() // of timers that were created outside of any bubble
	seed, err := seeds.OrDefault(p.Seed)
	if err != nil {
		t.Fatal(err)
	}
	p.Seed = seed
	deadline, cpu := time.Now().Add(cmp.Or(p.Budget, defaultBudget)), process.Time()
	var runs, operations, inconclusive, leaking int
	var example string // of an inconclusive run
	var scope *record.Scope
	var all judged.Seeds
	for ; runs == 0 || time.Now().Before(deadline); p.Seed++ {
		done, leaked := p.simulateAndKeep(t, start, call, deadline)
		if done.Error != "" || done.Failed() {
			t.Error(secret.Redact(describeFailure(t, done)))
			return
		}
		all.Add(done.Part())
		runs, operations, scope = runs+1, operations+done.Operations, scope.Merge(done.Scope)
		if done.Verdict == record.Inconclusive {
			inconclusive++
			example = fmt.Sprintf("; for example, seed %d: %s", done.Seed, strings.TrimSpace(done.Reasons[0].Text+" "+done.Hint))
		}
		if leaked {
			leaking++
		}
	}
	work := fmt.Sprint(operations, " operations")
	if scope != nil && scope.Combinations != nil && scope.Combinations.Episodes > 0 {
		work += " and " + format.Of(scope.Combinations.Episodes, "script")
	}
	summary := fmt.Sprintf("%s with %s, %s: %d passed, %d inconclusive%s", format.Of(runs, "run"), work,
		exactreplay.Speed(runs, process.Time()-cpu), runs-inconclusive, inconclusive, example)
	if leaking > 0 {
		summary += fmt.Sprintf("\nIn %s, goroutines outlived the stop function of their node. They were started by %s.",
			format.Of(leaking, "run"), strings.Join(simulated(func(string) bool { return true }), ", "))
	}
	summary += describeScope(scope)
	if all.Outcome(true).Verdict != record.Pass {
		t.Errorf("most runs are inconclusive: %s", summary)
	} else {
		t.Log(summary)
	}
}

// calls counts the calls of Simulate by each test.
var calls = struct {
	sync.Mutex
	by map[*testing.T]int
}{by: map[*testing.T]int{}}

// number returns which of the test's calls this is, from 1.
func number(t *testing.T) int {
	calls.Lock()
	defer calls.Unlock()
	if calls.by[t]++; calls.by[t] == 1 {
		t.Cleanup(func() {
			calls.Lock()
			defer calls.Unlock()
			delete(calls.by, t)
		})
	}
	return calls.by[t]
}

// emptyPools empties every sync.Pool, which takes two collections. A timer or channel that was created in one bubble
// crashes the program when it is used in another.
func emptyPools() {
	runtime.GC()
	runtime.GC()
}

// describeFailure explains a run that failed, and how to reproduce it.
func describeFailure(t *testing.T, done exactreplay.Outcome) string {
	if done.Error != "" {
		return fmt.Sprintf("%s (seed %d)", done.Error, done.Seed)
	}
	text := fmt.Sprintf("seed %d: %s after %d operations\n", done.Seed, done.Verdict, done.Operations) +
		describeFailures(done.Failures) + describeReasons(done.Reasons)
	if done.Hint != "" {
		text += "  " + done.Hint + "\n"
	}
	return text + fmt.Sprintf("  report: %s\n  replay: coup replay %s\n  search: %s", done.Report,
		format.Quote(filepath.Dir(done.Report)), spec.New().With("run", runPattern(t)).Line("coup sweep "+tested()))
}

// ordered is the run for which "coup sweep" or "coup replay" started this process; nil under plain "go test".
var ordered = exactreplay.Ordered()

// orderResult is the outcome of that run.
var orderResult struct {
	sync.Mutex
	otherCalls int
	outcome    *exactreplay.Outcome // nil until the run has ended
}

// runOrder performs the run that the parent process requested, if this call is the one that it names. It reports the
// outcome to the parent, and again after each later call, because the parent must learn that those were not tested.
func (p Plan) runOrder(t *testing.T, start host.Start, call int) {
	r := &orderResult
	r.Lock()
	defer r.Unlock()
	if call != ordered.Call || r.outcome != nil {
		r.otherCalls++
	} else {
		// SetGlobalRandom refuses parallel tests, because they would disturb each other. This process does only one run.
		cryptotest.SetGlobalRandom(new(testing.T), ordered.Seed)
		done, _ := p.simulate(t, start, *ordered, time.Time{})
		r.outcome = &done
	}
	if r.outcome == nil {
		return
	}
	r.outcome.OtherCalls = r.otherCalls
	text, err := json.Marshal(r.outcome)
	if err == nil {
		err = os.WriteFile(ordered.OutcomeFile, text, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// tested returns the import path of the package under test.
func tested() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		return strings.TrimSuffix(info.Path, ".test")
	}
	return "."
}

// packageDir is where "go test" started this process, before any test could change it.
var packageDir, _ = os.Getwd()

// simulateAndKeep does one run under plain "go test". If the run fails, it records how to replay it.
func (p Plan) simulateAndKeep(t *testing.T, start host.Start, call int,
	deadline time.Time) (exactreplay.Outcome, bool) {
	order := exactreplay.Order{Seed: p.Seed, Results: cmp.Or(p.Results, defaultResults()),
		Test:  exactreplay.Test{Dir: packageDir, Run: runPattern(t), Inexact: "it ran under go test"},
		Epoch: exactreplay.NewEpoch(), Call: call, InstantSyncs: true}
	var err error
	if order.Staging, err = exactreplay.Stage(order.Results); err != nil {
		return exactreplay.Outcome{Seed: p.Seed, Error: err.Error()}, false
	}
	defer os.RemoveAll(order.Staging)
	defer emptyPools()
	done, leaked := p.simulate(t, start, order, deadline)
	if done.Report != "" {
		if err := exactreplay.Save(filepath.Dir(done.Report), order); err != nil {
			done.Hint = "The run cannot be replayed: " + err.Error()
		}
	}
	return done, leaked
}

// simulate does one run, and keeps its directory if it fails. leaked reports whether goroutines of its nodes remain
// blocked. A run that is slower than real time is interrupted after the deadline, unless that is zero.
func (p Plan) simulate(t *testing.T, start host.Start, order exactreplay.Order,
	deadline time.Time) (done exactreplay.Outcome, leaked bool) {
	if err := p.checkSimulated(start); err != nil {
		return exactreplay.Outcome{Seed: order.Seed, Error: err.Error()}, false
	}
	routeClients()
	p.Seed, p.Results = order.Seed, order.Staging
	dog := startWatchdog(deadline)
	defer dog.stop()
	leaked = inBubble(t, func(t *testing.T) {
		time.Sleep(time.Until(order.Epoch))
		simproc.SetEpoch()
		ctx := dog.watch(t.Context())
		done = p.runSimulated(ctx, start, &order)
		select { // lets connections finish closing
		case <-time.After(time.Minute):
		case <-ctx.Done():
		}
	})
	if why := dog.interruption(); why != "" && done.Verdict != record.Violation {
		// An interruption explains a harness error, but nothing that the nodes did before it.
		seen := slices.DeleteFunc(done.Reasons, func(r record.Reason) bool { return r.Verdict == record.Harness })
		interrupted := record.Reason{Verdict: record.Inconclusive, Checker: checker.NameRun, Text: why}
		done.Error, done.Reasons = "", append([]record.Reason{interrupted}, judge.Lasting(seen)...)
		done.Verdict = record.Decide(done.Reasons)
	}
	if done.Report == "" {
		return done, leaked
	}
	staged := filepath.Dir(done.Report)
	if done.Trace, done.Report = exactreplay.Trace(staged), ""; done.Failed() {
		dir, err := exactreplay.Keep(staged, order.Results)
		if err != nil {
			done.Error = fmt.Sprintf("the verdict is %s, and the run directory could not be kept: %v", done.Verdict, err)
			return done, leaked
		}
		done.Report = report.Page(dir)
	}
	return done, leaked
}

func (p Plan) checkSimulated(start host.Start) error {
	switch {
	case p.System == nil:
		return errors.New("couptest.Simulate: the plan has no System")
	case start == nil:
		return errors.New("couptest.Simulate: start is nil")
	case len(p.Containers) > 0 || p.DiskHelper:
		return errors.New("couptest.Simulate: simulated nodes are not containers: remove Containers and " +
			"DiskHelper from the plan")
	}
	return nil
}

// inBubble runs f with virtual time, and reports whether it left goroutines behind. Those would have ended with the
// process of a real node, so they do not fail the test.
func inBubble(t *testing.T, f func(*testing.T)) (leaked bool) {
	defer func() {
		if e := recover(); e != nil {
			if leaked = strings.HasPrefix(fmt.Sprint(e), "deadlock: main bubble goroutine has exited"); !leaked {
				panic(e)
			}
		}
	}()
	synctest.Test(t, f)
	return false
}

// runSimulated does a run on a cluster in memory. It must be called in a bubble.
func (p Plan) runSimulated(ctx context.Context, start host.Start, order *exactreplay.Order) exactreplay.Outcome {
	syncTime := time.Duration(0)
	if simproc.Available() && !order.InstantSyncs {
		syncTime = maxSyncTime
	}
	clients := newRoute()
	defer clients.http.CloseIdleConnections()
	done := p.runAt(clients.attach(ctx), place{
		name: memory.Name, order: order, abortable: true,
		dryRun: func(_ context.Context, nodes int, runs cluster.Software) cluster.Cluster {
			return memory.New(cluster.Options{Nodes: nodes, Software: runs}, syncTime, nil)
		},
		program: func(context.Context, string) (string, error) { return "", nil },
		start: func(ctx context.Context, o cluster.Options) (cluster.Cluster, error) {
			clients.to = memory.New(o, syncTime, start)
			return clients.to, clients.to.Start(ctx)
		},
	}).Outcome
	if done.Verdict != record.Pass && done.Operations > 0 && clients.to.Bypassed() {
		done.Hint = "No request has reached a node. Clients must use http.DefaultClient or systems.Dial, with the " +
			"context that they are given."
	}
	return done
}
