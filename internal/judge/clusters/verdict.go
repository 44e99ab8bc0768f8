package clusters

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"coup/checker"
	"coup/checker/doubt"
	"coup/checker/record"
	"coup/cluster/outside"
	"coup/internal/judge/failure"
	"coup/internal/judge/outcome"
)

func (r Run) counted() []Cluster {
	return slices.DeleteFunc(slices.Clone(r.Clusters), func(c Cluster) bool { return r.Rule(c).Standing != Counts })
}

// Occurrences returns the failures of the clusters that count, in order, including repetitions.
func (r Run) Occurrences() []checker.Failure {
	all, _ := r.occurrences()
	return all
}

// occurrences also returns the reason that proves each failure.
func (r Run) occurrences() (all []checker.Failure, proofs []record.Reason) {
	for _, c := range r.counted() {
		for _, f := range c.Report.DistinctFailures {
			proof := record.Reason{Checker: f.Checker, Text: f.Title}
			if len(f.Reasons) > 0 && f.Reasons[0] < len(c.Report.Reasons) {
				proof = c.Report.Reasons[f.Reasons[0]]
			}
			if len(f.Proof) > 0 {
				proof.Text, proof.Details = f.Proof[0], f.Proof[1:]
			}
			if len(c.Outside) > 0 {
				f.Hint = cmp.Or(f.Hint, "Files of other clusters may be the cause: "+outside.Describe(c.Outside)+".")
			}
			proof.Verdict, proof.In, f.In, f.Reasons = f.Verdict, c.In, c.In, nil
			all, proofs = append(all, f), append(proofs, proof)
		}
	}
	return all, proofs
}

// Searched reports whether the run goes on past a failure. Otherwise each worker has one cluster, and all must pass.
func (r Run) Searched() bool {
	return r.KeepGoing &&
		slices.ContainsFunc(r.Clusters, func(c Cluster) bool { return len(c.Report.DistinctFailures) > 0 })
}

// AllKnown reports whether no failure that counts is new.
func (r Run) AllKnown() bool { return !slices.ContainsFunc(r.Occurrences(), isNew) }

// TestedEnough reports whether the clusters of a worker suffice for a pass in spite of known failures.
func (r Run) TestedEnough(worker int) bool {
	var tested time.Duration
	for _, c := range r.counted() {
		if c.Role == Planned && c.Worker == worker && c.testedEnough() {
			tested += c.Took
		}
	}
	return tested > 0 && tested >= r.Duration/outcome.EnoughShare
}

// testedEnough reports whether the cluster met all requirements of a run, apart from having failures, and whether all
// its anomalies were classified.
func (c Cluster) testedEnough() bool {
	return !c.Partial && !slices.ContainsFunc(c.Report.Reasons, func(r record.Reason) bool {
		return !failure.IsSymptom(r) || failure.HidesSymptoms(r) ||
			// These end a run early, and the verdict then omits its coverage gaps.
			r.Checker == checker.NameProcesses || r.Verdict == record.Unavailable && r.Checker != checker.NameCrashPoints
	}) && !slices.ContainsFunc(c.Report.Checkers, func(r checker.Result) bool {
		return r.Name == checker.NameCoverage && r.Skipped
	})
}

// everyWorker reports whether a condition holds for all workers.
func (r Run) everyWorker(holds func(worker int) bool) bool {
	for worker := range r.Workers {
		if !holds(worker) {
			return false
		}
	}
	return true
}

// bears reports whether a reason of the cluster, other than a failure, bears on the verdict of the run. enough says
// whether the clusters together have tested enough.
func (c Cluster) bears(reason record.Reason, enough bool) bool {
	switch {
	case failure.IsSymptom(reason):
		return len(c.Report.DistinctFailures) == 0
	case !isCutShort(reason):
		return true
	case c.Stalled && reason.Checker == checker.NameRun: // an anomaly in the history does not explain a stall
		return !slices.ContainsFunc(c.Report.DistinctFailures, func(f checker.Failure) bool {
			return f.Verdict == record.Unavailable || f.Checker == checker.NameProcesses
		})
	}
	madeUp := enough && (reason.Gap != "" || reason.Checker == checker.NameRun) // such as an untested essential
	return len(c.Report.DistinctFailures) == 0 && !c.Stopped && !madeUp
}

// gapsOf returns the reasons other than failures for which a cluster keeps the run from passing.
func (r Run) gapsOf(c Cluster, enough bool) (gaps []record.Reason) {
	switch standing := r.Rule(c).Standing; {
	case standing == Open, standing == Dismissed && c.Role == Planned: // it has not tested what it was to
		first := c.adverse()[0]
		return []record.Reason{{Verdict: record.Inconclusive, Checker: checker.NameRun, Text: r.Explain(c),
			Anomaly: first.Anomaly, Details: first.Details, In: c.In, Doubt: doubt.UnconfirmedCluster}}
	case standing != Counts:
		return nil
	case c.Role == Planned:
		gaps = slices.Clone(c.Report.Reasons)
	default:
		gaps = c.adverse()
	}
	gaps = slices.DeleteFunc(gaps, func(reason record.Reason) bool { return !c.bears(reason, enough) })
	if c.Stopped && c.Role == Planned && len(r.Occurrences()) == 0 {
		gaps = append(gaps, record.Reason{Verdict: record.Inconclusive, Checker: checker.NameRun,
			Text: "It was stopped, because another cluster seemed to fail."})
	}
	for i := range gaps {
		gaps[i].Text, gaps[i].At, gaps[i].In = fmt.Sprintf("Cluster %d: %s", c.Number, gaps[i].Text), 0, c.In
	}
	return gaps
}

// sufficesAsOneRun reports whether a run that was not asked to keep going had tested enough at its first failure.
func (r Run) sufficesAsOneRun() bool {
	counted := r.counted()
	i := slices.IndexFunc(counted, func(c Cluster) bool { return len(c.Report.DistinctFailures) > 0 })
	if !r.Implied || i < 0 {
		return false
	}
	first := outcome.Outcome{Kind: outcome.Run, Report: counted[i].Report, Lasted: counted[i].Lasted, Planned: r.Duration}
	return first.Shortfall() == ""
}

// gaps returns the reasons for which the run cannot pass that belong to no cluster.
func (r Run) gaps(enough bool) (gaps []record.Reason) {
	inconclusive := func(text string) {
		gaps = append(gaps, record.Reason{Verdict: record.Inconclusive, Checker: checker.NameCoverage, Text: text})
	}
	switch {
	case r.Unfinished != "":
		inconclusive(r.Unfinished)
	case r.Searched() && !enough && r.AllKnown() && len(r.Occurrences()) > 0 && !r.sufficesAsOneRun():
		inconclusive("All failures are known, but too little was tested besides them. Use a longer --duration, or " +
			"leave the faults that cause them out of --faults.")
	case !r.everyWorker(func(worker int) bool {
		return slices.ContainsFunc(r.Clusters, func(c Cluster) bool { return c.Role == Planned && c.Worker == worker })
	}):
		inconclusive("Not every worker has a cluster in the record.")
	}
	return gaps
}

// fails reports whether a failure fails the run.
func (r Run) fails(f checker.Failure) bool { return isNew(f) || !r.KeepGoing }

// Outcome returns the outcome of the run. Each part has the reasons that count, and a bug counts in only one cluster.
func (r Run) Outcome() outcome.Outcome {
	all, proofs := r.occurrences()
	proven := map[string][]record.Reason{} // by Cluster.In
	for _, group := range failure.Distinguish(all) {
		if first := all[group[0]]; r.fails(first) {
			proven[first.In] = append(proven[first.In], proofs[group[0]])
		}
	}
	enough := r.Searched() && r.everyWorker(r.TestedEnough)
	var parts []outcome.Outcome
	for _, c := range r.Clusters {
		reasons := append(proven[c.In], r.gapsOf(c, enough)...)
		delete(proven, c.In) // clusters without a directory share it
		parts = append(parts, outcome.OfReasons(fmt.Sprint("cluster ", c.Number), reasons))
	}
	parts = append(parts, outcome.OfReasons("all clusters", r.gaps(enough)))
	return outcome.Combine(r.Unfinished == "", parts...)
}

// Verdict returns a report that has only the verdict of the run, its reasons, and one failure for each bug that the
// clusters probably showed.
func (r Run) Verdict() checker.Report {
	whole := r.Outcome()
	report := checker.Report{Verdict: whole.Verdict, Reasons: []record.Reason{}}
	for _, part := range whole.Parts {
		report.Reasons = append(report.Reasons, part.Reasons...)
	}
	slices.SortStableFunc(report.Reasons, func(a, b record.Reason) int { return record.Compare(a.Verdict, b.Verdict) })
	all, proofs := r.occurrences()
	for _, group := range failure.Distinguish(all) {
		f := all[group[0]]
		for _, i := range group[1:] {
			f.Symptoms += all[i].Symptoms
		}
		if isProof := func(r record.Reason) bool { return r.In == f.In && r.Text == proofs[group[0]].Text }; r.fails(f) {
			f.Reasons = []int{slices.IndexFunc(report.Reasons, isProof)}
		}
		report.DistinctFailures = append(report.DistinctFailures, f)
	}
	return report
}

// Decisive returns the number of the cluster that stands for a run with a single planned one: that with the worst new
// failure, or else with the worst known one, or else the first.
func (r Run) Decisive() int {
	for _, has := range []func(Cluster) bool{Cluster.hasNewFailure, Cluster.failed} {
		if found := slices.DeleteFunc(r.counted(), func(c Cluster) bool { return !has(c) }); len(found) > 0 {
			return slices.MinFunc(found, func(a, b Cluster) int {
				return record.Compare(a.Report.Verdict, b.Report.Verdict)
			}).Number
		}
	}
	return 1
}

// Beside returns what the other clusters add to the reasons of the decisive one. If that has failed, its verdict
// stands, and they only point to what else went wrong.
func (r Run) Beside(decisive Cluster) (added []record.Reason) {
	for _, reason := range r.Verdict().Reasons {
		if reason.In == decisive.In || decisive.failed() && reason.In == "" {
			continue
		}
		if failure.IsSymptom(reason) {
			reason = record.Reason{Verdict: record.Inconclusive, In: reason.In, Anomaly: reason.Anomaly,
				Text: "Another cluster has failed too: " + reason.Text, Details: reason.Details}
		} else if decisive.failed() {
			reason.Verdict = record.Inconclusive
		}
		reason.Checker, reason.Rule, reason.In = checker.NameRun, "", cmp.Or(reason.In, ".")
		added = append(added, reason)
	}
	return added
}
