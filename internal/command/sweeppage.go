package command

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/internal/format"
	"coup/internal/report"
	"coup/internal/series"
	"coup/internal/version"
	"coup/internal/web"
	"coup/raftlab/sweep"
)

// about says what a sweep was, for its page and for the list of runs.
func (f *sweepFlags) about(begun time.Time) report.Info {
	words := []string{}
	for _, word := range os.Args {
		words = append(words, report.Quote(word))
	}
	if !slices.ContainsFunc(words,
		func(word string) bool { return strings.HasPrefix(word, "--first") && !strings.Contains(word, today) }) {
		words = append(words, fmt.Sprintf("--first=%d", f.options.First)) // the last one counts
	}
	return sweepInfo(f.environment, f.options.First, begun, map[string]any{
		"workload": f.options.Workload, "nodes": f.options.MaxNodes, "faults": strings.Split(f.faults, ","),
		"repeat": strings.Join(words, " "),
	})
}

func sweepInfo(environment string, first uint64, begun time.Time, options map[string]any) report.Info {
	text, _ := json.Marshal(options) // texts and numbers
	return report.Info{
		Name: "sweep", Seed: first, Command: os.Args, Environment: environment, Options: text, Started: begun.UTC(),
		Timeline: checker.Timeline{End: time.Since(begun)}, Versions: map[string]string{"raftnode": version.Self()},
	}
}

// notEnded is what the page of a sweep says until its end, for the case that it is killed.
const notEnded = "The sweep had not ended: it is under way, or was killed."

// keep writes the page of a sweep into a folder of its own. The latest run stays what it was: a sweep has none that
// could be looked at.
func keep(page report.Series, results string) (dir string, err error) {
	if dir, err = report.MakeFolder(filepath.Join(results, "runs", "sweep"), page.Info.Started); err != nil {
		return "", fmt.Errorf("the sweep's page could not be written: %w", err)
	}
	if err := page.Write(dir); err != nil {
		return "", fmt.Errorf("the sweep's page could not be written: %w", err)
	}
	_ = web.WriteIndex(results) // the page itself has said it where nothing can be written
	return dir, nil
}

// sweepPage is the page of a sweep of the simulator.
func sweepPage(r sweep.Result, verdict checker.Verdict, reasons []string, about report.Info,
	again, shrink func(uint64) string) report.Series {
	page := report.Series{
		Info: about, Verdict: verdict, Ops: r.Ops, OK: r.OK, Notes: reasons[len(r.Failures):], Repeat: about.Repeat(),
		Line: fmt.Sprintf(
			"%s runs in the simulator, from seed %d on; %s failed. %s operations in %s of simulated time, and %s faults that were proven in force.",
			format.Count(r.Runs), r.First, format.Count(r.Failed), format.Count(r.Ops), format.Time(r.Simulated),
			format.Count(r.Faults)),
	}
	for _, failure := range r.Failures {
		found := report.Finding{
			Name: fmt.Sprintf("seed %d, %s", failure.Seed, failure.Check), Verdict: failure.Verdict,
			Reasons: []string{failure.Text},
			Ways: []report.Way{{To: "To do this run again", Command: again(failure.Seed)},
				{To: "To do it again with a report of its own", Command: failure.Run}},
		}
		if !onlyClientsSaw(failure) {
			found.Ways = append(found.Ways, report.Way{To: "To cut it down to the few lines that it takes",
				Command: shrink(failure.Seed)})
		}
		page.Findings = append(page.Findings, found)
	}
	if len(r.Checks) > 0 {
		page.Tables = append(page.Tables, report.Table{Name: "What failed", Rows: checksOf(r)})
	}
	page.Tables = append(page.Tables, report.Table{Name: "What the runs came to", Rows: reached(r), Folded: true})
	return page
}

// seriesPage is the page of a sweep on real nodes.
func seriesPage(r series.Report, about report.Info, dir string) report.Series {
	page := report.Series{
		Info: about, Verdict: r.Verdict, Ops: r.Ops, OK: r.OK, Line: r.Summary() + ".", Repeat: about.Repeat(),
		Files:  []string{series.FileReport},
		Tables: []report.Table{{Name: "Faults", Rows: r.Kinds()}},
	}
	for _, run := range r.Runs {
		if run.Verdict == checker.Pass {
			continue
		}
		found := report.Finding{Name: fmt.Sprintf("seed %d", run.Seed), Verdict: run.Verdict,
			Ways: []report.Way{{To: "To do it again", Command: run.Repeat}}}
		for _, reason := range run.Reasons {
			found.Reasons = append(found.Reasons, reason.Text)
		}
		if run.Dir != "" && exists(report.Page(run.Dir)) {
			found.Page = report.Within(dir, report.Page(run.Dir))
		}
		page.Findings = append(page.Findings, found)
	}
	return page
}
