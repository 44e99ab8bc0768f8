// Package soak tests one cluster for hours or days, as a series of runs called windows. It checks each window when it
// ends, compares the windows with each other, and can resume a soak that was killed.
package soak

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"coup/checker"
	"coup/checker/growth"
	"coup/checker/model"
	"coup/checker/progress"
	"coup/checker/record"
	"coup/checker/stats"
	"coup/cluster/pinned"
	"coup/internal/format"
	"coup/internal/judge"
	"coup/internal/judge/age"
	"coup/internal/judge/failure"
	"coup/internal/judge/outcome"
	"coup/internal/results/failurerecord"
	"coup/internal/results/report"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/workload"
)

// A Soak is a test of one cluster that may last for days. It is divided into windows, each a run of the workload under
// faults. Each window has its own keys and is checked when it ends. The records of a window that passed are removed, so
// that neither memory nor disk usage grows.
type Soak struct {
	runner.Setup                 // Options.Duration is the length of the whole soak
	Window       time.Duration   // length of a window; see nextWindow and boundedWindow for the last ones
	Always       []string        // fault types in every window; the others rotate if they do not all fit
	Resume       string          // directory of an unfinished soak to resume; empty for a new soak
	Begun        func(time.Time) // called with the soak's effective start time; may be nil
	WindowEnded  func(Window)
	// Extended, if not nil, is called when the soak goes on for more time, to tell a leak from a warm-up.
	Extended func(leak growth.Trend, more time.Duration)
	// Alive, if not nil, is called with a status line every few seconds while the soak makes progress.
	Alive  func(status string)
	Origin Origin
	Replay *Replay // nil unless the soak repeats a failure of another one
}

// An Origin holds what a resumed soak must know about its first command, besides the options. Each field is
// empty if it is unknown.
type Origin struct {
	Subject *failurerecord.Subject `json:"subject,omitempty"`
	Known   []checker.KnownFailure `json:"known_failures,omitempty"` // the content of --known
	Start   string                 `json:"start,omitempty"`          // a digest of how the system file starts a node
	Rules   string                 `json:"rules,omitempty"`          // a digest of what it counts as a failure
}

// A Window is the result of one window.
type Window struct {
	Number    int            `json:"number"` // from 1
	Took      time.Duration  `json:"took_ns"`
	Tested    time.Duration  `json:"tested_ns"` // the part of Took that counts toward the duration
	Report    checker.Report `json:"-"`
	Verdict   record.Verdict `json:"verdict"` // excludes coverage, which is checked for the whole soak
	OK        int            `json:"ok"`
	SelfExits int            `json:"suicides"`          // leaders that exited after Options.MaxReign
	Cut       bool           `json:"cut,omitempty"`     // it ended early, and the soak was resumed; see addInterrupted
	Stalled   bool           `json:"stalled,omitempty"` // its time does not count, and is repeated; see mayRepeat
	Dir       string         `json:"dir,omitempty"`     // its directory, if it was kept
	Memory    Memory         `json:"memory"`
	// Before is the time until the window's first successful operation, and After is the time since its last one. Both
	// exclude machine stalls.
	Before time.Duration `json:"before_ns"`
	After  time.Duration `json:"after_ns"`
	// StarvedBefore and StarvedAfter are the parts of those that nodes lost by waiting for a CPU.
	StarvedBefore time.Duration `json:"starved_before_ns,omitempty"`
	StarvedAfter  time.Duration `json:"starved_after_ns,omitempty"`
	// Again is the number of keys from earlier windows that were read again at the end of this one.
	Again int `json:"read_again,omitempty"`
	// Age is that of the cluster at the end of the window.
	Age age.Age `json:"age,omitzero"`

	since time.Duration // soak time at which the window's clock was zero
}

// Report is the result of a soak, stored as soak.json.
type Report struct {
	Schema  int             `json:"schema"` // 1
	Seed    uint64          `json:"seed"`
	Verdict record.Verdict  `json:"verdict"`
	Reasons []record.Reason `json:"reasons"` // most severe first
	// DistinctFailures combines the windows' failures. Their suspects have the times and IDs of their window.
	DistinctFailures []checker.Failure `json:"distinct_failures,omitempty"`
	// Took covers all windows that count, and excludes the time between an interruption and the resumption.
	Took      time.Duration          `json:"took_ns"`
	Tested    time.Duration          `json:"tested_ns"` // the part of Took that counts toward the duration
	Ops       int                    `json:"operations"`
	OK        int                    `json:"ok"`
	SelfExits int                    `json:"suicides"`
	Again     int                    `json:"read_again,omitempty"` // keys read again in a later window
	Resumed   int                    `json:"resumed,omitempty"`    // how many times the soak was resumed
	Judged    int                    `json:"judged"`               // windows that count
	Age       age.Age                `json:"age,omitzero"`         // of the last cluster
	Coverage  []progress.CoverageRow `json:"coverage"`
	Recovery  []stats.Recovery       `json:"recovery,omitempty"`
	Trends    []growth.Trend         `json:"trends,omitempty"`
	Growth    []report.ScopeLine     `json:"-"`       // describes them
	Windows   []Window               `json:"windows"` // the latest, at most 1,000
	Whole     checker.Report         `json:"-"`       // all windows merged into one report, for display
	Dir       string                 `json:"-"`       // the soak's directory
	Endpoints []record.Endpoint      `json:"-"`       // the nodes, if they are endpoints
	Repeat    string                 `json:"-"`       // the command that repeats the soak
}

// Run executes the soak. Canceling ctx ends the current window, which is then checked. Canceling killCtx as well skips
// everything but the removal of the cluster. An error means that there is no verdict, unless it is a
// *rundir.UnwrittenError.
func (s Soak) Run(ctx, killCtx context.Context) (Report, error) {
	k, err := s.begin(ctx)
	if err != nil {
		return Report{}, err
	}
	defer k.mark.Close()
	if k.Begun != nil {
		k.Begun(k.begun)
	}
	if k.left() > 0 && !k.over {
		if k.program, err = pinned.Keep(filepath.Join(k.report.Dir, programDir), k.programFiles()); err != nil {
			return Report{}, fmt.Errorf("keep a copy of the program: %w", err)
		}
		k.session = runner.StartSession(pinned.NewContext(ctx, k.program), k.Setup, k.info, k.report.Dir)
		defer k.session.Close()
		k.info = k.session.Info()
		if err := k.measured(killCtx, func() error { return k.runWindows(ctx, killCtx) }); err != nil {
			return Report{}, err
		}
	}
	k.report.Took = time.Since(k.begun)
	ended := endRecord{Took: k.report.Took, Interrupted: ctx.Err() != nil, Windows: k.recorded}
	k.checkWhole(ended.Interrupted)
	var doubts []record.Reason
	if !ended.Interrupted && !k.over && len(k.problems) == 0 && k.total.windows > 0 { // otherwise it was cut short
		doubts = k.growthDoubts()
	}
	if k.session != nil {
		if len(k.session.Finish(killCtx).Reasons()) > 0 || k.needsData() {
			k.session.KeepData(killCtx)
		}
		ended.Remainder = k.session.Close()
		k.unwritten = errors.Join(k.unwritten, k.program.Unlink())
	}
	ended.Findings = slices.Concat(ended.Findings, k.problems, doubts)
	k.addOutsideWindows(ended.Reasons())
	ended.Verdict = k.report.Verdict
	k.unwritten = errors.Join(k.unwritten, k.appendRecord(soakFile{Ended: &ended}))
	if ended.Verdict == record.Pass {
		k.unwritten = errors.Join(k.unwritten, os.RemoveAll(filepath.Join(k.report.Dir, programDir)), k.removeData())
	}
	k.endHeartbeat()
	return k.report, k.publish()
}

// measured calls run while a meter measures the cluster.
func (k *soaking) measured(ctx context.Context, run func() error) error {
	if k.session.Started() {
		measuring, stop := context.WithCancel(ctx)
		defer stop()
		k.meter = newMeter(k.session.Cluster(), k.System, k.begun, k.earlierGrowth())
		go k.meter.run(measuring, k.Window)
	}
	return run()
}

// runWindows runs windows until the time is over or one of them fails. It returns an error only if the nodes reject
// their arguments.
func (k *soaking) runWindows(ctx, killCtx context.Context) error {
	if k.Replay != nil {
		return k.replayWindows(ctx, killCtx)
	}
	for k.goesOn(ctx) && k.left() > 0 {
		length, last := nextWindow(k.Window, k.left())
		if k.Options.Adaptive && k.Window/2 >= k.Options.WarmUp+minFaultTime {
			length = boundedWindow(k.Window, k.left())
		}
		if err := k.runWindow(ctx, killCtx, k.nextSetup(length), last); err != nil {
			return err
		}
		if k.goesOn(ctx) {
			k.extendForLeaks()
		}
	}
	return nil
}

// goesOn reports whether nothing has happened that ends the soak.
func (k *soaking) goesOn(ctx context.Context) bool {
	return k.session.Started() && ctx.Err() == nil && !k.over && len(k.problems) == 0
}

// runWindow runs the next window. It returns an error only if the nodes reject their arguments.
func (k *soaking) runWindow(ctx, killCtx context.Context, setup runner.Setup, last bool) error {
	n := k.recorded + 1
	err := k.window(ctx, killCtx, n, setup, last)
	if _, refused := errors.AsType[*runner.NodeFlagError](err); refused {
		return err
	}
	if err != nil {
		k.problems = append(k.problems, record.Reason{Verdict: record.Harness, Checker: checker.NameHarness,
			Text: fmt.Sprintf("Window %d could not be checked: %v.", n, err)})
	}
	return nil
}

// begin creates the directory of a new soak, or resumes an existing one.
func (s Soak) begin(ctx context.Context) (*soaking, error) {
	if s.Resume != "" {
		if !s.dataOutlives() {
			s.IsolateKeys(time.Now())
		}
		return s.resume(ctx)
	}
	begun := time.Now()
	s.IsolateKeys(begun)
	dir, err := rundir.CreateSeries(filepath.Join(s.Options.Results, "runs"), s.Options.Name, begun)
	if err != nil {
		return nil, err
	}
	info, err := s.Info(begun)
	if err != nil {
		return nil, err
	}
	k := &soaking{Soak: s, begun: begun, report: newReport(dir), first: 1, replays: s.Replay != nil}
	k.judge.MaxOutage = info.Check.MaxGap
	k.unwritten = k.appendRecord(soakFile{Begun: &startRecord{At: begun, Window: s.Window, Always: s.Always, Info: info,
		Origin: s.Origin, Replay: k.replays}})
	k.mark = rundir.MarkSoak(dir)
	k.enter(info)
	return k, nil
}

// enter prepares to start a cluster whose logs go to the soak's directory.
func (k *soaking) enter(info rundir.Info) {
	k.Observer = &heartbeat{Observer: runner.PublishProgress(k.Observer, k.report.Dir), soak: k}
	k.info = info
	k.rotation.soak = k.Soak
}

// left returns the soak's remaining time. Only a soak that can still pass makes up for the time in which it did not
// test, because the windows of any other may keep ending early.
func (k *soaking) left() time.Duration {
	if k.report.Verdict != record.Pass {
		return k.Options.Duration - time.Since(k.begun)
	}
	return k.Options.Duration + k.extension - k.report.Tested
}

// testedTime returns how much of the time that a window took counts toward the soak's duration. Stalls do not count.
// They are not measured during the check, which therefore counts for at most a tenth of the run.
func testedTime(took time.Duration, e record.Evidence) time.Duration {
	run := record.Span{To: e.Timeline.End}
	awake := run.Length() - e.Stalled(run)
	return awake + min(max(0, took-run.Length()), awake/10)
}

func newReport(dir string) Report {
	return Report{Schema: 1, Verdict: record.Pass, Dir: dir, Reasons: []record.Reason{}}
}

// publish writes soak.json and the human-readable reports. Any error is a *rundir.UnwrittenError.
func (k *soaking) publish() error {
	slices.SortStableFunc(k.report.Reasons, func(a, b record.Reason) int { return record.Compare(a.Verdict, b.Verdict) })
	k.report.Whole, k.report.Judged = k.total.whole(k.report), k.total.windows
	report.NoteDamagedCourse(k.report.Dir, k.report.Whole.Scope)
	k.report.Repeat, k.report.Seed = k.Options.Repeat, k.Options.Seed
	k.report.Recovery, k.report.DistinctFailures = k.report.Whole.Recovery, k.report.Whole.DistinctFailures
	k.report.Endpoints = k.info.Endpoints
	k.report.Trends, k.report.Growth = k.course.Growth.Trends, report.GrowthLines(k.course.Growth)
	info := k.info
	info.Timeline.End = k.report.Took
	err := errors.Join(k.unwritten, k.course.Store(k.report.Dir),
		rundir.WriteJSON(filepath.Join(k.report.Dir, rundir.FileSoak), k.report),
		report.WriteSeries(k.report.Dir, info, k.report.Whole, &k.course, k.report.table()))
	if err != nil {
		return &rundir.UnwrittenError{Err: err}
	}
	return nil
}

// publishSoFar writes a provisional report after a window, in case the soak is killed.
func (k *soaking) publishSoFar() {
	soFar := *k
	soFar.report.Reasons = slices.Clone(k.report.Reasons)
	soFar.report.Took = time.Since(k.begun)
	soFar.addReason(record.Inconclusive, runner.NameRun, fmt.Sprintf(
		"The soak had not ended after %s. If it was killed, `coup check` checks what it recorded, and `coup soak --resume` continues it.",
		format.Of(k.recorded, "window")))
	soFar.checkWhole(false)
	_ = soFar.publish() // it is written again at the end
}

// nextWindow returns the length of the next window, and whether it is the last. No window is shorter than asked for,
// because all faults must fit into it.
func nextWindow(window, left time.Duration) (length time.Duration, last bool) {
	if left < 2*window {
		return max(left, window), true
	}
	return window, false
}

// minFaultTime is the least time for faults in a window that is shorter than asked for.
const minFaultTime = 20 * time.Second

// boundedWindow replaces the length from nextWindow if the schedule can adapt to a shorter one. Two windows then share
// the remaining time. Both count as the last, since the first may use it up.
func boundedWindow(window, left time.Duration) time.Duration {
	if left <= window {
		return max(left, window/2)
	}
	return min(window, left-window/2)
}

// soaking is the state of a soak in progress.
type soaking struct {
	Soak
	session  *runner.Session // nil until the cluster is started
	info     rundir.Info     // of the soak as a whole
	mark     io.Closer       // see rundir.MarkSoak
	begun    time.Time       // start time, shifted to exclude interruptions
	killed   bool            // it was resumed after coup had been killed
	first    int             // number of the first window on this cluster
	recorded int             // number of windows, including those that do not count
	kept     int             // number of window directories that were kept
	dirs     []string        // on resuming, the directories of recorded windows that still exist
	report   Report
	total    total
	course   report.Course
	meter    *meter // nil until the cluster is started
	rotation rotation
	program  *pinned.Files
	released []string // the released members whose logs are still there, oldest first
	judge    judge.Soak
	retried  map[string]int // by fault type, the windows in a row that began with its coverage gap
	past     past
	over     bool
	again    bool // the soak is being checked from its records, so nothing is removed
	replays  bool // it is or was a Replay
	keepsAll bool // the directories of further windows are kept even if they pass

	extension time.Duration // added to the duration; see extendForLeaks
	repeats   int           // the windows in a row that were stalled, and are repeated

	problems  []record.Reason // findings outside the windows, which end the soak
	unwritten error           // errors from writing the windows' reports
}

// hasOpened reports whether a window that counts has had the essential faults, with which an adaptive schedule opens.
func (k *soaking) hasOpened() bool { return k.total.windows > 0 }

// keyPrefix returns the prefix of a window's keys.
func (k *soaking) keyPrefix(window int) string {
	if model.PropertiesOf(k.Options.Model()).SharesKeys {
		return k.Options.KeyPrefix
	}
	return fmt.Sprintf("%sw%d-", k.Options.KeyPrefix, window)
}

// nextSetup returns the setup of the next window.
func (k *soaking) nextSetup(length time.Duration) runner.Setup {
	setup, n := k.Setup, k.recorded+1
	o := &setup.Options
	if o.Duration >= o.EssentialsFrom { // the length of the whole soak counts
		o.EssentialsFrom = min(o.EssentialsFrom, length)
	}
	o.Duration, o.Continues = length, o.Adaptive && k.hasOpened()
	o.Seed = k.seed(n)
	o.SmallColdValues = true // or the data of days would fill the disk, and hide a log that is never compacted
	o.StopAtViolation = o.StopAtViolation && !failure.ListsStaleValues(setup.KnownFailures())
	if o.Adaptive {
		o.Required = slices.Concat(o.Required, nemesis.Without(k.retries(), o.Required...))
	}
	o.KeyPrefix = k.keyPrefix(n)
	setup.Faults, o.Faults = k.rotation.of(n), []string{}
	gentle := k.faultsWhileAging(k.report.Tested)
	if k.watchesProcesses() {
		gentle = k.gentleFaults()
	}
	if gentle != nil {
		setup.Faults = gentle
		omitted := nemesis.Without(o.Required, nemesis.Names(gentle)...)
		o.Required = nemesis.Without(o.Required, omitted...)
	}
	for _, f := range setup.Faults {
		o.Faults = append(o.Faults, catalogue.Spell(f))
	}
	return setup
}

// window runs one window and checks it.
func (k *soaking) window(ctx, killCtx context.Context, n int, setup runner.Setup, last bool) error {
	setup.PartOf = k.placeOfWindow()
	began, o := time.Now(), setup.Options
	back := &rereader{begun: k.begun, due: k.past.due(n, last), window: n, generated: &k.past.Generated,
		everyReplica: o.Mix == runner.FullMix && workload.TraitsOf(o.Workload).PlainRegisters}
	run, err := k.session.Run(ctx, killCtx, setup, windowsDir, back, k.judge.Proven(), report.Render)
	if err != nil {
		return err
	}
	checked, info := run.Report, run.Info
	k.unwritten = errors.Join(k.unwritten, run.Unwritten)
	_, evidence, err := judge.Load(run.Dir)
	if err != nil {
		return err
	}
	since := info.Clock.Sub(k.begun)
	before, after := progress.Idle(evidence)
	k.course.Add(evidence, since)
	var memory Memory
	k.course.Growth, memory = k.meter.addWindow(run, evidence, o, since)
	if k.hasWarmedUp(last) {
		k.course.Growth.Limits = k.growthLimits()
	}
	if checked, err = k.checkGrowth(killCtx, run.Dir, checked); err != nil {
		return err
	}
	if k.redelivers() {
		back.read = nil // any element may come out again
	}
	k.past.addWindow(n, back, evidence)
	k.past.annotate(n, evidence, info.CheckOptions(), back.clock)
	k.noteLimits(n, checked)
	k.checkProgram(checked.Scope)
	again := make(map[place]bool)
	for _, look := range evidence.Looks {
		again[placeOf(look.Again)] = true
	}
	w := Window{
		Number: n, Took: time.Since(began), Report: checked, OK: checked.Stats.OK, SelfExits: run.SelfExits, Dir: run.Dir,
		Memory: memory, Before: before, After: after, since: since,
		Again: len(again), Age: k.report.Age.After(evidence, record.Never),
	}
	w.StarvedBefore = record.Overlap(evidence.Starved, record.Span{To: before})
	w.StarvedAfter = record.Overlap(evidence.Starved, record.Span{From: evidence.Timeline.End - after, To: record.Never})
	reasons := judge.Window{Report: checked, Plan: info.Plan}.Reasons()
	if w.Stalled = ctx.Err() == nil && k.mayRepeat(evidence, reasons); !w.Stalled {
		w.Tested = testedTime(w.Took, evidence)
	}
	w.Verdict = outcome.OfReasons("", reasons).Verdict
	k.unwritten = errors.Join(k.unwritten,
		k.appendRecord(soakFile{Window: &windowRecord{Window: w, Report: checked, Plan: info.Plan, Since: since,
			Early: ctx.Err() != nil}}))
	kept := k.kept
	err = errors.Join(k.addWindow(w, info.Plan), k.session.ShortenLogs(maxLogSize), k.savePast())
	if k.over {
		k.unwritten = errors.Join(k.unwritten, k.keepProgram(run.Dir))
	} else if ctx.Err() == nil {
		err = errors.Join(err, k.releaseMembers(killCtx, k.kept > kept))
	}
	k.publishSoFar()
	return err
}

// maxLogSize is the maximum size in bytes of a node's log in a soak's directory.
const maxLogSize = 16 << 20
