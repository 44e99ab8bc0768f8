package web

import (
	"bytes"
	_ "embed"
	"fmt"
	"html/template"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"coup/checker/record"
	"coup/internal/format"
	"coup/internal/results/archive"
	"coup/internal/results/failurerecord"
	"coup/internal/results/overview"
	"coup/internal/results/report"
	"coup/internal/results/rundir"
)

//go:embed pages.html
var text string

var pages = template.Must(template.New("").Funcs(template.FuncMap{
	"of": format.Of, "time": format.Time, "latency": format.Latency, "count": format.Count, "join": strings.Join,
	"viewerAssets": report.ViewerAssets,
	"day":          func(t time.Time) string { return t.UTC().Format("2006-01-02 15:04") },
	"class": func(verdict string) string {
		switch record.Verdict(verdict) {
		case record.Pass:
			return "good"
		case record.Violation, record.Harness:
			return "bad"
		}
		return "doubt"
	},
}).Parse(text))

// show renders a page into a buffer first, so that a template error never produces a partial response.
func show(w http.ResponseWriter, name string, data any) {
	var page bytes.Buffer
	if err := pages.ExecuteTemplate(&page, name, data); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	_, _ = page.WriteTo(w)
}

// WriteIndex writes a static index.html with the latest runs into the results directory, for browsing without a server.
func WriteIndex(results string) error {
	runs, err := archive.Newest(results, mostIndexed)
	if err != nil {
		return err
	}
	return rundir.WriteWhole(filepath.Join(results, "index.html"),
		func(w io.Writer) error { return pages.ExecuteTemplate(w, "list", newList(results, runs, false)) })
}

// list is the data for the page that lists runs.
type list struct {
	Runs     []archive.Run
	Served   bool // a server provides the page, so its other routes are available
	Verdict  []string
	Trends   []trend
	Failures []archive.FailureGroup // those that Overview lacks
	Overview *overview.Overview     // nil if there is no record of failures
	Problem  error                  // why the record cannot be read
}

// mostIndexed is the maximum number of runs in index.html, which every run rewrites.
const mostIndexed = 300

// mostShown is the maximum number of runs that the page lists. Browsers are slow with more.
const mostShown = 1000

func newList(results string, runs []archive.Run, served bool) list {
	record, unread := failurerecord.Load(results)
	failures := slices.DeleteFunc(format.Texts(archive.Failures(record, runs, time.Time{}), format.Readable),
		func(g archive.FailureGroup) bool { return g.ID != "" })
	runs = format.Texts(runs, format.Readable)
	l := list{Failures: failures, Runs: runs[:min(len(runs), mostShown)], Served: served, Problem: unread}
	if len(record.Entries) > 0 || len(record.Systems) > 0 && len(failures) == 0 {
		l.Overview = overview.Of(record, overview.View{})
	}
	for _, r := range l.Runs {
		if !slices.Contains(l.Verdict, r.Verdict) {
			l.Verdict = append(l.Verdict, r.Verdict)
		}
	}
	l.Trends = []trend{
		newTrend("recovery from faults", runs,
			func(r archive.Run) (float64, string) { return r.Recovery.Seconds(), format.Latency(r.Recovery) }),
		newTrend("longest gap without success", runs,
			func(r archive.Run) (float64, string) { return r.Gap.Seconds(), format.Latency(r.Gap) }),
		newTrend("p99 under faults", runs,
			func(r archive.Run) (float64, string) { return r.P99.Seconds(), format.Latency(r.P99) }),
		newTrend("operations checked", runs,
			func(r archive.Run) (float64, string) { return float64(r.Operations), format.Count(r.Operations) }),
	}
	l.Trends = slices.DeleteFunc(l.Trends, func(t trend) bool { return len(t.Points) == 0 })
	return l
}

// A trend is a bar chart of one figure over the latest runs, oldest first.
type trend struct {
	Name, Most string
	Points     []point
}

type point struct {
	X, Top, Width, Height float64
	Run, Value, Class     string
}

// inTrend is how many runs a trend shows.
const inTrend = 120

func newTrend(name string, runs []archive.Run, of func(archive.Run) (float64, string)) trend {
	t := trend{Name: name}
	most := 0.0
	var some []archive.Run
	for _, r := range runs {
		if value, text := of(r); value > 0 && len(some) < inTrend {
			some = append(some, r)
			if value > most {
				most, t.Most = value, text
			}
		}
	}
	slices.Reverse(some)
	step := 300 / float64(max(len(some), 40)) // keeps the bars narrow if there are few runs
	for i, r := range some {
		value, text := of(r)
		height := max(1, 60*value/most)
		t.Points = append(t.Points, point{
			X: float64(i) * step, Width: step * 0.8, Top: 62 - height, Height: height, Run: r.Name,
			Value: text, Class: r.Verdict,
		})
	}
	return t
}

// comparison is the data for the page that compares two runs.
type comparison struct {
	A, B archive.Run
	Rows []compared
}

type compared struct{ Name, A, B, Change string }

func newComparison(a, b archive.Run, rows []archive.Row) comparison {
	a, b = format.Texts(a, format.Readable), format.Texts(b, format.Readable)
	c := comparison{A: a, B: b}
	// Skip the first fact, the runs' names, which the heading shows.
	for _, fact := range format.Texts(archive.Facts([]archive.Run{a}, []archive.Run{b}), format.Readable)[1:] {
		c.Rows = append(c.Rows, compared{Name: fact.Name, A: fact.A, B: fact.B})
	}
	for _, row := range rows {
		line := compared{Name: row.Name, A: "-", B: "-"}
		if len(row.A) > 0 {
			line.A = row.String(row.A[0])
		}
		if len(row.B) > 0 {
			line.B = row.String(row.B[0])
		}
		if by, known := row.Change(); known {
			line.Change = fmt.Sprintf("%+.0f%%", 100*by)
		}
		c.Rows = append(c.Rows, line)
	}
	return c
}
