package report

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/format"
	"coup/internal/judge/actions"
	"coup/internal/judge/failure"
	"coup/internal/results/answers"
	"coup/internal/results/rundir"
)

// A FailureLine is one labeled fact about a failure, for people.
type FailureLine struct {
	Label, Text string
	Quotes      []string // lines to show verbatim below the text
}

// FailureLines describes a failure besides its title and proof. Its hint, if it has one, comes first.
func FailureLines(f checker.Failure) (lines []FailureLine) {
	if f.Hint != "" {
		lines = append(lines, FailureLine{Label: "check first", Text: f.Hint})
	}
	if f.NeedsNoFault {
		f.Suspects, f.Uncertain = nil, false
		lines = append(lines, FailureLine{Label: "control", Text: "It also occurred in a run without any fault."})
	}
	for i, s := range f.Suspects {
		line := FailureLine{Label: "suspect", Text: failure.SuspectText(s)}
		if s.Confirmed {
			line.Label = "cause"
		} else if i == 1 && f.Suspects[0].Latent {
			line.Label = "revealed by"
		} else if i > 0 && !f.Uncertain && (s.Within == "" || s.ID != f.Suspects[0].ID) { // parts act together
			line.Label = "less likely"
		}
		lines = append(lines, line)
		if len(s.Log) > 0 {
			lines = append(lines, FailureLine{"logged", "Only after that fault, and by no healthy node:",
				format.Texts(s.Log, func(line string) string { return format.Visible(readableQuote(line)) })})
		}
		if i == 0 && len(s.Repeat) > 0 {
			line := FailureLine{Label: "try", Text: "To hit only that point:"}
			if len(s.Repeat) > 1 {
				line.Text = "To hit only one of those points, the last one first:"
			}
			for _, value := range s.Repeat {
				line.Quotes = append(line.Quotes, "--faults "+format.Quote(value))
			}
			lines = append(lines, line)
		}
	}
	if len(f.Observed) > 0 {
		lines = append(lines, FailureLine{Label: answers.Observed, Text: strings.Join(f.Observed, " ")})
	}
	if f.Uncertain {
		lines = append(lines, FailureLine{Label: "uncertain", Text: "The evidence does not single out a fault."})
	}
	if len(f.Data) > 0 {
		lines = append(lines, FailureLine{Label: "data", Text: strings.Join(f.Data[:min(len(f.Data), 3)], ", ")})
	}
	lines = append(lines, FailureLine{Label: "signature", Text: f.Signature})
	shown := []string{f.Signature}
	for _, v := range f.Variants { // each needs a known-failure entry of its own
		if !slices.Contains(shown, v.Signature) {
			shown = append(shown, v.Signature)
		}
	}
	if len(shown) > 1 {
		lines = append(lines, FailureLine{Label: "includes", Text: strings.Join(shown[1:], "; ")})
	}
	if f.Known != "" {
		lines = append(lines, FailureLine{Label: "known", Text: f.Known})
	}
	return lines
}

// FailureDetails is like FailureLines, but omits what the answers have said.
func FailureDetails(f checker.Failure, a answers.Answers) []FailureLine {
	lines := FailureLines(f)
	if !a.Describes(f) {
		return lines
	}
	lines = slices.DeleteFunc(lines, func(line FailureLine) bool {
		return line.Label == answers.Hint || line.Label == answers.Observed || line.Label == "control" ||
			line.Label == "uncertain" && len(f.Suspects) > 0
	})
	if len(f.Suspects) == 0 || f.NeedsNoFault {
		return lines
	}
	if _, lines[0].Text = answers.CauseOf(f); lines[0].Text == "" { // the first suspect's details
		return lines[1:]
	}
	lines[0].Label = "details"
	return lines
}

// FailureSummary returns the number of symptoms of a failure, and when the first appeared.
func FailureSummary(f checker.Failure) string {
	text := format.Of(f.Symptoms, "symptom")
	if f.At > 0 {
		text += ", from " + format.Time(f.At)
	}
	if f.At > 0 && path.Dir(f.In) == rundir.DirWindows {
		text += " into the soak; other times count within its window"
	}
	return text
}

// A failureView is a failure as the HTML report shows it.
type failureView struct {
	checker.Failure
	N       int  // its index in the verdict
	Leading bool // the answers describe it
	Heading string
	Summary string
	Lines   []FailureLine
	Shown   *reasonView // the source of the proof; nil if it is in another run
	Run     string      // in a series, the report of the run that showed it
	// Period is the part of the timeline that shows it, as a URL fragment, and Selected the moment in it.
	// Both are zero if its time is unknown.
	Period   string
	Selected time.Duration
}

// failureViews returns the view of each failure, beginning with the one that the answers describe. reasons has the
// views of all reasons.
func failureViews(failures []checker.Failure, reasons []reasonView, done []actions.Action,
	a answers.Answers) (views []failureView) {
	for i, f := range failures {
		view := failureView{Failure: f, N: i, Leading: a.Describes(f) && (len(views) == 0 || !views[0].Leading),
			Heading: f.Title, Summary: FailureSummary(f), Lines: FailureDetails(f, a)}
		if view.Leading {
			view.Heading = "Evidence"
		} else if f.Known != "" {
			view.Heading += " (known)"
		}
		if len(f.Reasons) > 0 && f.Reasons[0] < len(reasons) {
			view.Shown = &reasons[f.Reasons[0]]
			view.Shown.Proof = intervalsOf(view.Shown.R.Proof, suspectedActions(f, done)...)
		}
		if recent := leadUp(f, done); len(recent) > 0 {
			view.Lines = append(view.Lines, FailureLine{"actions", "The last ones before the symptom, and those still active:", recent})
		}
		if f.In != "" {
			view.Run = path.Join(f.In, fileReport)
		} else if view.Selected = momentOf(f); view.Selected > 0 {
			shown := periodOf(f)
			view.Period = fmt.Sprintf("%.3f-%.3f", shown.From.Seconds(), shown.To.Seconds())
		}
		if view.Leading {
			views = slices.Insert(views, 0, view)
		} else {
			views = append(views, view)
		}
	}
	return views
}

// momentOf returns the time of the symptom that a failure describes, or else that of its first suspect, or else 0.
func momentOf(f checker.Failure) time.Duration {
	if at := cmp.Or(f.Moment, f.At); at > 0 || len(f.Suspects) == 0 {
		return at
	}
	return f.Suspects[0].At
}

// periodOf returns the part of the timeline that shows a failure: from its first suspect, unless that is so long ago
// that the symptom would be too small to see, until shortly after the symptom has appeared.
func periodOf(f checker.Failure) record.Span {
	const shortest, longest, ofOutage = time.Second, 15 * time.Second, 5 * time.Second
	to := momentOf(f)
	from := to - shortest
	if len(f.Suspects) > 0 {
		from = min(from, max(cmp.Or(f.Suspects[0].ActionAt, f.Suspects[0].At), to-longest))
	}
	if f.Verdict == record.Unavailable || cmp.Or(f.Moment, f.At) == 0 {
		to += ofOutage
	}
	margin := time.Second/2 + (to-from)/10
	return record.Span{From: max(0, from-margin), To: to + margin}
}

// maxLeadUp is the number of actions that a failure lists.
const maxLeadUp = 6

// leadUp describes the last actions that began before a failure, and the earlier faults that were still active.
func leadUp(f checker.Failure, done []actions.Action) (lines []string) {
	f.At = cmp.Or(f.Moment, f.At)
	if f.At == 0 && f.Verdict == record.Unavailable && len(f.Suspects) > 0 && !f.Suspects[0].FirstStart {
		f.At = record.Never // it was seen after the last fault
	}
	for _, a := range slices.Backward(done) {
		active := !a.Request && a.Cleared >= f.At && len(lines) < 2*maxLeadUp
		if a.Begun <= f.At && f.In == "" && (len(lines) < maxLeadUp || active) {
			text := format.Shorten(failure.SpellOutPoints(a.String()), 160)
			lines = append(lines, fmt.Sprintf("%s  %s, %s", precise(a.Begun), text, ending(a)))
		}
	}
	slices.Reverse(lines)
	return lines
}

// suspectedActions returns the actions of a failure's first suspect: itself, or its last steps before the symptom.
func suspectedActions(f checker.Failure, done []actions.Action) (parts []actions.Action) {
	if len(f.Suspects) == 0 {
		return nil
	}
	first := f.Suspects[0]
	for _, a := range done {
		if a.FaultID != first.ID || a.Begun < max(first.At, first.ActionAt) {
			continue
		}
		if first.Within != "" || first.Action != "" { // it is one action
			return []actions.Action{a}
		}
		if len(parts) == 0 || a.Begun <= momentOf(f) && !a.Request {
			parts = append(parts, a)
		}
	}
	if len(parts) == 0 { // it is in another run
		return []actions.Action{{Name: first.Fault, Nodes: first.Nodes, Begun: first.At}}
	}
	return parts[max(0, len(parts)-maxLeadUp/2):]
}
