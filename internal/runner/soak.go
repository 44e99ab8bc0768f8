package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"coup/checker"
	"coup/cluster"
	"coup/cluster/disk"
	"coup/internal/format"
	"coup/internal/report"
	"coup/nemesis"
	"coup/systems"
)

// Soak is a run of one cluster that may last for days. It is divided into windows of workload under faults. Each window
// has its own keys and is checked when it ends. The records of a window that passed are removed, so neither memory nor
// disk grows.
type Soak struct {
	Setup                  // Options.Duration is that of the whole soak
	Window time.Duration   // length of a window; the last one is up to twice as long
	Always []string        // kinds of fault that each window has; the others take turns where it has no room for all
	Resume string          // folder of a soak that did not come to its end, and goes on; empty for a new one
	Begun  func(time.Time) // is told from when on the soak's time counts; may be nil
	Told   func(SoakWindow)
	// is called with a line on how the soak stands, every few seconds while it makes progress; may be nil
	Alive func(status string)
}

// SoakWindow is a window that has ended.
type SoakWindow struct {
	Number   int             `json:"number"` // from 1
	Took     time.Duration   `json:"took_ns"`
	Report   checker.Report  `json:"-"`
	Verdict  checker.Verdict `json:"verdict"` // of all but the coverage, which is that of the whole
	OK       int             `json:"ok"`
	Suicides int             `json:"suicides"`      // leaders that ended themselves when their reign was over
	Cut      bool            `json:"cut,omitempty"` // it ended before its time, and the soak went on: see takeCut
	Dir      string          `json:"dir,omitempty"` // its folder, where it is kept
	Memory   SoakMemory      `json:"memory"`
	// Before is for how long nothing had succeeded until the window's first operation did, and After since its last one
	// did. What the machine stood still is left out.
	Before time.Duration `json:"before_ns"`
	After  time.Duration `json:"after_ns"`
	// Again is how many keys of earlier windows were read again at its end.
	Again int `json:"read_again,omitempty"`

	since time.Duration // the soak began, when the window's clock stood at zero
}

// SoakMemory is the resident memory at the end of a window, in bytes.
type SoakMemory struct {
	Suite int64 `json:"suite"`
	Node  int64 `json:"node"` // of the largest node
}

// SoakReport is the result of a soak, stored as soak.json.
type SoakReport struct {
	Schema  int              `json:"schema"` // 1
	Seed    uint64           `json:"seed"`
	Verdict checker.Verdict  `json:"verdict"`
	Reasons []checker.Reason `json:"reasons"` // strongest first
	// of all windows that count; the time in which no soak went on is left out
	Took     time.Duration         `json:"took_ns"`
	Ops      int                   `json:"operations"`
	OK       int                   `json:"ok"`
	Suicides int                   `json:"suicides"`
	Again    int                   `json:"read_again,omitempty"` // keys, in a later window than the one that wrote them
	Resumed  int                   `json:"resumed,omitempty"`    // how often it went on after an end that came too early
	Judged   int                   `json:"judged"`               // windows that count
	Coverage []checker.CoverageRow `json:"coverage"`
	Recovery []checker.Recovery    `json:"recovery,omitempty"`
	Windows  []SoakWindow          `json:"windows"` // the latest, at most 1,000
	Whole    checker.Report        `json:"-"`       // all windows as one run, for people
	Dir      string                `json:"-"`       // the soak's folder
	Repeat   string                `json:"-"`       // the command that does it again
}

// mostWindows is how many windows a report lists at most.
const mostWindows = 1000

// mostKept is how many windows that proved too little keep their folders: the first ones, so that the disk stays as it
// is.
const mostKept = 20

// Run does the soak. When ctx ends, the current window ends and is checked. When killCtx ends, too, only the cluster is
// removed. An error means that there is no verdict, unless it is a *report.UnwrittenError.
func (s Soak) Run(ctx, killCtx context.Context) (SoakReport, error) {
	k, err := s.begin(ctx)
	if err != nil {
		return SoakReport{}, err
	}
	defer k.mark.Close()
	if k.Begun != nil {
		k.Begun(k.begun)
	}
	if k.left() > 0 && !k.over {
		k.nodes = k.base.startNodes(ctx)
	}
	defer k.base.close()
	if nodes := k.nodes; nodes != nil {
		defer nodes.Close()
		for last := false; ctx.Err() == nil && !last && !k.over; {
			var length time.Duration
			length, last = nextWindow(s.Window, k.left())
			n := k.recorded + 1
			err := k.window(ctx, killCtx, n, length, last)
			if refused := (*NodeFlagError)(nil); errors.As(err, &refused) {
				return SoakReport{}, err
			}
			if err != nil {
				k.blame(checker.Harness, checker.NameHarness, fmt.Sprintf("Window %d could not be judged: %v.", n, err))
				break
			}
		}
	}
	k.report.Took = time.Since(k.begun)
	ended := soakEnded{Took: k.report.Took, Interrupted: ctx.Err() != nil, Windows: k.recorded}
	k.judge(ended.Interrupted)
	if k.report.Verdict != checker.Pass {
		k.base.collect(killCtx, true)
	}
	k.base.close()
	for _, problem := range k.base.info.Problems {
		ended.Reasons = append(ended.Reasons, checker.Reason{Verdict: checker.Harness, Checker: checker.NameHarness,
			Text: problem})
	}
	ended.Reasons = append(ended.Reasons, k.base.info.Findings...)
	for _, reason := range ended.Reasons {
		k.add(reason)
	}
	ended.Verdict = k.report.Verdict
	k.unwritten = errors.Join(k.unwritten, k.keep(soakRecord{Ended: &ended}))
	k.endPulse()
	return k.report, k.publish()
}

// begin makes the folder of a new soak, or takes up one that is to go on.
func (s Soak) begin(ctx context.Context) (*soaking, error) {
	if s.Resume != "" {
		return s.resume(ctx)
	}
	begun := time.Now()
	s.ownKeys(begun)
	dir, err := report.CreateSeries(filepath.Join(s.Options.Results, "runs"), s.Options.Name, begun)
	if err != nil {
		return nil, err
	}
	info, err := s.info(begun)
	if err != nil {
		return nil, err
	}
	k := &soaking{Soak: s, begun: begun, report: newSoakReport(dir), first: 1, mostIdle: info.Check.MaxGap}
	k.unwritten = k.keep(soakRecord{Begun: &soakBegun{At: begun, Window: s.Window, Always: s.Always, Info: info}})
	k.mark = report.MarkSoak(dir)
	k.enter(info)
	return k, nil
}

// enter makes ready for a cluster, whose logs go to the soak's folder.
func (k *soaking) enter(info report.Info) {
	k.Observer = &pulse{Observer: &kept{Observer: k.Observer, dir: k.report.Dir}, soak: k}
	k.base = &running{Setup: k.Setup, info: info, folder: k.report.Dir}
	k.turns.soak = k.Soak
}

// left is how long the soak still has to last.
func (k *soaking) left() time.Duration { return k.Options.Duration - time.Since(k.begun) }

func newSoakReport(dir string) SoakReport {
	return SoakReport{Schema: 1, Verdict: checker.Pass, Dir: dir, Reasons: []checker.Reason{}}
}

// publish writes what is known of the soak, for people and programs. An error is an *report.UnwrittenError.
func (k *soaking) publish() error {
	slices.SortStableFunc(k.report.Reasons, func(a, b checker.Reason) int { return checker.Compare(a.Verdict, b.Verdict) })
	k.report.Whole, k.report.Judged = k.total.whole(k.report), k.total.windows
	k.report.Repeat, k.report.Seed = k.Options.Repeat, k.Options.Seed
	k.report.Recovery = k.report.Whole.Recovery
	info := k.base.info
	info.Timeline.End = k.report.Took
	err := errors.Join(k.unwritten, k.course.Store(k.report.Dir),
		report.WriteJSON(filepath.Join(k.report.Dir, report.FileSoak), k.report),
		report.WriteSeries(k.report.Dir, info, k.report.Whole, &k.course, k.report.table()))
	if err != nil {
		return &report.UnwrittenError{Err: err}
	}
	return nil
}

// publishSoFar does so after a window, for the case that the soak is killed.
func (k *soaking) publishSoFar() {
	soFar := *k
	soFar.report.Reasons = slices.Clone(k.report.Reasons)
	soFar.report.Took = time.Since(k.begun)
	soFar.blame(checker.Inconclusive, NameRun, fmt.Sprintf(
		"The soak had not ended after %s. If it was killed, `coup check` judges it as far as it went, and `coup soak --resume` goes on.",
		format.Of(k.recorded, "window")))
	soFar.judge(false)
	_ = soFar.publish() // at the end it is written again
}

// nextWindow returns the length of the next window, and whether it is the last. No window is shorter than asked for,
// because all faults must fit into it.
func nextWindow(window, left time.Duration) (length time.Duration, last bool) {
	if left < 2*window {
		return max(left, window), true
	}
	return window, false
}

// soaking is a soak under way.
type soaking struct {
	Soak
	base     *running           // has the cluster
	nodes    systems.Connection // nil when it did not start
	mark     io.Closer          // see report.MarkSoak
	begun    time.Time          // as if it had never been interrupted
	first    int                // number of the first window of this cluster
	recorded int                // windows, also those that count for nothing
	kept     int                // folders of windows that proved too little
	folders  []string           // of recorded windows that are still there, when it is taken up again
	report   SoakReport
	total    total
	course   report.Course
	turns    turns
	plan     []checker.Plan
	past     past
	seen     int // deaths
	lives    lives
	over     bool
	mostIdle time.Duration // that a healthy cluster may leave clients without a success; 0 is the checker's default
	idle     time.Duration // since the last operation succeeded, in the windows so far
	again    bool          // it is judged by its records: nothing is removed

	unwritten error // what of the reports of windows is missing
}

// window plays one window and checks it.
func (k *soaking) window(ctx, killCtx context.Context, n int, length time.Duration, last bool) error {
	setup := k.Setup
	o := &setup.Options
	o.Duration = length
	o.Seed = k.seed(n)
	o.KeyPrefix += fmt.Sprintf("w%d-", n)
	setup.Faults, o.Faults = k.turns.of(n), []string{}
	for _, f := range setup.Faults {
		o.Faults = append(o.Faults, nemesis.Spell(f))
	}
	began := time.Now()
	info, err := setup.info(began)
	if err != nil {
		return err
	}
	info.Name = windowsFolder
	run, err := report.Create(k.report.Dir, info)
	if err != nil {
		return err
	}
	r := &running{Setup: setup, Run: run, info: info, cluster: k.base.cluster, deathsSeen: k.seen, lives: k.lives,
		back: &lookBack{begun: k.begun, due: k.past.due(n, last)}, crash: k.base.crash}
	r.loop(ctx, killCtx, k.nodes)
	r.reportCrashPoints(killCtx)
	k.base.crash.damaged = nil
	k.seen, k.lives = r.deathsSeen, r.lives
	if err := r.Run.Close(); err != nil {
		r.problem("The window's files could not be written: %v.", err)
	}
	if err := r.judgeDeaths(); err != nil && n == k.first {
		return err
	}
	judged, err := r.check(killCtx)
	if err != nil {
		return err
	}
	k.unwritten = errors.Join(k.unwritten, r.unwritten)
	_, evidence, err := report.Load(run.Dir())
	if err != nil {
		return err
	}
	since := r.info.Clock.Sub(k.begun)
	before, after := checker.Idle(evidence)
	k.course.Add(evidence, since)
	k.past.take(n, r.back, evidence)
	again := make(map[place]bool)
	for _, look := range evidence.Looks {
		again[placeOf(look.Again)] = true
	}
	w := SoakWindow{
		Number: n, Took: time.Since(began), Report: judged, OK: judged.Stats.OK, Suicides: r.selfExits, Dir: run.Dir(),
		Memory: k.memory(killCtx), Before: before, After: after, since: since,
		Again: len(again),
	}
	w.Verdict = w.judged(info.Plan)
	k.unwritten = errors.Join(k.unwritten,
		k.keep(soakRecord{Window: &windowRecord{w, judged, info.Plan, since, ctx.Err() != nil}}))
	err = errors.Join(k.take(w, info.Plan), k.shortenLogs(), k.keepPast())
	k.publishSoFar()
	return err
}

// windowsFolder has the windows that are kept, in the soak's folder.
const windowsFolder = "windows"

// take adds a window to the report, and removes its folder when nothing is wrong with it.
func (k *soaking) take(w SoakWindow, plan []checker.Plan) error {
	k.recorded = w.Number
	w.Report.Reasons = append(slices.Clip(w.Report.Reasons), k.across(w)...)
	w.Verdict = w.judged(plan)
	stays := k.again && w.Dir != "" || w.Verdict != checker.Pass &&
		(w.Verdict != checker.Inconclusive || k.kept < mostKept)
	for _, reason := range w.Report.Reasons {
		if len(plan) == 0 || !thin(reason, w.Report) {
			k.tell(w, reason, stays && w.Verdict != checker.Pass)
		}
	}
	k.cover(w.Report, plan)
	k.total.add(w.Report, w.since)
	k.report.Ops += w.Report.Stats.Invoked
	k.report.OK += w.OK
	k.report.Suicides += w.Suicides
	k.report.Again += w.Again
	// After an inconclusive window it goes on: what one could not prove, others do.
	k.over = k.over || w.Verdict != checker.Pass && w.Verdict != checker.Inconclusive
	var err error
	if stays {
		k.kept++
	} else {
		err, w.Dir = k.remove(w.Dir), ""
	}
	k.list(w)
	return err
}

// takeCut takes a window that ended before its time, and after which the soak went on. What it contradicts counts.
// Nothing else does, and the soak lasts longer by as much: what was not judged is no part of a pass.
func (k *soaking) takeCut(w SoakWindow) error {
	k.recorded, w.Cut, w.Verdict = w.Number, true, checker.Inconclusive
	for _, reason := range w.Report.Reasons {
		if reason.Verdict == checker.Violation || reason.Verdict == checker.Unavailable {
			w.Verdict, k.over = checker.Worst(w.Verdict, reason.Verdict), true
			k.tell(w, reason, true)
		}
	}
	var err error
	if w.Verdict == checker.Inconclusive && !k.again {
		err, w.Dir = k.remove(w.Dir), ""
	}
	k.list(w)
	return err
}

// tell adds what a window contradicts. kept says that its folder shows it.
func (k *soaking) tell(w SoakWindow, reason checker.Reason, kept bool) {
	reason.Text = fmt.Sprintf("Window %d: %s", w.Number, reason.Text)
	if kept {
		reason.In = report.Within(k.report.Dir, w.Dir)
	}
	if reason.At > 0 {
		reason.At += w.since
	}
	k.add(reason)
}

// remove removes the folder of a window. Killed meanwhile, it leaves no half of one that would be judged.
func (k *soaking) remove(dir string) error {
	if dir == "" {
		return nil
	}
	gone := filepath.Join(k.report.Dir, ".removed")
	err := errors.Join(os.RemoveAll(gone), os.RemoveAll(filepath.Join(k.report.Dir, "latest")))
	if renamed := os.Rename(dir, gone); !errors.Is(renamed, fs.ErrNotExist) {
		err = errors.Join(err, renamed)
	}
	return errors.Join(err, os.RemoveAll(gone))
}

// list adds a window to the report's list.
func (k *soaking) list(w SoakWindow) {
	k.report.Windows = append(k.report.Windows, w)
	if len(k.report.Windows) > mostWindows {
		k.report.Windows = k.report.Windows[1:]
	}
	k.Told(w)
}

// judged is the verdict of a window. Without faults nothing is added up, and so nothing is left to others.
func (w SoakWindow) judged(plan []checker.Plan) checker.Verdict {
	verdict := checker.Pass
	for _, reason := range w.Report.Reasons {
		if len(plan) == 0 || !thin(reason, w.Report) {
			verdict = checker.Worst(verdict, reason.Verdict)
		}
	}
	return verdict
}

// across accuses the cluster of a long time without a success that began in one window and ended in another. No fault
// is in force when a window ends or begins.
func (k *soaking) across(w SoakWindow) (reasons []checker.Reason) {
	known := slices.ContainsFunc(w.Report.Reasons, func(r checker.Reason) bool { return r.Verdict == checker.Unavailable })
	if idle := k.idle + w.Before; w.Number > max(1, k.first) && !known && idle >= cmp.Or(k.mostIdle, checker.MaxGap) {
		reasons = append(reasons, checker.Reason{Verdict: checker.Unavailable, Checker: checker.NameAvailability,
			Text: fmt.Sprintf(
				"No operation succeeded for %.1f s around the beginning of the window, although no fault was in force.",
				idle.Seconds())})
	}
	if k.idle += w.Before; w.OK > 0 {
		k.idle = w.After
	}
	return reasons
}

// thin reports whether a window proved too little by itself, which others may make up for.
func thin(reason checker.Reason, in checker.Report) bool {
	return reason.Checker == checker.NameCoverage && (reason.More > 0 || slices.Contains(in.Coverage.Holes, reason.Text))
}

// cover adds up what was proven under faults.
func (k *soaking) cover(r checker.Report, plan []checker.Plan) {
	for _, p := range plan {
		entry(&k.plan, checker.Plan{Fault: p.Fault, KeepsQuorum: p.KeepsQuorum, Joint: p.Joint, Optional: p.Optional},
			func(o checker.Plan) bool { return o.Fault == p.Fault }).Count += p.Count
	}
	for _, row := range r.Coverage.Rows {
		k.covered(row.Fault, row.KeepsQuorum).Add(row)
	}
	for _, fault := range r.Faults {
		if fault.Indeterminate > 0 && (!k.Options.Adaptive || fault.Verdict != checker.Pass) {
			k.blame(checker.Inconclusive, checker.NameCoverage, fmt.Sprintf("%s was not proven installed in %d attempts.",
				fault.Fault, fault.Indeterminate))
		}
	}
}

// covered is what was proven under a kind of fault so far.
func (k *soaking) covered(fault string, keepsQuorum bool) *checker.CoverageRow {
	return entry(&k.report.Coverage, checker.CoverageRow{Fault: fault, KeepsQuorum: keepsQuorum},
		func(o checker.CoverageRow) bool { return o.Fault == fault })
}

// judge checks what only the whole soak can show: coverage, and leaders that ended themselves.
func (k *soaking) judge(interrupted bool) {
	for _, plan := range k.plan {
		for _, gap := range checker.Gaps(plan, *k.covered(plan.Fault, plan.KeepsQuorum),
			checker.Options{Model: k.Options.model()}) {
			k.blame(checker.Inconclusive, checker.NameCoverage, gap)
		}
	}
	if k.Options.MaxReign > 0 && k.report.Suicides == 0 {
		k.blame(checker.Inconclusive, NameRun, fmt.Sprintf("No leader ended itself, although each was to after %v.",
			k.Options.MaxReign))
	}
	if interrupted {
		k.blame(checker.Inconclusive, NameRun, fmt.Sprintf("Interrupted after %v.", k.report.Took.Round(time.Second)))
	}
}

// mostReasons is how many reasons of each verdict a report lists at most.
const mostReasons = 50

func (k *soaking) blame(verdict checker.Verdict, by, text string) {
	k.add(checker.Reason{Verdict: verdict, Checker: by, Text: text})
}

func (k *soaking) add(reason checker.Reason) {
	k.report.Verdict = checker.Worst(k.report.Verdict, reason.Verdict)
	told := 0
	for _, r := range k.report.Reasons {
		if r.Verdict == reason.Verdict {
			told++
		}
	}
	if told < mostReasons {
		k.report.Reasons = append(k.report.Reasons, reason)
	}
}

// memory reads the resident memory of this process and of the largest node. It is 0 if it cannot be read.
func (k *soaking) memory(ctx context.Context) (m SoakMemory) {
	m.Suite = resident(os.Getpid())
	processes, ok := k.base.cluster.(cluster.Killer)
	if !ok {
		return m
	}
	for _, node := range k.base.cluster.Nodes() {
		if state, err := processes.Process(ctx, node.ID); err == nil && state.PID > 0 {
			m.Node = max(m.Node, resident(state.PID))
		}
	}
	return m
}

// resident is the resident memory of a process, in bytes.
func resident(pid int) int64 {
	text, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(pid), "statm"))
	if err != nil {
		return 0
	}
	var size, pages int64
	if _, err := fmt.Sscan(string(text), &size, &pages); err != nil {
		return 0
	}
	return pages * int64(os.Getpagesize())
}

// mostLog is how long a node's log in a soak's folder may be, in bytes.
const mostLog = 16 << 20

// shortenLogs takes away the older half of logs that are too long. Nodes go on writing meanwhile, at the end.
func (k *soaking) shortenLogs() (err error) {
	logs, _ := filepath.Glob(filepath.Join(k.report.Dir, "nodes", "*", "*.log")) // the pattern is right
	for _, path := range logs {
		err = errors.Join(err, disk.Shorten(path, mostLog))
	}
	return err
}
