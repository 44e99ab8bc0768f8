package terminal

import (
	"fmt"

	"coup/checker"
	"coup/internal/campaign/search"
	"coup/internal/format"
	"coup/internal/judge/clusters"
	"coup/internal/results/answers"
	"coup/internal/run/runner"
)

// Clusters implements search.Search.Observe. The status line is that of the planned clusters. Brief output shows only
// the failures of the others.
func (t *Terminal) Clusters(workers int) func(clusters.Facts) runner.Observer {
	planned := t.Workers(workers)
	return func(c clusters.Facts) runner.Observer {
		switch {
		case c.Role == clusters.Planned && workers == 1:
			return t
		case c.Role == clusters.Planned:
			return planned(c.Number, c.Worker)
		case t.Brief:
			return onlyFailures{to: t.ofCluster(c.Number)}
		}
		return withoutProgress{t.ofCluster(c.Number)}
	}
}

type withoutProgress struct{ *Terminal }

// Progress implements runner.Observer.
func (w withoutProgress) Progress(p runner.Progress) { w.noteTime(p) }

type onlyFailures struct {
	runner.Silent
	to *Terminal
}

// Progress implements runner.Observer.
func (o onlyFailures) Progress(p runner.Progress) { o.to.noteTime(p) }

// Failure implements runner.FailureObserver.
func (o onlyFailures) Failure(f checker.Failure) { o.to.Failure(f) }

// single prints the result of a search for which one cluster stands.
func (t *Terminal) single(r search.Result, o runner.Options, interrupted bool) {
	for _, c := range r.Clusters {
		name := fmt.Sprintf("Cluster %d, of %s,", c.Number, format.Of(c.Nodes, "node"))
		switch {
		case len(c.Report.DistinctFailures) == 0 || len(r.Report.DistinctFailures) == 0:
		case c.Dir != r.Dir:
			t.Wrapf("%s has failed too: see %s", name, RelativePath(c.Dir))
		case c.Number > 1:
			t.Wrapf("%s has failed. The verdict and the report describe that cluster.", name)
		}
	}
	for _, text := range r.Dismissals() {
		t.Wrapf("%s", format.Readable(text))
	}
	if r.Dir == "" {
		t.Printf("\n%s", t.verdict("", format.Texts(r.Report, format.Readable),
			answers.Test{Report: r.Report}.Answers()))
		return
	}
	t.Conclusion(r.Conclusion, o, interrupted)
}
