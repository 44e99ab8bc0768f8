package register

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
)

// Limits on a visualization. Porcupine's page grows quadratically with the number of operations, and its search time
// grows exponentially with the number of unknown outcomes.
const (
	mostDrawn     = 400
	mostOpenDrawn = 12
	drawTimeout   = 20 * time.Second
)

// visualize writes Porcupine's visualization of a minimized, non-linearizable history, with faults and leaders on the
// time axis, and returns the file name. It returns "" if no page was requested or it could not be produced, which does
// not affect the verdict.
func visualize(ctx context.Context, key string, ops []history.Op, evidence record.Evidence, options Options) string {
	ops, options = drawable(relevant(ops)), options.withDefaults()
	meter := newMeter(ctx, options.budget().memory, len(ops))
	return Draw(meter.model(registerSpecification()), func() bool { return !meter.stopped.Load() }, key, ops, evidence,
		options)
}

// drawable drops operations of unknown outcome until at most mostOpenDrawn remain, starting with those whose effect was
// never observed. A history that is not linearizable with them is not linearizable without them either.
func drawable(ops []history.Op) []history.Op {
	seen := make(map[history.Value]bool)
	for _, op := range ops {
		seen[before(op)] = true
	}
	open := slices.DeleteFunc(slices.Clone(ops), func(op history.Op) bool { return op.Outcome != history.Info })
	rank := func(op history.Op) int {
		if written, _ := hist.ValueAfter(op); seen[written] {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(open, func(a, b history.Op) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(b.Invoke, a.Invoke))
	})
	drop := make(map[int64]bool)
	for _, op := range open[min(len(open), mostOpenDrawn):] {
		drop[op.Index] = true
	}
	return slices.DeleteFunc(slices.Clone(ops), func(op history.Op) bool { return drop[op.Index] })
}

// annotations returns marks for the periods in which faults were active and in which each node was the leader.
func annotations(evidence record.Evidence, span record.Span) (marks []porcupine.Annotation) {
	mark := func(when record.Span, a porcupine.Annotation) {
		if when.From <= span.To && when.To >= span.From {
			a.Start, a.End = int64(max(when.From, span.From)), int64(min(when.To, span.To))
			marks = append(marks, a)
		}
	}
	faults := record.ByAction(evidence.Faults)
	for _, f := range faults {
		f.Name = cmp.Or(f.Action, f.Name)
		if f.Attempt == record.Skipped {
			continue
		}
		row := "faults"
		if record.Overlapping(faults) && f.Class != "" { // each class gets its own row
			row += ": " + f.Class
		}
		mark(record.Span{From: f.Begun, To: f.Cleared}, porcupine.Annotation{Tag: row, Description: f.Name,
			BackgroundColor: "#ffd6d6",
			Details:         fmt.Sprintf("%s of %v, proven active at %s", f.Name, f.Targets, hist.Time(f.From))})
	}
	for _, l := range record.LeaderSpans(evidence.Observations) {
		if l.Leads > 0 {
			mark(l.Span, porcupine.Annotation{Tag: l.Node, Description: fmt.Sprintf("leads term %d", l.Leads),
				BackgroundColor: "#d6e6ff"})
		}
	}
	return marks
}

// label returns an operation's label in the visualization.
func label(op history.Op) string {
	old, wanted := hist.Arguments(&op)
	text := "cas to " + hist.Value(wanted)
	switch {
	case op.F == history.Read:
		return "read " + hist.Value(op.Out)
	case op.F == history.Write:
		text = "write " + hist.Value(wanted)
	case op.F == history.Delete:
		text = "delete"
	case old != nil:
		text = fmt.Sprintf("cas %s to %s", hist.Value(old), hist.Value(wanted))
	}
	return text + map[history.Type]string{history.Info: "?", history.Fail: " refused"}[op.Outcome]
}

// details returns an operation's tooltip in the visualization.
func details(op history.Op) string {
	text := hist.Describe(op)
	if op.Revision > 0 {
		text += fmt.Sprintf(", revision %d", op.Revision)
	}
	if op.Term > 0 {
		text += fmt.Sprintf(", term %d", op.Term)
	}
	if op.Error != "" {
		text += ": " + op.Error
	}
	return text
}
