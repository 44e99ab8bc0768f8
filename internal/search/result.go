package search

import (
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"time"

	"coup/checker"
	"coup/internal/failure"
	"coup/internal/format"
	"coup/internal/report"
	"coup/internal/runner"
)

// A Result is the outcome of a search.
type Result struct {
	// Conclusion has the verdict of the whole search. Its directory is that of a series of runs, next to the directories
	// of the clusters, unless the first cluster had no failure.
	runner.Conclusion
	Clusters []Cluster

	setup   runner.Setup
	started time.Time
	took    time.Duration
}

// Occurrences returns the failures of all clusters, in order, including repetitions.
func (r Result) Occurrences() (all []checker.Failure) {
	for _, c := range r.Clusters {
		all = append(all, c.Report.DistinctFailures...)
	}
	return all
}

// Unseen returns the known failures that no cluster showed.
func (r Result) Unseen() []checker.KnownFailure {
	seen := r.Occurrences()
	return slices.DeleteFunc(slices.Clone(r.setup.KnownFailures()), func(k checker.KnownFailure) bool {
		return slices.ContainsFunc(seen, func(f checker.Failure) bool { return failure.Matches(k, f) })
	})
}

func (r Result) allKnown() bool {
	return !slices.ContainsFunc(r.Occurrences(), func(f checker.Failure) bool { return f.Known == "" })
}

// enoughShare is the part of the duration that clusters must have tested properly for a search to pass. Without it, one
// short cluster that happened to miss the known failure would suffice.
const enoughShare = 4

func (r Result) testedEnough() bool {
	var tested time.Duration
	for _, c := range r.Clusters {
		if c.testedEnough() {
			tested += c.Took
		}
	}
	return tested > 0 && tested >= r.setup.Options.Duration/enoughShare
}

// combine returns the report of the whole search. unfinished, unless empty, says why the search did not finish.
func (r Result) combine(unfinished string) checker.Report {
	all := checker.Report{Verdict: checker.Pass, Reasons: []checker.Reason{}, Faults: []checker.FaultCount{}}
	var others []checker.Reason
	enough := r.testedEnough()
	for i, c := range r.Clusters {
		in := report.Within(r.Dir, c.Dir)
		all.Scope = all.Scope.Merge(c.Report.Scope)
		all.Stats.Invoked, all.Stats.OK = all.Stats.Invoked+c.Report.Stats.Invoked, all.Stats.OK+c.Report.Stats.OK
		for _, f := range c.Report.DistinctFailures {
			// A known failure and an unknown one with its signature stay apart.
			same := func(other checker.Failure) bool { return other.Signature == f.Signature && other.Known == f.Known }
			if j := slices.IndexFunc(all.DistinctFailures, same); j >= 0 {
				all.DistinctFailures[j].Symptoms += f.Symptoms
				continue
			}
			f.In, f.Reasons = in, nil
			all.DistinctFailures = append(all.DistinctFailures, f)
		}
		for _, reason := range c.Report.Reasons {
			if c.counts(reason, enough) {
				reason.Text, reason.In, reason.At = fmt.Sprintf("Cluster %d: %s", i+1, reason.Text), in, 0
				others = append(others, reason)
			}
		}
	}
	inconclusive := func(text string) {
		others = append(others, checker.Reason{Verdict: checker.Inconclusive, Checker: checker.NameCoverage, Text: text})
	}
	if unfinished != "" {
		inconclusive(unfinished)
	} else if !enough && r.allKnown() {
		inconclusive("All failures are known, but too little was tested besides them. Use a longer --duration, or " +
			"leave the faults that cause them out of --faults.")
	}
	for _, f := range all.DistinctFailures {
		if f.Known == "" {
			all.Reasons = append(all.Reasons, checker.Reason{Verdict: f.Verdict, Checker: f.Checker, Text: f.Proof[0],
				Details: f.Proof[1:], In: f.In})
		}
	}
	all.Reasons = append(all.Reasons, others...)
	slices.SortStableFunc(all.Reasons, func(a, b checker.Reason) int { return checker.Compare(a.Verdict, b.Verdict) })
	for i, f := range all.DistinctFailures {
		isProof := func(r checker.Reason) bool { return r.In == f.In && r.Text == f.Proof[0] }
		if j := slices.IndexFunc(all.Reasons, isProof); j >= 0 && f.Known == "" {
			all.DistinctFailures[i].Reasons = []int{j}
		}
	}
	if len(all.Reasons) > 0 {
		all.Verdict = all.Reasons[0].Verdict
	}
	if all.Scope != nil && len(r.Clusters) > 1 {
		scope := *all.Scope
		scope.Notes = slices.DeleteFunc(slices.Clone(scope.Notes), func(note string) bool { // most are about one cluster
			return slices.ContainsFunc(r.Clusters, func(c Cluster) bool {
				return c.Report.Scope != nil && !slices.Contains(c.Report.Scope.Notes, note)
			})
		})
		scope.Note("Clusters avoided the suspects of earlier failures, which may hide other bugs. The report of each " +
			"cluster has its own scope.")
		all.Scope = &scope
	}
	all.Checkers = []checker.Result{{Name: "runs", Verdict: all.Verdict, Summary: r.summary(all.DistinctFailures)}}
	return all
}

// counts reports whether a reason of the cluster, other than a failure, bears on the verdict of the search. enough says
// whether the clusters together have tested enough.
func (c Cluster) counts(reason checker.Reason, enough bool) bool {
	switch {
	case reason.Verdict == checker.Harness:
		return true
	case reason.Verdict != checker.Inconclusive:
		return false
	case c.stalled && reason.Checker == runner.NameRun: // an anomaly in the history does not explain a stall
		return !slices.ContainsFunc(c.Report.DistinctFailures, func(f checker.Failure) bool {
			return f.Verdict == checker.Unavailable || f.Checker == checker.NameProcesses
		})
	case len(c.Report.DistinctFailures) > 0: // a failure cuts everything short
		return false
	}
	onlyShort := reason.Checker == checker.NameCoverage || reason.Checker == runner.NameRun
	return !onlyShort || !enough
}

func (r Result) summary(failures []checker.Failure) string {
	known := 0
	for _, f := range failures {
		if f.Known != "" {
			known++
		}
	}
	return fmt.Sprintf("%s in %s showed %s, %d of them known.", format.Of(len(r.Clusters), "cluster"), format.Time(r.took),
		format.Of(len(failures), "distinct failure"), known)
}

// Table returns a header row, followed by one row for each cluster.
func (r Result) Table() [][]string {
	rows := [][]string{{"cluster", "verdict", "took", "run", "failures", "avoiding"}}
	for i, c := range r.Clusters {
		found := ""
		for _, f := range c.Report.DistinctFailures {
			if n := slices.IndexFunc(r.Report.DistinctFailures, func(other checker.Failure) bool {
				return other.Signature == f.Signature && other.Known == f.Known
			}); n >= 0 {
				found += fmt.Sprintf("#%d ", n+1)
			}
		}
		rows = append(rows, []string{fmt.Sprint(i + 1), string(c.Report.Verdict), format.Time(c.Took),
			filepath.Base(c.Dir), found, c.Avoiding})
	}
	return rows
}

// publish sets the conclusion and writes its reports. unfinished is as for combine.
func (r *Result) publish(unfinished string) {
	root := filepath.Join(r.setup.Options.Results, "runs")
	var err error
	if r.Dir == "" {
		r.Dir, err = report.MakeDirectory(filepath.Join(root, r.setup.Options.Name), r.started)
	}
	r.Report = r.combine(unfinished)
	info, noInfo := r.setup.Info(r.started)
	if r.Unwritten = errors.Join(err, noInfo); r.Unwritten != nil {
		return
	}
	info.Timeline.End = r.took
	series := report.Series{Info: info, Verdict: r.Report.Verdict, Checked: &r.Report, Line: r.Report.Checkers[0].Summary,
		Repeat: r.setup.Options.Repeat, Tables: []report.Table{{Name: "Clusters", Rows: r.Table()}}}
	for i, f := range r.Report.DistinctFailures {
		finding := report.Finding{Name: fmt.Sprintf("#%d %s", i+1, f.Title), Verdict: f.Verdict,
			Page: path.Join(f.In, "report.html"), Reasons: []string{f.Proof[0]}}
		for _, line := range report.FailureLines(f) {
			finding.Reasons = slices.Concat(finding.Reasons, []string{line.Label + ": " + line.Text}, line.Quotes)
		}
		series.Findings = append(series.Findings, finding)
	}
	for _, reason := range r.Report.Reasons {
		if reason.Verdict == checker.Harness || reason.Verdict == checker.Inconclusive {
			series.Notes = append(series.Notes, reason.Text)
		}
	}
	scope := [][]string{{"", "all clusters together"}}
	for _, line := range report.ScopeLines(r.Report.Scope, false) {
		scope = append(scope, []string{line.Label, line.Text})
	}
	series.Tables = append(series.Tables, report.Table{Name: "Scope", Rows: scope})
	r.Unwritten = series.Write(r.Dir)
	for _, c := range r.Clusters {
		r.Unwritten = errors.Join(r.Unwritten, c.Unwritten)
	}
	report.PointTo(root, r.Dir)
}
