package runner

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster"
	"coup/cluster/nodelog"
	"coup/cluster/pinned"
	"coup/history"
	"coup/internal/judge"
	"coup/internal/judge/exits"
	"coup/internal/results/rundir"
	"coup/nemesis/catalogue"
	"coup/systems"
)

// A Session is a cluster on which several runs take place, one after another.
type Session struct {
	last  *running           // the latest run; nil before the first
	base  *running           // owns the cluster, and the state that outlasts a run
	nodes systems.Connection // nil if the cluster did not start
	runs  int
	past  exits.Past        // of the runs so far
	rest  []record.Incident // since the last run
	// servers are the nodes that must keep serving each operation type.
	servers map[history.F][]string
	// stoppedCleanly is true once a node has stopped cleanly on its signal.
	stoppedCleanly bool
	program        *pinned.Files // may be nil
}

// StartSession starts a cluster whose logs go to dir. info describes the session as a whole. If the cluster does not
// start, Started returns false and Close reports why.
func StartSession(ctx context.Context, s Setup, info rundir.Info, dir string) *Session {
	base := &running{Setup: s, info: info, dir: dir}
	return &Session{base: base, nodes: base.startCluster(ctx), program: pinned.FromContext(ctx)}
}

// Started reports whether the cluster is usable.
func (s *Session) Started() bool { return s.nodes != nil }

// Cluster returns the session's cluster.
func (s *Session) Cluster() cluster.Cluster { return s.base.cluster }

// Info returns the description of the session, including what became known when the cluster started.
func (s *Session) Info() rundir.Info { return s.base.info }

// A SessionRun is the result of one run of a Session.
type SessionRun struct {
	Conclusion
	Info      rundir.Info
	SelfExits int // leaders that exited after Options.MaxReign
}

// Run executes and checks one run, and stores it below the subdirectory name of the session's directory. The contexts
// work as in the function Run. proven lists the fault types that have worked before. An error means that there is no
// verdict.
func (s *Session) Run(ctx, killCtx context.Context, setup Setup, name string, earlier Rereader,
	proven []string, render Renderer) (SessionRun, error) {
	info, err := setup.Info(time.Now())
	if err != nil {
		return SessionRun{}, err
	}
	info.Name, info.Check.Processes.Past, info.Check.Servers = name, s.past, s.servers
	info.Check.Proven, info.Check.StoppedCleanly = proven, s.stoppedCleanly
	info.Program, info.Versions = s.base.info.Program, s.base.info.Versions // the file may have been rebuilt
	info.Server, info.Build = s.base.info.Server, s.base.info.Build
	info.Commit, info.Window = s.base.info.Commit, setup.PartOf
	run, err := rundir.Create(s.base.dir, info)
	if err != nil {
		return SessionRun{}, err
	}
	s.runs++
	r := &running{Setup: setup, Run: run, info: info, cluster: s.base.cluster, exits: s.base.exits,
		logs: s.base.logs, earlier: earlier, crash: s.base.crash}
	if s.last != nil {
		r.previous = s.last.loop
	}
	s.last, r.info.Check.Continued = r, s.runs > 1
	s.servers = r.runWindow(ctx, killCtx, s.nodes).servers()
	s.stoppedCleanly = s.stoppedCleanly || slices.ContainsFunc(r.loop.exits.faultEvents, catalogue.StoppedCleanly)
	r.reportCrashPoints(killCtx)
	r.collect(killCtx, false)
	r.finishLogs()
	r.info.CopiedProgram = max(0, s.program.FirstUse().Sub(r.clock))
	s.base.crash.damaged, s.past = nil, info.Check.Processes.After(r.loop.evidence(), names(r.cluster))
	if err := r.Run.Close(); err != nil {
		r.problem("The window's files could not be written: %v.", err)
	}
	if err := r.followUpExits(killCtx); err != nil && s.runs == 1 { // later, the nodes have accepted their arguments
		return SessionRun{}, err
	}
	checked := r.verdict(killCtx, render)
	return SessionRun{Conclusion{Report: checked, Dir: run.Dir(), Unwritten: r.unwritten}, r.info, r.selfExits}, nil
}

// runWindow runs a loop on nodes that are already running, and returns it.
func (r *running) runWindow(ctx, killCtx context.Context, nodes systems.Connection) *loop {
	defer r.stopAll() // in case of a panic
	l := r.newRealtimeLoop(ctx, killCtx, nodes)
	l.run()
	r.closeLoop(l)
	return l
}

// ShortenLogs drops the older half of each log that exceeds most bytes, after it has been searched. The nodes keep
// appending in the meantime.
func (s *Session) ShortenLogs(most int64) error {
	watch := s.base.logs
	err := watch.logs.Search(record.Span{}, nil) // the next run takes the matches
	run := os.DirFS(s.base.dir)
	for _, path := range slices.Concat(nodelog.All(run), nodelog.Streams(run)) {
		err = errors.Join(err, nodelog.Shorten(filepath.Join(s.base.dir, path), most))
	}
	if watch.remote == nil { // otherwise the next collection restores the whole log
		err = errors.Join(err, watch.logs.Search(record.Span{}, nil))
	}
	return errors.Join(err, watch.logs.Save())
}

// Finish returns what the nodes have done since the last run.
func (s *Session) Finish(killCtx context.Context) judge.Remainder {
	if s.last != nil {
		s.last.awaitLastExits(killCtx)
	}
	s.base.collect(killCtx, false)
	logged, err := s.base.logs.logs.Rest(0)
	if err != nil {
		s.base.problem("The nodes' logs could not be searched: %v.", err)
	}
	s.rest = append(s.rest, logged...)
	return s.remainder()
}

// remainder returns the log lines, exits and errors that no run has recorded.
func (s *Session) remainder() judge.Remainder {
	rules := s.base.exitRules()
	rules.Past = s.past
	for _, d := range s.base.exits.next(nil) {
		if s.runs > 0 && (s.base.dismantled.IsZero() || d.At.Before(s.base.dismantled)) {
			s.rest = append(s.rest, rules.Incident(d, func(at time.Time) time.Duration { return at.Sub(d.At) }))
		}
	}
	var findings []record.Reason
	for _, problem := range s.base.info.Problems {
		findings = append(findings, record.Reason{Verdict: record.Harness, Checker: checker.NameHarness, Text: problem})
	}
	return judge.Remainder{Findings: append(findings, s.base.info.Findings...), Incidents: s.rest, Rules: rules}
}

// KeepData copies the nodes' logs and data into the session's directory.
func (s *Session) KeepData(killCtx context.Context) { s.base.collect(killCtx, true) }

// Close removes the cluster, and returns everything that belongs to no run, including the result of Finish. It is
// idempotent.
func (s *Session) Close() judge.Remainder {
	s.base.close()
	if s.nodes != nil {
		s.nodes.Close()
		s.nodes = nil
	}
	return s.remainder()
}
