// Package runlog reads the action logs in a run directory, checks them with package tracecheck, and draws them as
// diagrams. Importing it registers it as judge.ActionLogs.
package runlog

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"coup/checker/record"
	"coup/internal/judge"
	"coup/internal/results/report"
	"coup/nemesis"
	"coup/raftlab/tracecheck"
	"coup/raftnode/actionlog"
	"coup/raftnode/raft"
)

func init() {
	judge.ActionLogs = func() judge.ActionLogCheck { return new(follower).Judge }
	report.DrawActions = draw
}

// A follower checks the action logs of one run, which may still be growing.
type follower struct {
	checker  *tracecheck.Checker
	logs     map[string]*nodeLog // by path
	setBacks int                 // the disk rollbacks that checker knows of
}

// A nodeLog is the state of the check of one log.
type nodeLog struct {
	cursor
	witness
	number uint64 // of the latest action
}

// prepare starts the check from the beginning if a disk was rolled back, which may excuse actions that it has seen.
func (f *follower) prepare(events []nemesis.Event) {
	var setBack []string
	for _, e := range events {
		if e.Phase == nemesis.Install && e.Damage != nil && e.Damage.File == "" {
			setBack = append(setBack, e.Targets...)
		}
	}
	if f.checker != nil && len(setBack) == f.setBacks {
		return
	}
	*f = follower{checker: tracecheck.New(), logs: map[string]*nodeLog{}, setBacks: len(setBack)}
	for _, node := range setBack {
		f.checker.SetBack(raft.NodeID(node))
	}
}

// Judge checks the action logs of real nodes, given the run's fault events. It returns nil if there are no logs.
//
// Every node in members must have a log. Action times are converted to the run's clock, whose zero point is clock; if
// clock is the zero time, they are left unchanged. The logs must also account for the node statuses in said.
func (f *follower) Judge(dir string, clock time.Time, events []nemesis.Event, members []string,
	said []record.Observation) (*record.Finding, error) {
	paths, err := fs.Glob(os.DirFS(dir), "nodes/*/actions.ndjson") // dir itself must not be treated as a pattern
	if err != nil || len(paths) == 0 {
		return nil, err
	}
	slices.Sort(paths)
	f.prepare(events)
	judge := f.checker
	var failures error
	finding := &record.Finding{}
	for _, path := range paths {
		node := filepath.Base(filepath.Dir(path))
		w := f.logs[path]
		if w == nil {
			member := slices.Contains(members, node) && len(members) > 1 && !clock.IsZero()
			w = &nodeLog{path: filepath.Join(dir, path), clock: clock,
				node: node, member: member}
			f.logs[path] = w
		}
		w.said = nil
		for _, o := range said {
			if o.Node == node && o.Error == "" && !clock.IsZero() {
				w.said = append(w.said, o)
			}
		}
		if err := w.checkRest(judge); err != nil {
			failures = errors.Join(failures, err)
		} else {
			finding.Unknown = append(finding.Unknown, w.missing()...)
		}
		if n := judge.Unjudged(raft.NodeID(node)); n > 0 {
			finding.Unknown = append(finding.Unknown,
				fmt.Sprintf("%s: %d actions were not checked, because earlier ones are missing.", path, n))
		}
	}
	finding.Summary, _, _ = judge.Finding()
	for _, b := range judge.Breaches() {
		finding.Add(record.Anomaly{Kind: record.AnomalyInvariant, Rule: b.Rule, Nodes: []string{string(b.Node)}, At: b.At},
			"%s", b.Text)
	}
	for _, node := range members {
		if !judge.Judged(raft.NodeID(node)) {
			finding.Unknown = append(finding.Unknown,
				fmt.Sprintf("%s was configured to write an action log, but it has no actions that could be checked.", node))
		}
	}
	return finding, failures
}

// checkRest passes the new actions to the checker. A gap in the action numbers of a process means that actions were
// dropped because the disk could not keep up.
func (l *nodeLog) checkRest(judge *tracecheck.Checker) error {
	return l.advance(func(a actionlog.Action) {
		if a.Number != l.number+1 && a.Number != 1 {
			judge.Missing(raft.NodeID(l.node))
		}
		l.number = a.Number
		l.addAction(a)
		judge.Take(a)
	})
}

func inSeconds(d time.Duration) string { return fmt.Sprintf("%.1f s", d.Seconds()) }

// logLag is the maximum delay before an action appears in the log.
const logLag = 3 * time.Second

// A witness detects an incomplete log by comparing it with the statuses that the node reported.
type witness struct {
	node    string
	member  bool // the node is expected to log continuously
	said    []record.Observation
	reached uint64        // highest commit or start index in the log so far
	last    time.Duration // time of the latest action
	lacks   string        // describes the first status that the log does not account for
}

func (w *witness) addAction(a actionlog.Action) {
	w.compare(a.Time)
	w.last = a.Time
	switch a.Kind {
	case actionlog.Commit, actionlog.Install, actionlog.Start:
		w.reached = max(w.reached, a.Index)
	}
}

// compare checks the statuses that are more than logLag older than now.
func (w *witness) compare(now time.Duration) {
	for len(w.said) > 0 && w.said[0].Time+logLag < now {
		if o := w.said[0]; o.Applied > w.reached && w.lacks == "" {
			w.lacks = fmt.Sprintf(
				"nodes/%s/actions.ndjson is incomplete: %s had applied %d entries at %s, but its log records %d.",
				w.node, w.node, o.Applied, inSeconds(o.Time), w.reached)
		}
		w.said = w.said[1:]
	}
}

// missing returns one sentence for each way in which the log is incomplete.
func (w *witness) missing() (all []string) {
	if n := len(w.said); n > 0 && w.member && w.said[n-1].Time > w.last+logLag {
		all = append(all, fmt.Sprintf("nodes/%s/actions.ndjson is truncated: it ends at %s, but %s responded at %s.",
			w.node, inSeconds(w.last), w.node, inSeconds(w.said[n-1].Time)))
	}
	if w.lacks != "" {
		all = append(all, w.lacks)
	}
	return all
}
