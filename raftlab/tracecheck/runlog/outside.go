package runlog

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"time"

	"coup/checker/record"
	"coup/history"
	"coup/internal/faultspec"
	"coup/nemesis"
	"coup/raftnode/actionlog"
	"coup/raftnode/raft"
)

// fromOutside converts the harness's external observations of a run to actions.
func fromOutside(evidence record.Evidence) iter.Seq[actionlog.Action] {
	return actionlog.Merge(leaderActions(evidence.Observations), clientActions(evidence.Ops),
		faultActions(evidence.Faults))
}

// A timeline collects actions in any order.
type timeline []actionlog.Action

func (t *timeline) add(at time.Duration, a actionlog.Action) {
	if at != record.Never {
		a.Time = at
		*t = append(*t, a)
	}
}

func (t timeline) sorted() iter.Seq[actionlog.Action] {
	slices.SortStableFunc(t, func(a, b actionlog.Action) int { return cmp.Compare(a.Time, b.Time) })
	return slices.Values(t)
}

func leaderActions(observations []record.Observation) iter.Seq[actionlog.Action] {
	var all timeline
	for _, s := range record.LeaderSpans(observations) {
		node := raft.NodeID(s.Node)
		switch {
		case s.Silent:
			all.add(s.From, actionlog.Action{Kind: actionlog.Note, Node: node, Text: "does not respond"})
		case s.Leads > 0:
			all.add(s.From, actionlog.Action{Kind: actionlog.Role, Node: node, Role: "leader", Leader: node, Term: s.Leads,
				Text: "as reported by the node"})
		}
	}
	return all.sorted()
}

// clientActions returns the requests and their responses. It sorts references to them, which are far smaller.
func clientActions(ops []history.Op) iter.Seq[actionlog.Action] {
	type event struct {
		at     time.Duration
		op     *history.Op
		action func(*history.Op) actionlog.Action
	}
	events := make([]event, 0, 2*len(ops))
	for i := range ops {
		op := &ops[i]
		if op.Node == "" {
			continue
		}
		events = append(events, event{op.Invoke, op, requestOf})
		if op.Return != history.Never {
			events = append(events, event{op.Return, op, answerOf})
		}
	}
	slices.SortStableFunc(events, func(a, b event) int { return cmp.Compare(a.at, b.at) })
	return func(yield func(actionlog.Action) bool) {
		for _, e := range events {
			a := e.action(e.op)
			a.Time = e.at
			a.Node = raft.NodeID(e.op.Node)
			a.Client = fmt.Sprint("p", e.op.Process)
			if !yield(a) {
				return
			}
		}
	}
}

func requestOf(op *history.Op) actionlog.Action {
	text := fmt.Sprint(op.F, " ", op.Key)
	if op.In != nil {
		text += fmt.Sprint(" ", op.In)
	}
	return actionlog.Action{Kind: actionlog.Request, Text: text}
}

func answerOf(op *history.Op) actionlog.Action {
	text := string(op.Outcome)
	switch {
	case op.F != history.Read || op.Outcome != history.OK:
	case op.Out == nil:
		text = "found nothing"
	default:
		text = fmt.Sprint("found ", op.Out)
	}
	return actionlog.Action{Kind: actionlog.Answer, Text: op.Key + " " + text}
}

func faultActions(faults []record.Fault) iter.Seq[actionlog.Action] {
	var all timeline
	for _, f := range faults {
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
			all.add(f.From, begins)
			all.add(f.To, ends)
		}
		for _, link := range f.Cut {
			from, to := raft.NodeID(link.From), raft.NodeID(link.To)
			all.add(f.From, actionlog.Action{Kind: actionlog.Cut, Node: from, Peer: to})
			all.add(f.To, actionlog.Action{Kind: actionlog.Heal, Node: from, Peer: to})
		}
	}
	return all.sorted()
}
