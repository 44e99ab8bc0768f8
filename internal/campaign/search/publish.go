package search

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"coup/checker/record"
	"coup/internal/judge"
	"coup/internal/judge/failure"
	"coup/internal/results/migrate"
	"coup/internal/results/report"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
)

// FileClusters is the file in the directory of a search from which its verdict can be derived again.
const FileClusters = rundir.FileClusters

// FileEntries is the file in the directory of a search that has the known-failure entries for its new failures.
const FileEntries = "known-failures.toml"

// publish sets the conclusion, writes its reports, and makes it the latest run.
func (r *Result) publish(setup runner.Setup) {
	root := filepath.Join(setup.Options.Results, "runs")
	for i, c := range r.Clusters {
		if c.Dir != "" {
			r.Clusters[i].Name = filepath.Base(c.Dir)
		}
	}
	if r.Single() {
		if r.publishSingle(); len(r.Clusters) > 1 && r.Dir != "" {
			rundir.PointTo(root, r.Dir)
			r.Unwritten = errors.Join(r.Unwritten, r.retract())
		}
		return
	}
	var err error
	if r.Grows { // it has gone on past a failure, so no cluster stands for it
		r.Grows, r.Dir = false, ""
		_ = r.retract() // at worst, the first cluster keeps doubts that its search has resolved
	}
	if r.Dir == "" {
		if r.info, err = setup.Info(r.started); err == nil {
			r.Dir, err = rundir.MakeDirectory(filepath.Join(root, setup.Options.Name), r.started)
		}
	}
	if r.Report, r.Unwritten = r.combine(), err; err != nil {
		return
	}
	r.Unwritten = errors.Join(rundir.WriteJSON(filepath.Join(r.Dir, FileClusters), r), r.write())
	rundir.PointTo(root, r.Dir)
}

// write writes the reports of the conclusion. The error also covers the clusters' reports.
func (r *Result) write() error {
	r.info.Timeline.End = r.took
	clusters := report.Table{Name: "Clusters", Rows: r.Table(), Pages: map[int]string{}}
	var unwritten error
	for i, c := range r.Clusters {
		if unwritten = errors.Join(unwritten, c.Unwritten); c.Dir != "" {
			clusters.Pages[i+1] = path.Join(report.Within(r.Dir, c.Dir), "report.html")
		}
	}
	series := report.Series{Info: r.info, Verdict: r.Report.Verdict, Checked: &r.Report,
		Answers: report.Answers(r.Dir, r.Report),
		Line:    r.Report.Checkers[0].Summary, Repeat: r.Repeat, Tables: []report.Table{clusters}}
	for i, f := range r.Report.DistinctFailures {
		finding := report.Finding{Name: fmt.Sprintf("#%d %s", i+1, f.Title), Verdict: f.Verdict,
			Page: path.Join(f.In, "report.html"), Reasons: []string{f.Proof[0]}}
		for _, line := range report.FailureLines(f) {
			finding.Reasons = append(append(finding.Reasons, line.Label+": "+line.Text), line.Quotes...)
		}
		series.Findings = append(series.Findings, finding)
	}
	for _, reason := range r.Report.Reasons {
		if reason.Verdict == record.Harness || reason.Verdict == record.Inconclusive {
			series.Notes = append(series.Notes, reason.Text)
		}
	}
	series.Tables = append(series.Tables, report.ScopeTable(r.Report.Scope, "clusters"))
	return errors.Join(series.Write(r.Dir), r.writeEntries(), unwritten)
}

func (r *Result) writeEntries() error {
	file, lines := filepath.Join(r.Dir, FileEntries), failure.Entries(r.Occurrences())
	if len(lines) == 0 {
		return os.RemoveAll(file)
	}
	return os.WriteFile(file, []byte(strings.Join(lines, "\n")+"\n"), 0o644)
}

// Exists reports whether dir is the directory of a search. A cluster that stands for one is an ordinary run once it has
// been copied without the others. Its record has what they added.
func Exists(dir string) bool {
	missing := func(path string) bool {
		_, err := os.Stat(path)
		return err != nil
	}
	r, err := Load(dir)
	if err != nil || !r.Grows {
		return !missing(filepath.Join(dir, FileClusters))
	}
	return slices.ContainsFunc(r.Clusters, func(c Cluster) bool { return c.Name == filepath.Base(dir) }) &&
		!slices.ContainsFunc(r.Clusters, func(c Cluster) bool { return c.Dir != "" && missing(c.Dir) })
}

// Load reads the record of the search in dir. The result and its clusters have their directories, but no reports.
func Load(dir string) (r Result, err error) {
	err = rundir.ReadBounded(filepath.Join(dir, FileClusters), "clusters", maxClusters, migrate.Clusters.Into(&r))
	if err != nil {
		return r, fmt.Errorf("%s: %w", FileClusters, err)
	}
	if !r.Grows {
		if r.info, err = rundir.LoadSeries(dir); err != nil {
			return r, err
		}
	}
	if r.Workers < 1 || r.Workers > MaxWorkers {
		return r, fmt.Errorf("%s: %d is not a valid number of workers", FileClusters, r.Workers)
	}
	if len(r.Clusters) == 0 && r.Grows {
		return r, fmt.Errorf("%s lists no cluster", FileClusters)
	}
	r.Dir, r.Known, r.took = dir, r.info.Known, r.info.Timeline.End
	for i, c := range r.Clusters {
		if c.Problem != nil {
			r.Clusters[i].Conclusion = concludedBy(*c.Problem)
		} else if !filepath.IsLocal(c.Name) {
			return r, fmt.Errorf("%s: %q is not the name of a run", FileClusters, c.Name)
		} else {
			r.Clusters[i].Dir = filepath.Join(filepath.Dir(dir), c.Name)
		}
	}
	return r, nil
}

// Check checks each cluster of the search in dir again, and rewrites all reports. If a cluster cannot be checked, it
// returns an error and leaves the verdict of the search unchanged.
func Check(ctx context.Context, dir string) (Result, error) {
	r, err := Load(dir)
	if err != nil {
		return r, err
	}
	for i := range r.Clusters {
		c := &r.Clusters[i]
		if c.Dir == "" {
			continue
		}
		c.Report, c.Unwritten = report.Check(ctx, c.Dir)
		if _, valid := errors.AsType[*rundir.UnwrittenError](c.Unwritten); c.Unwritten != nil && !valid {
			return r, fmt.Errorf("cluster %d: %w", c.Number, c.Unwritten)
		}
		supplemented := slices.ContainsFunc(c.Report.Reasons, func(r record.Reason) bool { return r.In != "" })
		if r.Grows && (c.Number == 1 || supplemented) { // its record has the earlier result of the others
			stored, err := rundir.Read(c.Dir)
			if err != nil {
				return r, err
			}
			stored.Info.Supplement(nil, nil)
			c.Report = judge.Verdict(ctx, stored, judge.Options{}).Report
		}
	}
	if r.Grows {
		r.publishSingle()
		return r, nil
	}
	r.Report = r.combine()
	r.Unwritten = r.write()
	return r, nil
}
