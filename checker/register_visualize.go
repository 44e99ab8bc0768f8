package checker

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"

	"coup/history"
)

// What a drawing may hold: Porcupine's page grows with the square of the operations, and takes
// exponentially long in those of unknown outcome.
const (
	mostDrawn     = 400
	mostOpenDrawn = 12
	drawTimeout   = 20 * time.Second
)

// draw writes Porcupine's page of a broken, shrunk history, with faults and leaderships on the time
// axis, and returns its file name. It is empty when no page was wanted or could be made: a drawing
// decides nothing.
func draw(ctx context.Context, key string, ops []history.Op, evidence Evidence, options Options) string {
	ops = drawable(relevant(ops))
	if options.Pages == "" || len(ops) == 0 || len(ops) > mostDrawn {
		return ""
	}
	first := slices.MinFunc(ops, func(a, b history.Op) int { return cmp.Compare(a.Invoke, b.Invoke) })
	span := Span{first.Invoke, lastHeard(ops) + time.Millisecond}
	meter := newMeter(ctx, options.budget().memory, len(ops))
	model := inTurn(meter.model(specifications[Register]), ops)
	operations := operations(ops, span.To)
	for i, op := range ops {
		operations[i].Metadata = details(op)
	}
	result, info := porcupine.CheckOperationsVerbose(model, operations, min(drawTimeout, options.KeyTimeout))
	if meter.stopped.Load() || result != porcupine.Illegal {
		return ""
	}
	info.AddAnnotations(annotations(evidence, span))
	name := url.PathEscape(key) + ".html"
	if err := os.MkdirAll(options.Pages, 0o755); err != nil {
		return ""
	}
	if err := porcupine.VisualizePath(inTurn(newMeter(context.Background(), options.MaxMemory,
		len(ops)).model(specifications[Register]), ops), info, filepath.Join(options.Pages, name)); err != nil {
		return ""
	}
	return name
}

// drawable leaves out operations of unknown outcome until few are left, those first that nobody saw
// the effect of. What is broken with them is broken without.
func drawable(ops []history.Op) []history.Op {
	seen := make(map[history.Value]bool)
	for _, op := range ops {
		seen[before(op)] = true
	}
	open := slices.DeleteFunc(slices.Clone(ops), func(op history.Op) bool { return op.Outcome != history.Info })
	rank := func(op history.Op) int {
		if written, _ := after(op); seen[written] {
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

// annotations mark when faults were in force, and from when to when each node led a term.
func annotations(evidence Evidence, span Span) (marks []porcupine.Annotation) {
	mark := func(when Span, a porcupine.Annotation) {
		if when.From <= span.To && when.To >= span.From {
			a.Start, a.End = int64(max(when.From, span.From)), int64(min(when.To, span.To))
			marks = append(marks, a)
		}
	}
	for _, f := range evidence.Faults {
		if f.Attempt == Skipped {
			continue
		}
		row := "faults"
		if overlapping(evidence.Faults) && f.Class != "" { // then those of each class have one of their own
			row += ": " + f.Class
		}
		mark(Span{f.Begun, f.Cleared}, porcupine.Annotation{Tag: row, Description: f.Name, BackgroundColor: "#ffd6d6",
			Details: fmt.Sprintf("%s of %v, proven in force at %s", f.Name, f.Targets, clock(f.From))})
	}
	for _, l := range LeaderSpans(evidence.Observations) {
		if l.Leads > 0 {
			mark(l.Span, porcupine.Annotation{Tag: l.Node, Description: fmt.Sprintf("leads term %d", l.Leads),
				BackgroundColor: "#d6e6ff"})
		}
	}
	return marks
}

// label is an operation as the page shows it.
func label(op history.Op) string {
	old, wanted := changes(&op)
	text := "cas to " + shown(wanted)
	switch {
	case op.F == history.Read:
		return "read " + shown(op.Out)
	case op.F == history.Write:
		text = "write " + shown(wanted)
	case op.F == history.Delete:
		text = "delete"
	case old != nil:
		text = fmt.Sprintf("cas %s to %s", shown(old), shown(wanted))
	}
	return text + map[history.Type]string{history.Info: "?", history.Fail: " refused"}[op.Outcome]
}

// details is what the page tells of an operation that is pointed at.
func details(op history.Op) string {
	text := describe(op)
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
