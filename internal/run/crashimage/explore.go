// Package crashimage checks the states that crashes could have left on the nodes' disks, without crashing a live
// cluster for each.
//
// A run records the file operations of its nodes. Afterward, [Explore] chooses calls from those traces (choose.go),
// builds the image of the data directory that a crash at each would have left (build.go), and starts the node on it
// (trial.go), usually with its peers. Many such trials run at once (crew.go). Where the whole cluster runs, it is also
// read and written (probe.go, writes.go), its data is compared with the history up to the crash (data.go), and it may
// run on for a while (watch.go). A problem is only a suspect until the whole cluster has shown it again, with no other
// trial beside it (confirm.go).
package crashimage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/cluster/disktrace"
	"coup/cluster/outside"
	"coup/history"
	"coup/internal/format"
	"coup/internal/judge/exits"
	"coup/internal/judge/imagetrial"
	"coup/internal/machine"
	"coup/internal/random"
	"coup/nemesis"
	"coup/systems"
	"coup/workload"
)

// A Setup describes a run whose workload has ended, and how to explore its crash states.
type Setup struct {
	Environment disktrace.Environment
	Recording   *disktrace.Recording
	Coverage    *crashpoint.Coverage
	Traits      cluster.Traits
	Exits       exits.Rules
	Triggers    []crashpoint.Trigger // that can reach a point in a live cluster
	// Connect connects to nodes for a single client, and returns a function that creates that client.
	Connect func(nodes func() []cluster.Node) (systems.Connection, func() workload.Client, error)

	// Clock is the zero of the run's times, and must have a monotonic reading.
	Clock    time.Time
	Timeline record.Timeline
	Excluded []record.Span // the periods that have no images; see Excluded
	Until    time.Duration // no later instant has images; 0 means no limit
	// Intact is 0 unless the run has failed. Later images may then have inherited the damage of that failure.
	Intact time.Duration
	Ops    []history.Op
	Load   workload.Load
	Check  checker.Options // the model and the guarantees of the history
	Delays []record.Span   // see checker.SyncDelays
	Known  []checker.KnownFailure
	LastID int    // of the run's faults
	Dir    string // the run's directory, which gets the images of failures

	Budget    time.Duration // the last trials and their confirmations may exceed it
	Refund    time.Duration // how much of the time for confirming failures is added to the budget
	Formation time.Duration // how long a cluster may take to serve after a restart
	Watch     time.Duration // how long the nodes of some trials run on after they have passed; 0 means none do
	CPUs      int
	Seed      uint64
	Only      []string // if not empty, the only points to explore
	// LiveRate is the number of states per second that live crashes would check instead. The search gives up if it stays
	// below that. 0 means that it takes no time from them.
	LiveRate float64

	// Stalled returns the total time for which this process has been stalled. Any goroutine may call it.
	Stalled func() time.Duration
	// Progress and Confirmed are called on the goroutine of Explore. Confirmed reports whether to stop.
	Progress  func(counts record.CrashImages, activity string)
	Confirmed func(checker.Failure) (stop bool)
}

// A Failure is a confirmed failure, with events that describe the simulated crash like an injected fault.
type Failure struct {
	checker.Failure
	Events []nemesis.Event
	Trials []imagetrial.Record
}

// A Result is the outcome of Explore.
type Result struct {
	Counts   record.CrashImages
	Failures []Failure
	Suspects []imagetrial.Suspect // the first with each kind of outcome
	Notes    []string             // limits that were reached, in complete sentences
	// Worthwhile reports whether the images have worked, at least once with all nodes, and have kept up with LiveRate.
	Worthwhile bool
}

// An explorer holds the state of Explore. Only its workers run on other goroutines.
type explorer struct {
	Setup
	Result
	rand    *rand.Rand
	begun   time.Time
	scratch string // directory for images
	names   int    // the number of files in it so far
	over    bool   // nothing more is to be explored
	slow    bool   // it has given up, because live crashes are faster

	traces  []*disktrace.Trace
	end     time.Time // of the usable part of the traces
	endNote string    // says why that is earlier than the end of the recording
	single  bool      // the system is one server
	data    *dataIndex
	pool    pool
	cursors map[*disktrace.Trace]*cursor
	sources map[*disktrace.Trace]*source
	spare   map[string][]disktrace.Image // by node
	passed  passedImages
	watches watches

	alone, whole, steady lane
	charged              time.Time // up to which the lanes have been charged
	// serial means that the whole system works only in the network of the run. refuted counts the trials that suggest so.
	serial  bool
	refuted int

	crew    crew
	shared  *worker // uses the network of the run
	running map[imageKey]*trial
	err     error // of a trial; it ends the search
	// clientsRemember means that clients do not set a cluster up again, so each image of the first start needs new ones.
	clientsRemember bool

	written   []outside.Write // by the nodes of the run
	histories int             // that have been kept

	controls controls
	symptoms map[string]*symptom
	suspects []*trial // that await review
}

// Explore stops the nodes of a run, and explores its crash states until the budget is used up or ctx is done.
func Explore(ctx context.Context, s Setup) Result { return newExplorer(s).run(ctx) }

func newExplorer(s Setup) *explorer {
	return &explorer{Setup: s, rand: random.Stream(s.Seed, "crash images"), begun: time.Now(),
		cursors: map[*disktrace.Trace]*cursor{}, sources: map[*disktrace.Trace]*source{},
		symptoms: map[string]*symptom{}, spare: map[string][]disktrace.Image{}, whole: lane{whole: true},
		steady: lane{whole: true, steady: true}, charged: time.Now(),
		crew: crew{done: make(chan *trial, maxTrials), meter: machine.NewMeter()}, running: map[imageKey]*trial{}}
}

func (e *explorer) run(ctx context.Context) Result {
	err := e.explore(ctx)
	if failed, is := errors.AsType[*controlError](err); is {
		e.addSuspect(failed.Suspect)
	} else if failed := e.controls.unexplained; failed != nil {
		if slices.ContainsFunc(e.Failures, func(f Failure) bool { return f.Signature == failed.signature }) {
			failed.Outcome = imagetrial.Reported
		}
		e.addSuspect(failed.Suspect)
	}
	e.Worthwhile = err == nil && e.Counts.Checked+e.Counts.Failed > 0 && !e.slow && !e.isBehind()
	if err = errors.Join(err, e.close()); err != nil && ctx.Err() == nil {
		e.note("The search of crash images ended early: %v.", err)
	}
	e.pool.count(e.Coverage, &e.Counts)
	e.Counts.Took = time.Since(e.begun)
	return e.Result
}

// probationShare is the part of the budget after which the search must keep up with live crashes. Its controls and its
// first passes are slow.
const probationShare = 3

// isBehind reports whether live crashes would have checked more states by now.
func (e *explorer) isBehind() bool {
	states := e.Counts.Checked + e.Counts.PartlyChecked + e.Counts.Failed + int(e.crew.watching.Load())
	return float64(states) < e.LiveRate*time.Since(e.begun).Seconds()
}

// outOfTime reports whether no further trial may begin.
func (e *explorer) outOfTime() bool {
	spent := time.Since(e.begun)
	// The confirmation of a failure takes long, and is time well spent.
	e.slow = e.slow || spent >= e.Budget/probationShare && len(e.Failures) == 0 && e.isBehind()
	return e.slow || spent >= e.Budget
}

func (e *explorer) note(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(e.Notes, text) {
		e.Notes = append(e.Notes, text)
	}
}

const (
	// maxOvertime is how long trials that have begun may exceed the budget. Nodes that do not serve by then are suspects.
	maxOvertime = time.Minute
	// maxScans is how often the traces are sampled. Each sample has other calls of the common classes.
	maxScans = 20
)

func (e *explorer) explore(ctx context.Context) (err error) {
	if e.end, _ = e.Recording.Finish(); e.Until > 0 && e.end.Sub(e.Clock) > e.Until {
		e.end = e.Clock.Add(e.Until)
	}
	if e.scratch, err = e.Environment.EndRun(ctx); err != nil {
		return err
	}
	e.written = e.outsideWrites()
	servers := 0
	for _, t := range e.Recording.Traces() {
		e.traces, e.Counts.TraceBytes = append(e.traces, t), e.Counts.TraceBytes+t.Size()
		if !slices.Contains(e.Traits.Services, t.Node) {
			servers++
		}
	}
	e.single, e.data = servers == 1, newDataIndex(e.Ops, e.Load, e.Check, e.Seed)
	e.data.delays = e.Delays
	if e.shared, err = e.newWorker(false); err != nil {
		return err
	}
	if err := e.scan(); err != nil {
		return err
	}
	e.noteExcluded()
	limited, cancel := context.WithDeadline(ctx, e.begun.Add(e.Budget))
	defer cancel()
	// A trial that hangs must get to its end, or a short search would miss exactly those that matter. This only stops
	// one that still makes progress.
	overtime, cancel := context.WithDeadline(ctx, e.begun.Add(e.Budget+e.Refund+2*maxOvertime))
	defer cancel()
	if e.single {
		if _, err := e.controlIsolation(limited); err != nil {
			return err
		}
	}
	for scans := 1; err == nil && ctx.Err() == nil && !e.outOfTime() && !e.over; {
		var states []*state
		l := e.nextLane()
		if l != nil && l.whole && !e.controls.tried {
			err = e.controlSampling(ctx)
			continue
		} else if l != nil {
			states = e.choose(l, e.batchSize(l))
		}
		switch {
		case len(states) > 0:
			e.pass(overtime, l, states)
		case l == nil && e.crew.trials == 0:
			return nil
		case l == nil: // a trial may add states
			e.collect(<-e.crew.done)
			e.alone.exhausted, e.whole.exhausted = false, false
		case l.steady || scans == maxScans:
			l.exhausted = true
		default:
			scans, e.steady.exhausted, err = scans+1, false, e.scan()
		}
		if err = cmp.Or(err, e.err); err == nil && len(e.suspects) > 0 {
			err = e.review(ctx)
		}
	}
	e.drain()
	e.err = cmp.Or(err, e.err)
	return e.review(ctx)
}

// newPath returns an unused path in the scratch directory.
func (e *explorer) newPath(kind string) string {
	e.names++
	return filepath.Join(e.scratch, fmt.Sprint(kind, "-", e.names))
}

func (e *explorer) close() (err error) {
	for _, w := range append(e.crew.all, e.shared) {
		if w != nil {
			w.disconnect()
			err = errors.Join(err, w.sandbox.Close())
		}
	}
	for _, c := range e.cursors {
		c.Close()
	}
	for _, s := range e.pool.recoveries {
		s.trace.Remove()
	}
	return err
}

// pass begins the trials of states in a lane. It ends early at a suspect that needs the review. Unless the lane is
// serial, the last trials go on beside those of the next pass.
func (e *explorer) pass(ctx context.Context, l *lane, states []*state) {
	for i, s := range states {
		if e.interrupted(ctx) {
			l.returned = append(l.returned, states[i:]...)
			break
		}
		if e.Coverage.IsDiscarded(s.name) { // a recovery in this pass may have shown that
			continue
		}
		var t *trial
		if t, e.err = e.prepare(s, l.whole, e.spareImage); t == nil || e.skip(l, t) {
			continue
		}
		if !e.awaitRoom(ctx, l) {
			e.release(t)
			l.returned = append(l.returned, states[i:]...)
			break
		}
		if !l.whole {
			e.recordRecovery(t)
		}
		e.err = e.begin(ctx, l, t)
	}
	if e.isSerial(l) {
		e.drain()
	}
}

// finish takes the result of a trial in a pass.
func (e *explorer) finish(t *trial) {
	begun := time.Now()
	e.Counts.Recovering += t.took
	e.release(t)
	for _, usage := range t.usage {
		if len(usage.Directories) > 0 && t.passed() { // a recovery that fails has not read all that it needs
			e.Coverage.Collect(crashpoint.Restart, crashpoint.Report{Directories: usage.Directories})
		}
	}
	e.scanRecovery(t)
	switch {
	case t.passed() && t.restless && !t.written && !e.controls.restless:
		t.complete = false // other trials may have kept it from finishing its recovery
		e.countPassed(t)
	case t.passed():
		e.countPassed(t)
		if e.passed.add(t); t.watch > 0 {
			e.watches.passed.add(t)
		}
		for _, twin := range t.twins {
			e.countSkipped(twin, t.complete)
		}
	case t.problem != nil:
		e.suspect(t)
	}
	e.Counts.Preparing += t.overhead + time.Since(begun)
	e.progress("")
}

func (e *explorer) countPassed(t *trial) {
	if t.internalError != "" {
		e.addSuspect(imagetrial.Suspect{Outcome: imagetrial.InternalError,
			Text: format.Readable(e.describeCrash(t.state) + ": " + t.internalError)})
	}
	if t.complete {
		e.Counts.Checked++
	} else {
		e.Counts.PartlyChecked++
	}
	if t.withData {
		e.Counts.WithData++
	}
	if t.state.source.parent != nil {
		e.Counts.InRecovery++
	}
	e.cover(t.state, t.complete)
}

func (e *explorer) countSkipped(s *state, fully bool) {
	e.Counts.Skipped++
	e.cover(s, fully)
}

func (e *explorer) cover(s *state, fully bool) {
	s.class.checked, s.class.partlyChecked = s.class.checked || fully, true
	e.Coverage.RecordImage(s.name, fully)
}

func (e *explorer) progress(activity string) {
	counts := e.Counts
	counts.Took = time.Since(e.begun)
	for _, c := range e.pool.classes { // the final count also merges classes, which takes too long here
		if !c.discarded {
			counts.Classes++
			if c.checked {
				counts.CheckedClasses++
			} else if c.partlyChecked {
				counts.PartlyCheckedClasses++
			}
		}
	}
	e.Progress(counts, activity)
}
