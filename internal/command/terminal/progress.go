package terminal

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/internal/format"
	"coup/internal/format/columns"
	"coup/internal/judge"
	"coup/internal/run/runner"
	"coup/nemesis"
)

// Step implements runner.Observer.
func (t *Terminal) Step(s runner.Step) {
	t.mu.Lock()
	defer t.mu.Unlock()
	text := s.Name
	if s.Detail != "" {
		text += ": " + s.Detail
	}
	switch s.State {
	case runner.StepBegan, runner.StepUnderWay:
		t.step = text
		if t.Live {
			t.draw("  · " + text)
		}
	case runner.StepDone:
		t.step = ""
		if !t.Brief {
			t.line(t.Paint(Green, "✓"), text, format.Seconds(s.Took))
		}
	case runner.StepFailed:
		t.step = ""
		if t.Brief { // the verdict has the details
			text = columns.Shorten(format.OneLine(text), stepColumn)
		}
		t.line(t.Paint(Red, "✗"), text, format.Seconds(s.Took))
	}
}

// stepColumn is the width of the text of a step.
const stepColumn = 64

// line prints a mark, a text, and the elapsed time in a column to its right.
func (t *Terminal) line(mark, text, took string) {
	text = columns.AlignLeft(text, stepColumn)
	t.print(fmt.Sprintf("  %s %s %s\n", mark, text, t.Paint(Dim, fmt.Sprintf("%7s", took))))
}

// Fault implements runner.Observer.
func (t *Terminal) Fault(e nemesis.Event) {
	if t.Brief {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	word, color := "fault", Yellow
	switch e.Result {
	case nemesis.ResultSkipped:
		word, color = "skip", Dim
	case nemesis.ResultHealed:
		word, color = "heal", Green
	case nemesis.ResultIndeterminate, nemesis.ResultNotHealed:
		word, color = "fault?", Red
	}
	t.membership(e.Membership)
	f := judge.Installed(e)
	text := f.Title()
	if e.Phase == nemesis.Install {
		if t.titles == nil {
			t.titles = map[int]string{}
		}
		t.titles[e.ID] = text
	} else if title, known := t.titles[e.ID]; known {
		text = title
	}
	if e.CrashPoint != nil && e.CrashPoint.Hit == nil {
		text += ", no crash point reached"
	}
	for _, c := range e.CrashPoint.Hits() {
		text += fmt.Sprintf(", hit %s at %q (%s)", c.Node, c.Hit.Point, c.Hit.Mode)
	}
	if f.Lost != "" {
		text += ", lost " + f.Lost
	}
	if e.Result != nemesis.ResultInstalled && e.Result != nemesis.ResultHealed {
		text += ": " + string(e.Result)
	}
	if e.Reason != "" {
		text += ": " + e.Reason
	}
	t.event(e.End, word, color, text)
}

// Leader implements runner.Observer.
func (t *Terminal) Leader(l runner.Leadership) {
	if t.Brief {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.event(l.At, "leader", Blue, fmt.Sprintf("%s leads in term %d", l.Node, l.Term))
}

// briefNotes is how many notes brief output shows before it limits them to one per minute.
const briefNotes = 3

// Note implements runner.Observer.
func (t *Terminal) Note(at time.Duration, text string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.Brief && t.notes >= briefNotes && (at-t.noted).Abs() < time.Minute {
		return
	}
	t.notes, t.noted = t.notes+1, at
	t.event(at, "note", Bold, text)
}

// event prints a permanent, timestamped line.
func (t *Terminal) event(at time.Duration, word string, color Style, text string) {
	stamp := fmt.Sprintf("%8s", format.Seconds(at))
	t.print(fmt.Sprintf("  %s  %s %s\n", t.Paint(Dim, stamp), t.Paint(color, fmt.Sprintf("%-6s", word)), text))
}

// noteTime keeps the run's time for a failure that has none.
func (t *Terminal) noteTime(p runner.Progress) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.now = p.Now
}

// Progress implements runner.Observer.
func (t *Terminal) Progress(p runner.Progress) {
	t.noteTime(p)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.announceStop(p)
	text := progressLine(p)
	if t.step != "" {
		text = "· " + t.step + "  " + text
	}
	if t.Live {
		t.draw("  " + text)
		return
	}
	// A run that is only a moment late needs no explanation.
	if p.Overtime == "" {
		t.onTime = p.Now
	}
	isLate := p.Now-t.onTime >= lateAfter && t.plain < t.onTime+lateAfter
	if p.Now-t.plain < t.logInterval() && !isLate {
		return
	}
	t.plain = p.Now
	t.print("  " + text + "\n")
}

// lateAfter is how long into its overtime a run prints what that is for, if the status line cannot be redrawn.
const lateAfter = 5 * time.Second

// announceStop prints the failure that ends a run, unless one has been printed. The verdict may take a while, because
// the run must first heal its faults, collect the logs and check its record.
func (t *Terminal) announceStop(p runner.Progress) {
	if p.Stopping && !t.failed {
		const mostColumns = 100
		t.event(p.Now, "stop", Red, columns.Shorten(format.Readable("because "+p.Failure), mostColumns))
	}
	t.failed = p.Stopping || t.failed && p.Failure != "" // the next cluster begins without one
}

// progressLine formats the status line of a run.
func progressLine(p runner.Progress) string {
	var parts []string
	if p.Left > 0 {
		parts = append(parts, clock(p.Left)+" left")
	} else if p.Overtime != "" {
		parts = append(parts, "overtime "+p.Overtime)
	}
	parts = append(parts, format.Count(p.OK)+" ok", format.Count(p.Fail)+" fail", format.Count(p.Info)+" info",
		fmt.Sprintf("%.0f/s", p.Rate))
	if p.WentBack != nil {
		parts = append(parts, "REVISIONS WENT BACK at "+clock(p.WentBack.At))
	}
	if p.Violation != nil {
		parts = append(parts, "NOT LINEARIZABLE since "+clock(p.Violation.At))
	} else if p.Failure != "" && p.WentBack == nil {
		parts = append(parts, "FAILED")
	} else if p.Judged > 0 {
		parts = append(parts, "checked to "+clock(p.Judged))
	}
	switch {
	case p.Unsaid:
	case p.Leader == "":
		parts = append(parts, "no leader")
	case p.Term == 0: // not every system reports terms
		parts = append(parts, p.Leader+" leads")
	default:
		parts = append(parts, fmt.Sprintf("%s term %d", p.Leader, p.Term))
	}
	if p.Fault != "" {
		parts = append(parts, p.Fault)
	}
	if p.Waiting != "" { // it goes first, because the terminal cuts off a long line
		parts = slices.Insert(parts, min(1, len(parts)), "waiting: "+format.Visible(p.Waiting))
	}
	return strings.Join(parts, "  ")
}

// clock formats a duration as minutes and seconds, rounded up.
func clock(d time.Duration) string {
	s := int((d + time.Second - 1) / time.Second)
	return fmt.Sprintf("%d:%02d", s/60, s%60)
}

// Silent is a runner.Observer that prints nothing.
type Silent struct{}

func (Silent) Step(runner.Step) {}

func (Silent) Fault(nemesis.Event) {}

func (Silent) Leader(runner.Leadership) {}

func (Silent) Progress(runner.Progress) {}

func (Silent) Note(time.Duration, string) {}
