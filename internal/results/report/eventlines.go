package report

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/checker/record"
	"coup/history"
	"coup/internal/format"
	"coup/internal/judge/actions"
	"coup/internal/judge/failure"
	"coup/internal/results/rundir"
)

// EventLines returns log lines for the actions and exits between two times, and for the operations if that is set.
func EventLines(evidence record.Evidence, from, to time.Duration, operations bool) (lines []rundir.Line) {
	add := func(at time.Duration, who, text string) {
		if at >= from && at <= to && at != record.Never && at != history.Never {
			lines = append(lines, rundir.Line{At: at, Node: who, Text: failure.SpellOutPoints(text)})
		}
	}
	for _, a := range actions.Of(evidence) {
		if a.Request {
			add(a.Begun, "fault", a.Title()+" is requested")
			add(a.Cleared, "fault", a.String())
			continue
		}
		add(a.Begun, "fault", a.Title()+" begins")
		if a.Proven {
			add(a.From, "fault", a.String()+" is active")
		} else {
			add(a.From, "fault", a.String())
		}
		if a.EndUnknown {
			add(a.Cleared, "fault", a.Title()+" was healed by now")
			continue
		}
		add(a.To, "fault", a.Title()+" is being healed")
		add(a.Cleared, "fault", a.Title()+" is healed")
	}
	for _, i := range evidence.Incidents {
		if i.Exit != nil && i.Exit.Planned {
			add(i.At, "planned", i.Node+" exited at its leadership limit")
		} else if i.Exit != nil {
			add(i.At, "exit", fmt.Sprintf("%s exited (%s)", i.Node, i.Exit.Status))
		}
	}
	if !operations {
		return lines // a whole run has too many operations to read
	}
	for _, op := range evidence.Ops {
		ended := "no response"
		if op.Outcome != history.Info {
			ended = fmt.Sprintf("%s after %s", op.Outcome, format.Latency(op.Return-op.Invoke))
		}
		if value := operationValue(op); value != "null" {
			ended = value + ": " + ended
		}
		add(op.Invoke, "op", fmt.Sprintf("process %d at %s: %s %s %s", op.Process, cmp.Or(op.Node, "?"), op.F, op.Key, ended))
	}
	return lines
}

// operationValue formats an operation's argument or, if it has none, its result.
func operationValue(op history.Op) string {
	value := op.In
	if value == nil {
		value = op.Out
	}
	text, err := json.Marshal(value)
	if err != nil {
		return "?"
	}
	return format.Shorten(string(text), 60)
}

// actionTable lists the actions of a run, and the faults that were skipped. It returns nil if there are none.
func actionTable(evidence record.Evidence) [][]string {
	all := actions.Of(evidence)
	for _, f := range evidence.Faults {
		if f.Attempt == record.Skipped {
			all = append(all, actions.Action{Name: f.Name, Begun: f.Begun, Detail: "skipped: " + f.Reason})
		}
	}
	if len(all) == 0 {
		return nil
	}
	slices.SortStableFunc(all, func(a, b actions.Action) int { return cmp.Compare(a.Begun, b.Begun) })
	rows := [][]string{{"at", "action", "nodes", "effect", "ended", "part of"}}
	for _, a := range all {
		rows = append(rows, []string{precise(a.Begun), a.Name, strings.Join(a.Nodes, " "), failure.SpellOutPoints(a.Detail),
			ending(a), a.Within})
	}
	return rows
}

// ending says when an action ended.
func ending(a actions.Action) string {
	switch {
	case a.Cleared == 0:
		return ""
	case a.Cleared == record.Never:
		return "not healed"
	case a.Request:
		return "returned at " + precise(a.Cleared)
	case a.EndUnknown:
		return "healed by " + precise(a.Cleared)
	}
	return "healed at " + precise(a.Cleared)
}
