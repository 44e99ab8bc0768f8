package report

import (
	"cmp"
	"fmt"
	"html/template"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/history"
	"coup/internal/format"
	"coup/internal/judge/actions"
	"coup/internal/judge/failure"
)

// The layout of a timeline, in pixels.
const (
	gutter    = 132.0 // for labels, left of the plots
	plotWidth = 930.0
	margin    = 44.0 // right of the plots, for the last label of the time axis
	rowHeight = 17.0
	plot      = 64.0 // height of a plot
	gap       = 16.0 // between two sections
)

// A timeline draws a run on one time axis: a lane for each node, and the clients' outcomes and latencies.
type timeline struct {
	evidence record.Evidence
	report   checker.Report
	end      time.Duration
	out      strings.Builder
	y        float64 // top of the next section
}

// drawTimeline returns the timeline as SVG, which takes its colors from the page. It returns "" for an empty run.
func drawTimeline(evidence record.Evidence, report checker.Report) template.HTML {
	d := timeline{evidence: evidence, report: report, end: endOf(evidence), y: 6}
	if d.end <= 0 {
		return ""
	}
	d.phases()
	d.lanes()
	bins := binned(evidence.Ops, d.end)
	d.rates(bins)
	d.latencies(bins)
	return d.drawing()
}

// drawing adds the time axis and the finding markers, and returns the complete SVG.
func (d *timeline) drawing() template.HTML {
	d.axis()
	d.broken()
	// All text from the run is escaped where it is inserted, and the rest is generated here.
	return template.HTML(fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %.0f %.0f" role="img" data-end="%d" data-left="%.0f" data-width="%.0f">
<title>Timeline of the run</title>
%s<path id="cursor"/><g id="hand" hidden><path d="M0 0V%.0f"/><text y="10"></text></g></svg>`,
		gutter+plotWidth+margin, d.y, d.end.Milliseconds(), gutter, plotWidth, d.out.String(), d.y))
}

func (d *timeline) put(format string, args ...any) { fmt.Fprintf(&d.out, format+"\n", args...) }

// x returns the horizontal position of a time. Times past the end, such as Never, map to the end.
func (d *timeline) x(at time.Duration) float64 {
	return gutter + plotWidth*float64(min(max(at, 0), d.end))/float64(d.end)
}

// bar draws a period as a bar whose top is at y. A minimum width keeps it visible.
func (d *timeline) bar(class string, from, to time.Duration, y, height float64, title string) {
	if title != "" {
		title = "<title>" + template.HTMLEscapeString(failure.SpellOutPoints(title)) + "</title>"
	}
	d.put(`<rect class="%s" x="%.1f" y="%.1f" width="%.1f" height="%.1f">%s</rect>`, class, d.x(from), y,
		max(d.x(to)-d.x(from), 1.5), height, title)
}

// within draws a label centered in a period, if it fits.
func (d *timeline) within(class, text string, from, to time.Duration, y float64) {
	if text != "" && d.x(to)-d.x(from) > 6*float64(len(text))+4 {
		d.put(`<text class="m %s" x="%.1f" y="%.1f">%s</text>`, class, (d.x(from)+d.x(to))/2, y,
			template.HTMLEscapeString(text))
	}
}

// name draws a row's label in the left gutter.
func (d *timeline) name(text string, y float64) {
	d.put(`<text class="e" x="%.1f" y="%.1f">%s</text>`, gutter-8, y, template.HTMLEscapeString(text))
}

// scale draws an axis label in the gutter, which stays in view when the page zooms in.
func (d *timeline) scale(text string, y float64) {
	d.put(`<text class="e q" x="%.1f" y="%.1f">%s</text>`, gutter-6, y+4, text)
}

// heading draws the name of a plot, left of its scale.
func (d *timeline) heading(text string) { d.put(`<text x="0" y="%.1f">%s</text>`, d.y+11, text) }

func (d *timeline) phases() {
	t := d.evidence.Timeline
	for _, phase := range []struct {
		name     string
		from, to time.Duration
	}{{"first start", 0, t.Formed}, {"start", t.Formed, t.Load}, {"workload", t.Load, cmp.Or(t.Quiet, d.end)},
		{"quiet", t.Quiet, t.Final}, {"final reads", t.Final, t.End}} {
		// Skip the phases that the run did not reach.
		if phase.to > phase.from && (phase.from > 0 || strings.HasSuffix(phase.name, "start") ||
			phase.name == "workload" && t.Formed == 0) {
			d.bar("phase", phase.from, phase.to, d.y, rowHeight-3, phase.name)
			d.within("q", phase.name, phase.from, phase.to, d.y+10.5)
		}
	}
	d.y += rowHeight + gap/2
}

// shade draws the background of a plot, and shades the periods in which faults were active.
func (d *timeline) shade() {
	d.put(`<rect class="paper" x="%.1f" y="%.1f" width="%.1f" height="%.1f"/>`, gutter, d.y, plotWidth, plot)
	for _, a := range actions.Of(d.evidence) {
		if a.Proven && !a.Request {
			d.bar("shade", a.Begun, a.Cleared, d.y, plot, "")
		}
	}
}

// endings counts operations by outcome: ok, fail and info.
type endings [3]int

// how returns the index of an operation's outcome in endings.
func how(op history.Op) int {
	return slices.Index([]history.Type{history.OK, history.Fail, op.Outcome}, op.Outcome)
}

func (e *endings) add(op history.Op) { e[how(op)]++ }

// A bin summarizes the operations that completed within one period.
type bin struct {
	from, to time.Duration
	ended    endings
	p50, p99 time.Duration // latencies of the successful operations; 0 if there are none
}

// binned sorts operations into about 160 bins or fewer, whose width is a round duration. An operation without a
// response is counted at its start.
func binned(ops []history.Op, end time.Duration) []bin {
	width := roundTime(end / 160)
	bins := make([]bin, end/width+1)
	took := make([][]time.Duration, len(bins))
	for i := range bins {
		bins[i].from, bins[i].to = time.Duration(i)*width, min(time.Duration(i+1)*width, end)
	}
	for _, op := range ops {
		at := op.Return
		if at == history.Never {
			at = op.Invoke
		}
		i := at / width
		if bins[i].ended.add(op); op.Outcome == history.OK {
			took[i] = append(took[i], op.Return-op.Invoke)
		}
	}
	for i, all := range took {
		if len(all) > 0 {
			slices.Sort(all)
			bins[i].p50, bins[i].p99 = all[(len(all)-1)/2], all[(len(all)-1)*99/100]
		}
	}
	return bins
}

// roundTimes are the durations that are used as bin widths and axis steps.
var roundTimes = []time.Duration{
	100 * time.Millisecond, 200 * time.Millisecond, 500 * time.Millisecond, time.Second, 2 * time.Second,
	5 * time.Second, 10 * time.Second,
	20 * time.Second, 30 * time.Second, time.Minute, 2 * time.Minute, 5 * time.Minute, 10 * time.Minute,
	20 * time.Minute, 30 * time.Minute,
	time.Hour, 2 * time.Hour, 3 * time.Hour, 6 * time.Hour, 12 * time.Hour, 24 * time.Hour,
}

// roundTime rounds d up to one of roundTimes, or beyond those to whole days.
func roundTime(d time.Duration) time.Duration {
	for _, round := range roundTimes {
		if round >= d {
			return round
		}
	}
	const day = 24 * time.Hour
	return (d + day - 1) / day * day
}

// rates plots the completed operations per second, stacked by outcome.
func (d *timeline) rates(bins []bin) {
	width := bins[0].to // the width of every bin but the last
	most := 1
	for _, b := range bins {
		// The final reads are not rate limited, and would dwarf the rest.
		if final := d.evidence.Timeline.Final; final == 0 || b.to <= final {
			most = max(most, b.ended[0]+b.ended[1]+b.ended[2])
		}
	}
	d.shade()
	d.heading("operations/s")
	classes := []string{"ok", "fail", "info"}
	for i, legend := range classes {
		d.legend(legend, legend, d.y+28+15*float64(i))
	}
	perSecond := func(n int) float64 { return float64(n) / width.Seconds() }
	for _, share := range []float64{0, 0.5, 1} {
		y := d.y + plot*(1-0.92*share)
		d.put(`<path class="g" d="M%.1f %.1fh%.1f"/>`, gutter, y, plotWidth)
		d.scale(fmt.Sprintf("%.0f", perSecond(most)*share), y)
	}
	for _, b := range bins {
		title := fmt.Sprintf("%s to %s: %d ok, %d fail, %d info", format.Time(b.from), format.Time(b.to), b.ended[0],
			b.ended[1], b.ended[2])
		bottom := d.y + plot
		for how, n := range b.ended {
			if n > 0 {
				height := min(0.92*plot*float64(n)/float64(most), bottom-d.y)
				bottom -= height
				d.bar(classes[how], b.from, b.to, bottom, height, title)
			}
		}
	}
	if longest := d.report.Stats.Gap; longest.Length() >= time.Second {
		text := format.Seconds(longest.Length()) + " without a success"
		d.put(`<path class="gap" d="M%.1f %.1fV%.1fm0 -4H%.1fm0 4v-8"/>`, d.x(longest.From), d.y+plot-14,
			d.y+plot-6, d.x(longest.To))
		d.put(`<text class="l" x="%.1f" y="%.1f">%s</text>`, min(d.x(longest.From)+3, gutter+plotWidth-110), d.y+plot-16,
			text)
	}
	d.y += plot + gap
}

func (d *timeline) legend(class, text string, y float64) {
	d.put(`<rect class="%s" x="0" y="%.1f" width="9" height="9"/>`, class, y-8)
	d.put(`<text class="q" x="14" y="%.1f">%s</text>`, y, text)
}

// latencies plots the latency of successful operations on a logarithmic scale.
func (d *timeline) latencies(bins []bin) {
	low, high := time.Duration(math.MaxInt64), time.Duration(0)
	for _, b := range bins {
		if b.ended[0] > 0 {
			low, high = min(low, max(b.p50, time.Microsecond)), max(high, b.p99)
		}
	}
	if high == 0 {
		return
	}
	bottom, top := math.Floor(math.Log10(low.Seconds())), math.Ceil(math.Log10(max(high, 2*low).Seconds()))
	place := func(took time.Duration) float64 {
		return d.y + plot*(1-(math.Log10(max(took, time.Microsecond).Seconds())-bottom)/(top-bottom))
	}
	d.shade()
	d.heading("latency (ok)")
	d.legend("p99", "p99", d.y+28)
	d.legend("p50", "p50", d.y+43)
	for decade := bottom; decade <= top; decade++ {
		took := time.Duration(math.Round(math.Pow(10, decade) * 1e9))
		d.put(`<path class="g" d="M%.1f %.1fh%.1f"/>`, gutter, place(took), plotWidth)
		d.scale(took.String(), place(took))
	}
	for _, line := range []struct {
		class string
		of    func(bin) time.Duration
	}{{"p99", func(b bin) time.Duration { return b.p99 }}, {"p50", func(b bin) time.Duration { return b.p50 }}} {
		var path strings.Builder
		for i, b := range bins {
			if b.ended[0] == 0 {
				continue
			}
			move := 'L'
			if i == 0 || bins[i-1].ended[0] == 0 {
				move = 'M'
			}
			fmt.Fprintf(&path, "%c%.1f %.1fH%.1f", move, d.x(b.from), place(line.of(b)), d.x(b.to))
		}
		d.put(`<path class="line %s" d="%s"/>`, line.class, path.String())
	}
	d.y += plot + gap
}

// nodesOf returns the observed nodes, with n2 before n10.
func nodesOf(observations []record.Observation) []string {
	nodes := map[string]bool{}
	for _, o := range observations {
		nodes[o.Node] = true
	}
	return slices.SortedFunc(maps.Keys(nodes), shortFirst)
}

// shortFirst orders names by length first, so that n2 comes before n10.
func shortFirst(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b)) }

func (d *timeline) axis() {
	d.put(`<path class="axis" d="M%.1f %.1fh%.1f"/>`, gutter, d.y+4, plotWidth)
	d.put(`<g id="axis" data-y="%.1f">`, d.y+4) // the page's script redraws the ticks when zooming
	step := roundTime(d.end / 12)
	for at := time.Duration(0); at <= d.end; at += step {
		d.put(`<path class="axis" d="M%.1f %.1fv4"/><text class="m q" x="%.1f" y="%.1f">%s</text>`, d.x(at), d.y+4, d.x(at),
			d.y+19, format.Short(at))
	}
	d.put("</g>")
	d.y += 26
}

// broken draws a vertical marker at the time of each finding.
func (d *timeline) broken() {
	for i, r := range d.report.Reasons {
		if r.At > 0 {
			d.put(`<g class="broken" data-reason="reason-%d" tabindex="0" role="link"><title>%s: %s</title><path d="M%.3f 4V%.1f"/><circle cx="%.3f" cy="4" r="3.5"/></g>`,
				i, format.Seconds(r.At), template.HTMLEscapeString(r.Text), d.x(r.At), d.y-22, d.x(r.At))
		}
	}
}
