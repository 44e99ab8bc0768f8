package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster"
	"coup/internal/judge"
	"coup/internal/results/rundir"
	"coup/internal/run/imageplan"
	"coup/internal/run/schedule"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/reconfig"
	"coup/systems"
	"coup/workload/sqlspec"
)

// run is one run, from the start of the nodes to the verdict. It is the same for real and simulated nodes. The plan is
// already in the Setup, and [loop.run] has the phases in which the nodes serve.
//
// A phase that fails records why, so every path ends in check.
func (r *running) run(ctx, killCtx context.Context, render Renderer) (Conclusion, error) {
	l := r.startNodes(ctx, killCtx)
	if l == nil {
		return r.check(killCtx, render)
	}
	l.run()
	r.closeLoop(l)
	r.crashImages(ctx)
	return r.check(killCtx, render)
}

// A Setup holds everything that a run needs.
type Setup struct {
	Options Options // must have passed Validate
	Faults  []nemesis.Fault
	Skipped []catalogue.LeftOut // faults that were selected but will not be injected; the verdict lists them
	System  systems.System      // the system under test; not used with Simulate
	Start   func(context.Context, cluster.Options) (cluster.Cluster, error)
	// Simulate, if set, is used instead of Start to create the World of a simulated run. dir is the run's directory.
	Simulate func(dir string) (Simulation, error)
	Observer Observer               // may be nil
	Command  []string               // the command line as typed
	Version  string                 // coup's version
	Keep     map[string][]byte      // files to store in the run's directory, by name
	Known    []checker.KnownFailure // besides those that System lists
	// EarlierPasses is stored with the run, whose reports name the commits that may have caused a failure.
	EarlierPasses []rundir.Pass
	// VerdictOnly omits all reports but verdict.json.
	VerdictOnly bool
	// Proven, if set, gets a violation as soon as its reports are written, before coup saves the data of the cluster and
	// removes it. The conclusion of the run can still differ, if the nodes fail meanwhile.
	Proven func(Conclusion)
	// OnTrialStep, if set, makes the run begin with a thorough trial of the membership requests, and gets its steps.
	OnTrialStep func(reconfig.TrialStep)
	// ReportOnlyFailures omits the reports of a run that passes or tests too little, for a caller that deletes such runs.
	ReportOnlyFailures bool
	// Team divides the opening among several clusters. An additional one leaves crash images to the first.
	Team schedule.Team
	// Aside keeps the run from becoming the latest one.
	Aside bool
	// Images adapts the crash images to the search that the run is a part of.
	Images imageplan.Policy
	// PartOf is nil unless the run is a window of a soak.
	PartOf *rundir.Window
	// FlagWarnings are about the command line, and become part of the scope.
	FlagWarnings []string
}

// Conclusion is the result of a run.
type Conclusion struct {
	Report    checker.Report
	Dir       string // the run's directory
	Unwritten error  // why the report on disk is incomplete; nil if it is complete
}

const (
	collectBound = 60 * time.Second // for copying the nodes' logs and data
	closeBound   = 60 * time.Second // for removing a cluster
)

// NameRun is the checker that reports interrupts and missing progress.
const NameRun = checker.NameRun

// A Renderer writes the reports of a judged run. It is an argument so that the runner does not import the code that
// renders pages. With nil, a run gets only verdict.json.
type Renderer func(judge.Result) error

// Run executes a complete run. Canceling ctx stops the workload, after which the faults are healed and the records are
// checked. Canceling killCtx as well skips everything but the removal of the cluster, which always happens. An error
// means that there is no verdict.
//
// If crash images have left a search time for live crashes, a second run follows, and the conclusion is that run's.
func Run(ctx, killCtx context.Context, s Setup, render Renderer) (Conclusion, error) {
	first, h, err := runCluster(ctx, killCtx, s, render)
	if err != nil || !h.Follows(first.Report.Verdict) {
		return first, err
	}
	if !s.ReportOnlyFailures || os.RemoveAll(first.Dir) != nil { // such a caller would never learn of the directory
		h.From = first.Dir
	}
	if s.Observer != nil {
		s.Observer.Note(0, h.Why+": the search continues live on a new cluster")
	}
	s.Images.Continues, s.Options.Duration = h, s.Options.WarmUp+max(h.Duration, minDuration)
	second, _, err := runCluster(ctx, killCtx, s, render)
	second.Unwritten = cmp.Or(second.Unwritten, first.Unwritten)
	return second, err
}

// runCluster executes a run on one cluster. The handover is nil unless it has left time for live crashes.
func runCluster(ctx, killCtx context.Context, s Setup, render Renderer) (Conclusion, *imageplan.Handover, error) {
	if s.Observer == nil {
		s.Observer = Silent{}
	}
	s.IsolateKeys(time.Now())
	images := s.planImages()
	crash := s.splitFirstStart()
	info, err := s.Info(time.Now())
	if err != nil {
		return Conclusion{}, nil, err
	}
	s.Images.Continues.Describe(&info.Scope)
	s.Options.Regression.describe(&info)
	info.Inherited = s.Images.Continues.Inherited()
	create := rundir.Create
	if s.Aside {
		create = rundir.CreateAside
	}
	run, err := create(filepath.Join(s.Options.Results, "runs"), info)
	if err != nil {
		return Conclusion{}, nil, err
	}
	r := &running{Setup: s, Run: run, info: info, dir: run.Dir(), crash: crash, images: images}
	defer r.close()
	defer r.disconnect() // in case of a panic
	if r.Observer != (Silent{}) {
		r.Observer = PublishProgress(r.Observer, run.Dir())
	}
	if to, ok := s.Observer.(FailureObserver); ok && s.Simulate == nil {
		r.announcer = &announcer{Observer: r.Observer, to: to, dir: run.Dir()}
		r.Observer = r.announcer
	}
	for name, content := range s.Keep {
		if err := os.WriteFile(filepath.Join(run.Dir(), name), content, 0o644); err != nil {
			r.problem("%s could not be saved: %v.", name, err)
		}
	}
	conclusion, err := r.run(ctx, killCtx, render)
	return conclusion, r.images.handover, err
}

// ResourceName returns the name for the resources that a run creates on the machine. It includes the process ID, so
// that runs that start in the same second get different names.
func ResourceName(name string, at time.Time) string {
	return fmt.Sprintf("%s-%s-%d", name, at.UTC().Format("20060102t150405"), os.Getpid())
}

// running is the state of a run until its verdict.
type running struct {
	Setup
	*rundir.Run // supplies most of recorder; nil for the running that holds the cluster of a Session
	info        rundir.Info
	connection  *renewable         // nil until the nodes have started
	dir         string             // directory for the nodes' logs
	cluster     cluster.Cluster    // nil until it is started
	world       Simulation         // nil with real nodes
	loop        *loop              // nil until it has begun, and in a Simulation
	stops       []func()           // end what runs beside the loop, in reverse order
	nodes       systems.Connection // nil unless the run must close it
	exits       *exitFeed          // like logs, nil until real nodes are started
	logs        *logWatch
	dismantled  time.Time // when coup began to stop the nodes for good
	disks       diskUse
	earlier     Rereader // nil unless the run is part of a Session
	previous    *loop    // of the previous run of that Session, until this one begins
	crash       crashPoints
	images      crashImages
	clock       time.Time // the zero of the run's times, with a monotonic reading

	announcer *announcer // nil unless the observer is a FailureObserver
	unwritten error      // see Conclusion

	logsRedacted     bool
	brokenMembership bool // see tryMembership

	selfExits int // leaders that exited after Options.MaxReign
}

// Timeline implements recorder.
func (r *running) Timeline(t record.Timeline) error {
	r.watchDiskUse(t)
	r.info.Timeline = t
	return errors.Join(r.Flush(), r.Update(r.info))
}

// find adds a finding of the runner itself, as opposed to a checker.
func (r *running) find(verdict record.Verdict, format string, args ...any) {
	r.info.Findings = append(r.info.Findings, record.Reason{
		Verdict: verdict, Checker: NameRun, Text: fmt.Sprintf(format, args...),
	})
}

func (r *running) problem(format string, args ...any) {
	r.info.Problems = append(r.info.Problems, fmt.Sprintf(format, args...))
}

// failed records a harness error. If watched saw the machine stall in the meantime, the failure is only inconclusive.
func (r *running) failed(watched *stallDetector, format string, args ...any) {
	if excuse := record.BlameStall(watched.Stalled(), time.Since(watched.begun)); excuse != "" {
		r.info.Findings = append(r.info.Findings, stalledFailure(fmt.Sprintf(format, args...)+" But "+excuse))
		return
	}
	r.problem(format, args...)
}

// note copies the loop's findings into the run's record.
func (r *running) note(l *loop) {
	r.info.Problems = append(r.info.Problems, l.problems...)
	r.info.Findings = append(r.info.Findings, l.found()...)
	r.info.Scope.MaxValueSize = l.sizes.largest
	r.info.Scope.SnapshotInstalled = l.monitor.snapshots.Installed
	if system, ok := r.System.(interface{ ScopeNotes() []string }); ok {
		notes := system.ScopeNotes()
		if r.info.Scope.Note(notes...); slices.Contains(notes, sqlspec.NoIndex) {
			record.Warn(&r.info.Scope, sqlspec.NoIndex)
		}
	}
	if system, ok := r.System.(interface{ SetupProblem() error }); ok && len(l.problems) == 0 {
		if err := system.SetupProblem(); err != nil { // it may have arisen while no client worked
			r.problem("%v.", err)
		}
	}
	if r.earlier == nil { // in a Session, the next run continues the work of the schedule
		record.AddNotes(&r.info.Scope, record.NoteSchedule, l.summary().Notes...)
	}
	r.findRecoveredData()
	r.disks.report(&r.info, r.Options.Nodes, len(l.traits.Services) > 0)
	r.selfExits = l.exits.selfExits
}
