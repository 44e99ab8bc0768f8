package report

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/format"
	"coup/internal/judge/actions"
	"coup/internal/judge/rules"
	"coup/internal/results/answers"
	"coup/internal/results/rundir"
)

// A reasonView is a reason together with the context that the HTML report shows for it.
type reasonView struct {
	N        int // index from 0; the timeline's marker links to it
	R        record.Reason
	Proof    []interval
	Page     string // relative path of the visualization of its key
	Run      string // in a series, the report of the run that it comes from
	Timed    bool   // the reason has a position on this report's timeline
	Moment   string // command that draws the nodes' actions at that time; only for raftnode
	Messages string // SVG diagram of the messages between the nodes
}

// Range returns the part of the timeline that shows the reason's proof, as in a URL fragment.
func (v reasonView) Range() string {
	from := v.R.At
	for _, op := range v.R.Proof {
		from = min(from, op.From)
	}
	margin := time.Second/4 + (v.R.At-from)/10
	return fmt.Sprintf("%.3f-%.3f", max(0, from-margin).Seconds(), (v.R.At + margin).Seconds())
}

// An interval is one operation of a proof, positioned for drawing. Positions preserve order but are not to scale,
// because only the order matters and the gaps range from milliseconds to seconds.
type interval struct {
	Text, Time  string
	Left, Width float64 // in percent
	Open, Last  bool    // it got no response; it is the one that contradicts the others
	Suspect     bool    // it is the suspected fault, and not an operation
}

// precise formats a time of the run with millisecond precision, which is enough to tell operations apart.
func precise(at time.Duration) string { return fmt.Sprintf("%.3fs", at.Seconds()) }

// intervalsOf positions the operations of a proof, and the suspected faults among them.
func intervalsOf(proof []record.Operation, suspects ...actions.Action) (all []interval) {
	if len(proof) == 0 {
		return nil
	}
	var times []time.Duration
	for _, s := range suspects {
		times = append(times, s.Begun, max(s.Begun, s.Cleared))
	}
	for _, op := range proof {
		times = append(times, op.From)
		if op.To > 0 {
			times = append(times, op.To)
		}
	}
	slices.Sort(times)
	times = slices.Compact(times)
	place := func(at time.Duration) float64 {
		i, _ := slices.BinarySearch(times, at)
		return 100 * float64(i) / float64(max(len(times)-1, 1))
	}
	last := -1
	for i, op := range proof {
		one := interval{Text: op.Text, Time: "from " + precise(op.From) + " on", Left: place(op.From), Open: op.To == 0}
		one.Width = 100 - one.Left
		if !one.Open {
			one.Time = precise(op.From) + " to " + precise(op.To)
			one.Width, last = place(op.To)-one.Left, i
		}
		one.Width = max(one.Width, 2)
		one.Left = min(one.Left, 98)
		all = append(all, one)
	}
	if last >= 0 {
		all[last].Last = true
	}
	for _, s := range suspects {
		during := strings.TrimSuffix(precise(s.Begun)+", "+ending(s), ", ")
		mark := interval{Text: "Suspected fault: " + s.Title(), Time: during,
			Left: min(place(s.Begun), 98), Width: max(place(s.Cleared)-place(s.Begun), 2), Suspect: true}
		row := slices.IndexFunc(all, func(op interval) bool { return op.Left > mark.Left })
		if row < 0 {
			row = len(all)
		}
		all = slices.Insert(all, row, mark)
	}
	return all
}

// mostLooked is for how many reasons the report draws the messages between the nodes.
const mostLooked = 3

// DrawActions returns an SVG diagram of the nodes' action logs around at, or "" if they have nothing to show. The
// package that sets judge.ActionLogs sets it too.
var DrawActions func(dir string, clock time.Time, at time.Duration) string

// reasonViews returns the view of each reason. For a series it omits diagrams, which are in the reports of the
// individual runs.
func reasonViews(dir string, info rundir.Info, report checker.Report, series bool) (all []reasonView) {
	var looked []time.Duration
	for i, reason := range report.Reasons {
		one := reasonView{N: i, R: reason, Proof: intervalsOf(reason.Proof)}
		if reason.In != "" {
			one.Run = path.Join(reason.In, fileReport)
		}
		if name := answers.PageOf(report, reason); name != "" {
			one.Page = link(path.Join(reason.In, rundir.DirPages, name))
		}
		if reason.At > 0 && !series {
			one.Timed, one.Moment = true, diagramCommand(info, dir, reason.At)
			near := slices.ContainsFunc(looked, func(at time.Duration) bool { return (at - reason.At).Abs() < after })
			if reason.Verdict == record.Violation && len(looked) < mostLooked && !near {
				looked = append(looked, reason.At)
				if DrawActions != nil {
					one.Messages = DrawActions(dir, info.Clock, reason.At)
				}
			}
		}
		all = append(all, one)
	}
	return all
}

// before and after are how much time a diagram shows on either side of a finding.
const (
	before = 600 * time.Millisecond
	after  = 200 * time.Millisecond
)

// Moment returns the command that draws the nodes' actions around a time in the run in dir. It returns "" if the time
// is unknown, or unless the run tested raftnode, the only system that records its actions.
func Moment(dir string, at time.Duration) string {
	info, err := rundir.LoadInfo(dir)
	if err != nil {
		return ""
	}
	return diagramCommand(info, dir, at)
}

// diagramCommand is like [Moment] for the run that i describes.
func diagramCommand(i rundir.Info, dir string, at time.Duration) string {
	if _, raftnode := i.Versions["raftnode"]; !raftnode || at <= 0 {
		return ""
	}
	from, to := Around(at)
	return fmt.Sprintf("coup diagram %s --from %.2fs --to %.2fs -o moment.svg", format.Quote(dir), from.Seconds(),
		to.Seconds())
}

// Around returns the period to show for a finding at the given time.
func Around(at time.Duration) (from, to time.Duration) { return max(at-before, 0), at + after }

// Foremost returns the time of the most severe reason that has one in the verdict of the run in dir, or 0 if none has.
func Foremost(dir string) time.Duration {
	report, err := rundir.LoadVerdict(dir)
	if err != nil {
		return 0
	}
	for _, r := range report.Reasons {
		if r.At > 0 {
			return r.At
		}
	}
	return 0
}

// Explained returns the term under which `coup explain` describes a reason.
func Explained(r record.Reason) string {
	if _, known := rules.Find(r.Rule); known {
		return r.Rule
	}
	return r.Checker
}
