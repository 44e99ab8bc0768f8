package runner

import (
	"context"
	"time"

	"coup/checker"
	"coup/cluster"
	"coup/internal/report"
	"coup/systems"
)

// A Session is a cluster on which several runs take place, one after another.
type Session struct {
	base  *running           // owns the cluster, and the state that outlasts a run
	nodes systems.Connection // nil if the cluster did not start
	runs  int
}

// StartSession starts a cluster whose logs go to dir. info describes the session as a whole. If the cluster does not
// start, Started returns false and Close reports why.
func StartSession(ctx context.Context, s Setup, info report.Info, dir string) *Session {
	base := &running{Setup: s, info: info, dir: dir}
	return &Session{base: base, nodes: base.startNodes(ctx)}
}

// Started reports whether the cluster is usable.
func (s *Session) Started() bool { return s.nodes != nil }

// Cluster returns the session's cluster.
func (s *Session) Cluster() cluster.Cluster { return s.base.cluster }

// Info returns the description of the session, including what became known when the cluster started.
func (s *Session) Info() report.Info { return s.base.info }

// A SessionRun is the result of one run of a Session.
type SessionRun struct {
	Conclusion
	Info      report.Info
	SelfExits int // leaders that exited after Options.MaxReign
}

// Run executes and checks one run, and stores it below the subdirectory name of the session's directory. The contexts
// work as in the function Run. An error means that there is no verdict.
func (s *Session) Run(ctx, killCtx context.Context, setup Setup, name string, earlier Rereader) (SessionRun, error) {
	info, err := setup.Info(time.Now())
	if err != nil {
		return SessionRun{}, err
	}
	info.Name = name
	run, err := report.Create(s.base.dir, info)
	if err != nil {
		return SessionRun{}, err
	}
	s.runs++
	r := &running{Setup: setup, Run: run, info: info, cluster: s.base.cluster, exitsSeen: s.base.exitsSeen,
		lives: s.base.lives, earlier: earlier, crash: s.base.crash}
	r.loop(ctx, killCtx, s.nodes)
	r.reportCrashPoints(killCtx)
	s.base.crash.damaged, s.base.exitsSeen, s.base.lives = nil, r.exitsSeen, r.lives
	if err := r.Run.Close(); err != nil {
		r.problem("The window's files could not be written: %v.", err)
	}
	if err := r.checkExits(killCtx); err != nil && s.runs == 1 { // later, the nodes have already accepted their arguments
		return SessionRun{}, err
	}
	checked, err := r.check(killCtx)
	return SessionRun{Conclusion{Report: checked, Dir: run.Dir(), Unwritten: r.unwritten}, r.info, r.selfExits}, err
}

// KeepData copies the nodes' logs and data into the session's directory.
func (s *Session) KeepData(killCtx context.Context) { s.base.collect(killCtx, true) }

// Close removes the cluster, and returns the findings that belong to no run. It is idempotent.
func (s *Session) Close() (findings []checker.Reason) {
	s.base.close()
	if s.nodes != nil {
		s.nodes.Close()
		s.nodes = nil
	}
	for _, problem := range s.base.info.Problems {
		findings = append(findings, checker.Reason{Verdict: checker.Harness, Checker: checker.NameHarness, Text: problem})
	}
	return append(findings, s.base.info.Findings...)
}
