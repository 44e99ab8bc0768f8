package report

import (
	"cmp"
	_ "embed"
	"fmt"
	"html/template"
	"io"
	"math"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/history"
	"coup/internal/format"
	"coup/internal/judge"
	"coup/internal/results/answers"
	"coup/internal/results/rundir"
)

var (
	//go:embed viewer.html
	viewerText string
	//go:embed viewer.css
	viewerStyle string
	//go:embed viewer.js
	viewerScript string
)

// ViewerAssets returns the style and the script of the timeline. A page calls mountViewer() once it holds the markup.
func ViewerAssets() template.HTML {
	return template.HTML("<style>\n" + viewerStyle + "</style>\n<script>\n" + viewerScript + "</script>")
}

// A viewer is the data for viewer.html.
type viewer struct {
	Drawing   template.HTML
	Ops       string // see packed
	Trace     string // a packed trace; empty for a series of runs
	Omissions []string
}

// A trace holds what the page shows about a selected moment.
type trace struct {
	clusterStates
	Lines    []shownLine // logs, actions and failures, in time order
	Selected time.Duration
}

// A shownLine is a line of the merged logs.
type shownLine struct {
	rundir.Line
	Raw string `json:",omitempty"` // the JSON record that Text stands for
}

// newViewer returns the timeline of a single run.
func newViewer(dir string, info rundir.Info, evidence record.Evidence, report checker.Report,
	drawing template.HTML) viewer {
	events := EventLines(evidence, math.MinInt64, record.Never, false)
	var moments []time.Duration
	if i := answers.Leading(report.Verdict, report.DistinctFailures); i >= 0 && momentOf(report.DistinctFailures[i]) > 0 {
		moments = append(moments, momentOf(report.DistinctFailures[i])) // the first is selected
	}
	for _, f := range report.DistinctFailures {
		if at := cmp.Or(f.Moment, f.At); at > 0 {
			if !slices.Contains(moments, at) {
				moments = append(moments, at)
			}
			events = append(events, rundir.Line{At: at, Node: "failure", Text: f.Title})
		}
		for _, s := range f.Suspects {
			moments = append(moments, s.At)
		}
	}
	for _, r := range report.Reasons {
		if r.At > 0 && len(moments) == 0 {
			moments = append(moments, r.At)
		}
	}
	moments = append(moments, endOf(evidence))
	logged, omissions := sampleLogs(dir, info, moments)
	if len(evidence.Ops) > mostIntervals {
		omissions = append(omissions, fmt.Sprintf("It has only the operations within %v of a finding.", besideMoment))
	}
	lines := append(events, logged...)
	slices.SortStableFunc(lines, func(a, b rundir.Line) int { return cmp.Compare(a.At, b.At) })
	shown := make([]shownLine, len(lines))
	for i, l := range lines {
		shown[i].Line = l
		text := ReadableLog(l.Text)
		if text != l.Text {
			shown[i].Raw = format.Readable(l.Text)
		}
		shown[i].Text = format.Readable(strings.ReplaceAll(text, "\t", "    "))
	}
	return viewer{Drawing: drawing, Ops: packed(evidence.Ops, report), Omissions: format.Texts(omissions, format.Readable),
		Trace: pack(trace{statesOf(evidence), shown, moments[0]})}
}

// WriteViewer writes the markup of the timeline of the run in dir, which may be in progress.
func WriteViewer(w io.Writer, dir string) error {
	info, evidence, err := judge.Load(dir)
	if err != nil {
		return err
	}
	evidence = forDisplay(evidence)
	var unchecked checker.Report
	shown := newViewer(dir, info, evidence, unchecked, drawTimeline(evidence, unchecked))
	return reportPage.ExecuteTemplate(w, "whole viewer", shown)
}

// forDisplay returns a copy of the evidence whose texts are safe to show, and whose faults include the first start's.
func forDisplay(e record.Evidence) record.Evidence {
	e.Faults = format.Texts(slices.Concat(e.FirstStart, e.Faults), format.Readable)
	e.FirstStart = nil
	e.Observations = format.Texts(e.Observations, format.Readable)
	return e
}

// endOf returns the end of a run. For one that was killed or is in progress, that is the time of its last record.
func endOf(evidence record.Evidence) time.Duration {
	end := evidence.Timeline.End
	if end == 0 {
		for _, o := range evidence.Observations {
			end = max(end, o.Time)
		}
	}
	for _, op := range evidence.Ops {
		end = max(end, op.Invoke)
		if op.Return != history.Never {
			end = max(end, op.Return)
		}
	}
	return end
}
