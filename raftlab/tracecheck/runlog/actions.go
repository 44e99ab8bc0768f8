package runlog

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"coup/checker/record"
	"coup/history"
	"coup/internal/faultspec"
	"coup/internal/judge"
	"coup/internal/results/rundir"
	"coup/nemesis"
	"coup/raftnode/actionlog"
	"coup/raftnode/raft"
)

// Actions returns the actions of the run in dir, with times on the run's clock. If the nodes kept no action logs, it
// returns what the harness observed instead (leaders, client operations and active faults) and sets outside to true.
func Actions(dir string) (actions []actionlog.Action, outside bool, err error) {
	info, _, err := rundir.LoadFaults(dir)
	if err != nil {
		return nil, false, err
	}
	if actions, err = ownActions(dir, info.Clock); err != nil || actions != nil {
		return actions, false, err
	}
	_, evidence, err := judge.Load(dir)
	return fromOutside(evidence), true, err
}

// ownActions returns the actions that the nodes logged, or nil if they kept no logs.
func ownActions(dir string, clock time.Time) ([]actionlog.Action, error) {
	// A simulated run has a single log.
	if log, _, err := rundir.ReadLines[actionlog.Action](filepath.Join(dir, "actions.ndjson")); err == nil {
		return append([]actionlog.Action{}, log...), nil
	}
	paths, err := fs.Glob(os.DirFS(dir), "nodes/*/actions.ndjson")
	if err != nil {
		return nil, err
	}
	var logs [][]actionlog.Action
	for _, path := range paths {
		log, _, err := rundir.ReadLines[actionlog.Action](filepath.Join(dir, path))
		if err != nil {
			return nil, err
		}
		logs = append(logs, log)
	}
	if len(logs) == 0 {
		return nil, nil
	}
	actions := append([]actionlog.Action{}, actionlog.Merge(logs...)...)
	if len(actions) > 0 && !clock.IsZero() {
		ahead := time.Unix(0, actions[0].Began).Sub(clock)
		for i := range actions {
			actions[i].Time += ahead
		}
	}
	return actions, nil
}

// fromOutside converts the harness's external observations of a run to actions.
func fromOutside(evidence record.Evidence) (all []actionlog.Action) {
	add := func(at time.Duration, a actionlog.Action) {
		if at != record.Never && at != history.Never {
			a.Time = at
			all = append(all, a)
		}
	}
	for _, s := range record.LeaderSpans(evidence.Observations) {
		node := raft.NodeID(s.Node)
		switch {
		case s.Silent:
			add(s.From, actionlog.Action{Kind: actionlog.Note, Node: node, Text: "does not respond"})
		case s.Leads > 0:
			add(s.From, actionlog.Action{Kind: actionlog.Role, Node: node, Role: "leader", Leader: node, Term: s.Leads,
				Text: "as reported by the node"})
		}
	}
	for _, op := range evidence.Ops {
		if op.Node == "" {
			continue
		}
		client := fmt.Sprint("p", op.Process)
		asked, answer := fmt.Sprint(op.F, " ", op.Key), string(op.Outcome)
		if op.In != nil {
			asked += fmt.Sprint(" ", op.In)
		}
		if op.F == history.Read && op.Outcome == history.OK {
			answer = fmt.Sprint("found ", op.Out)
			if op.Out == nil {
				answer = "found nothing"
			}
		}
		add(op.Invoke, actionlog.Action{Kind: actionlog.Request, Node: raft.NodeID(op.Node), Client: client, Text: asked})
		add(op.Return, actionlog.Action{Kind: actionlog.Answer, Node: raft.NodeID(op.Node), Client: client,
			Text: op.Key + " " + answer})
	}
	for _, f := range evidence.Faults {
		if f.Attempt == record.Skipped {
			continue
		}
		for _, target := range f.Targets {
			begins, ends := actionlog.Action{Kind: actionlog.Note, Text: f.Name + " begins"},
				actionlog.Action{Kind: actionlog.Note, Text: f.Name + " is healed"}
			switch {
			case f.Class == nemesis.ClassProcess && f.Effect.Process == faultspec.ProcessPaused:
				begins, ends = actionlog.Action{Kind: actionlog.Pause}, actionlog.Action{Kind: actionlog.Resume}
			case f.Class == nemesis.ClassProcess && f.Effect.Files == faultspec.FilesUnsynced:
				begins = actionlog.Action{Kind: actionlog.Crash, Text: f.Name}
			}
			begins.Node, ends.Node = raft.NodeID(target), raft.NodeID(target)
			add(f.From, begins)
			add(f.To, ends)
		}
		for _, link := range f.Cut {
			from, to := raft.NodeID(link.From), raft.NodeID(link.To)
			add(f.From, actionlog.Action{Kind: actionlog.Cut, Node: from, Peer: to})
			add(f.To, actionlog.Action{Kind: actionlog.Heal, Node: from, Peer: to})
		}
	}
	slices.SortStableFunc(all, func(a, b actionlog.Action) int { return int(min(max(a.Time-b.Time, -1), 1)) })
	for i := range all {
		all[i].Number = uint64(i + 1)
	}
	return all
}
