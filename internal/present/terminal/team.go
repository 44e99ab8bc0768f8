package terminal

import (
	"fmt"

	"coup/checker"
	"coup/internal/campaign/search"
	"coup/internal/format"
	"coup/internal/run/runner"
)

// Additional implements search.Team.Observe. The status line stays that of the first cluster. Brief output shows only
// the failures of an additional one.
func (t *Terminal) Additional(number int) runner.Observer {
	if t.Brief {
		return onlyFailures{to: t.ofCluster(number)}
	}
	return withoutProgress{t.ofCluster(number)}
}

type withoutProgress struct{ *Terminal }

// Progress implements runner.Observer.
func (withoutProgress) Progress(runner.Progress) {}

type onlyFailures struct {
	runner.Silent
	to *Terminal
}

// Failure implements runner.FailureObserver.
func (o onlyFailures) Failure(f checker.Failure) { o.to.Failure(f) }

// Team prints the result of a run that may have had additional clusters.
func (t *Terminal) Team(r search.TeamResult, o runner.Options, interrupted bool) {
	for _, c := range r.Clusters {
		name := fmt.Sprintf("Cluster %d, of %s,", c.Number, format.Of(c.Nodes, "node"))
		switch {
		case c.Number == r.Decisive && c.Number > 1:
			t.Wrapf("%s has failed. The verdict and the report describe that cluster. It could not write outside {data} "+
				"and /tmp: if your system needs to, pass --workers 1.", name)
		case c.Number == r.Decisive || c.Stopped:
		case c.Ignored == "" && len(c.Report.DistinctFailures) > 0:
			t.Wrapf("%s has failed too: see %s", name, RelativePath(c.Dir))
		case c.Ignored != "" && !interrupted:
			t.Wrapf("%s", c.WhyIgnored())
		}
	}
	if r.Dir == "" {
		t.Printf("\n%s", t.verdict(format.Texts(r.Report, format.Readable)))
		return
	}
	t.Conclusion(r.Conclusion, o, interrupted)
}
