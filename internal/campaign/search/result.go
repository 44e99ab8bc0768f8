package search

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/campaign"
	"coup/internal/format"
	"coup/internal/judge/failure"
	"coup/internal/present/report"
	"coup/internal/run/runner"
	"coup/nemesis"
)

// A Result is the outcome of a search. Its JSON form is the content of FileClusters.
type Result struct {
	// Conclusion has the verdict of the whole search. It is stored like a series of runs, next to the directories
	// of the clusters, unless the result is Ordinary.
	runner.Conclusion `json:"-"`

	Schema    int           `json:"schema"` // 1
	KeepGoing bool          `json:"keep_going"`
	Workers   int           `json:"workers"`
	Duration  time.Duration `json:"duration_ns"` // as planned
	Repeat    string        `json:"repeat"`
	// Unfinished says why the search did not finish. It is empty if it did.
	Unfinished string    `json:"unfinished,omitempty"`
	Warnings   []string  `json:"warnings,omitempty"` // see Search.Overload
	Clusters   []Cluster `json:"clusters"`

	Known []checker.KnownFailure `json:"-"` // the entries that it was given

	info    report.Info
	started time.Time
	took    time.Duration
}

func newResult(s Search) Result {
	return Result{Schema: schema, KeepGoing: s.KeepGoing, Workers: s.Workers, Duration: s.Setup.Options.Duration,
		Repeat: s.Setup.Options.Repeat, Known: s.Setup.KnownFailures(), started: s.Now()}
}

// Ordinary reports whether the result comes from a single cluster without a failure.
func (r Result) Ordinary() bool { return r.Workers == 1 && len(r.Occurrences()) == 0 }

// searched reports whether the search went on past a failure. Otherwise each worker had one cluster, and all must pass.
func (r Result) searched() bool { return r.KeepGoing && len(r.Occurrences()) > 0 }

// Occurrences returns the failures of all clusters, in order, including repetitions.
func (r Result) Occurrences() (all []checker.Failure) {
	for _, c := range r.Clusters {
		for _, f := range c.Report.DistinctFailures {
			f.In, f.Reasons = report.Within(r.Dir, c.Dir), nil
			all = append(all, f)
		}
	}
	return all
}

// Unseen returns the known failures that no cluster showed.
func (r Result) Unseen() []checker.KnownFailure {
	seen := r.Occurrences()
	return slices.DeleteFunc(slices.Clone(r.Known), func(k checker.KnownFailure) bool {
		return slices.ContainsFunc(seen, func(f checker.Failure) bool { return failure.Matches(k, f) })
	})
}

func (r Result) allKnown() bool {
	return !slices.ContainsFunc(r.Occurrences(), func(f checker.Failure) bool { return f.Known == "" })
}

// enoughShare is the part of the duration that each worker's clusters must have tested properly for a search to pass.
// Without it, one short cluster that happened to miss the known failure would suffice.
const enoughShare = 4

func (r Result) workerTestedEnough(worker int) bool {
	var tested time.Duration
	for _, c := range r.Clusters {
		if c.Worker == worker && c.testedEnough() {
			tested += c.Took
		}
	}
	return tested > 0 && tested >= r.Duration/enoughShare
}

// everyWorker reports whether a condition holds for all workers.
func (r Result) everyWorker(holds func(worker int) bool) bool {
	for worker := range r.Workers {
		if !holds(worker) {
			return false
		}
	}
	return true
}

// distinctFailures returns one failure for each bug that the clusters probably showed.
func (r Result) distinctFailures() (distinct []checker.Failure) {
	all := r.Occurrences()
	for _, group := range failure.Distinguish(all) {
		f := all[group[0]]
		for _, i := range group[1:] {
			f.Symptoms += all[i].Symptoms
		}
		distinct = append(distinct, f)
	}
	return distinct
}

// gaps returns the reasons other than failures for which the search cannot pass.
func (r Result) gaps() (gaps []checker.Reason) {
	enough := r.searched() && r.everyWorker(r.workerTestedEnough)
	for _, c := range r.Clusters {
		add := func(reason checker.Reason) {
			reason.Text, reason.At = fmt.Sprintf("Cluster %d: %s", c.Number, reason.Text), 0
			reason.In = report.Within(r.Dir, c.Dir)
			gaps = append(gaps, reason)
		}
		for _, reason := range c.Report.Reasons {
			if c.counts(reason, enough) {
				add(reason)
			}
		}
		if c.Stopped && len(r.Occurrences()) == 0 {
			add(checker.Reason{Verdict: checker.Inconclusive, Checker: runner.NameRun,
				Text: "It was stopped, because another cluster seemed to fail."})
		}
	}
	inconclusive := func(text string) {
		gaps = append(gaps, checker.Reason{Verdict: checker.Inconclusive, Checker: checker.NameCoverage, Text: text})
	}
	switch {
	case r.Unfinished != "":
		inconclusive(r.Unfinished)
	case r.searched() && !enough && r.allKnown():
		inconclusive("All failures are known, but too little was tested besides them. Use a longer --duration, or " +
			"leave the faults that cause them out of --faults.")
	case !r.everyWorker(func(worker int) bool {
		return slices.ContainsFunc(r.Clusters, func(c Cluster) bool { return c.Worker == worker })
	}):
		inconclusive("Not every worker has a cluster in the record.")
	}
	return gaps
}

// combine returns the report of the whole search.
func (r Result) combine() checker.Report {
	var total campaign.Total
	for _, c := range r.Clusters {
		part := c.Report
		part.Scope = record.ScopeIn(part.Scope, report.Within(r.Dir, c.Dir))
		if total.Add(part); !r.searched() { // the clusters of a search that passes may have failed
			total.AddDetails(fmt.Sprint("Cluster ", c.Number), part)
		}
	}
	all := total.Report()
	all.DistinctFailures, all.Scope = r.distinctFailures(), r.withNotes(all.Scope)
	fails := func(f checker.Failure) bool { return f.Known == "" || !r.KeepGoing }
	for _, f := range all.DistinctFailures {
		if fails(f) {
			all.Reasons = append(all.Reasons, checker.Reason{Verdict: f.Verdict, Checker: f.Checker, Text: f.Proof[0],
				Details: f.Proof[1:], In: f.In})
		}
	}
	all.Reasons = append(all.Reasons, r.gaps()...)
	slices.SortStableFunc(all.Reasons, func(a, b checker.Reason) int { return checker.Compare(a.Verdict, b.Verdict) })
	for i, f := range all.DistinctFailures {
		isProof := func(r checker.Reason) bool { return r.In == f.In && r.Text == f.Proof[0] }
		if j := slices.IndexFunc(all.Reasons, isProof); j >= 0 && fails(f) {
			all.DistinctFailures[i].Reasons = []int{j}
		}
	}
	if len(all.Reasons) > 0 {
		all.Verdict = checker.Worst(all.Verdict, all.Reasons[0].Verdict)
	}
	all.Checkers = slices.Insert(all.Checkers, 0, checker.Result{Name: "runs", Verdict: all.Verdict, Summary: r.summary(all)})
	return all
}

// withNotes returns the merged scope of the clusters, with notes that name their cluster unless all have them.
func (r Result) withNotes(merged *checker.Scope) *checker.Scope {
	if merged == nil {
		return nil
	}
	scope := *merged
	scope.Notes = nil
	shared := slices.DeleteFunc(slices.Clone(merged.Notes), func(note string) bool {
		return slices.ContainsFunc(r.Clusters, func(c Cluster) bool {
			return c.Report.Scope != nil && !slices.Contains(c.Report.Scope.Notes, note)
		})
	})
	var urgent, others []string
	for _, c := range r.Clusters {
		if c.Report.Scope == nil {
			continue
		}
		for _, note := range nemesis.Without(c.Report.Scope.Notes, shared...) {
			if text := fmt.Sprintf("Cluster %d: %s", c.Number, note); strings.HasPrefix(note, stalledDisk) {
				urgent = append(urgent, text)
			} else {
				others = append(others, text)
			}
		}
	}
	if r.searched() && len(r.Clusters) > 1 { // its many clusters have too many notes of their own
		others = []string{"Clusters avoided the suspects of earlier failures, which may hide other bugs. The report of " +
			"each cluster has its own scope."}
	}
	scope.Note(slices.Concat(urgent, r.Warnings, shared, others)...)
	return &scope
}

// stalledDisk begins the note that reports a weakness of the system, and not only a limit of the test.
const stalledDisk = "The cluster waited for a stalled disk"

func (r Result) summary(all checker.Report) string {
	text := fmt.Sprintf("%s in %s", format.Of(len(r.Clusters), "cluster"), format.Time(r.took))
	if len(all.DistinctFailures) == 0 {
		return fmt.Sprintf("%s had %s and %s, and showed no failure.", text, format.Of(all.Stats.Invoked, "operation"),
			format.Of(injected(all), "fault"))
	}
	known := 0
	for _, f := range all.DistinctFailures {
		if f.Known != "" {
			known++
		}
	}
	return fmt.Sprintf("%s showed %s, %d of them known.", text, format.Of(len(all.DistinctFailures), "distinct failure"),
		known)
}

// injected returns the number of faults that were proven active.
func injected(r checker.Report) (n int) {
	for _, f := range r.Faults {
		n += f.Installed
	}
	return n
}

// Table returns a header row, followed by one row for each cluster. It gives the cause of each occurrence of a failure,
// because a distinct failure has only the most general one.
func (r Result) Table() [][]string {
	all := r.Occurrences()
	found := make([]string, len(all))
	for n, group := range failure.Distinguish(all) {
		for _, i := range group {
			found[i] = fmt.Sprintf("#%d (%s)", n+1, all[i].Cause)
		}
	}
	rows := [][]string{{"cluster", "verdict", "took", "faults", "run", "failures", "avoiding"}}
	for _, c := range r.Clusters {
		verdict, own := string(c.Report.Verdict), len(c.Report.DistinctFailures)
		if c.Stopped && c.Report.Verdict == checker.Inconclusive {
			verdict = "stopped"
		}
		rows = append(rows, []string{fmt.Sprint(c.Number), verdict, format.Time(c.Took), fmt.Sprint(injected(c.Report)),
			c.Name, strings.Join(found[:own], ", "), c.Avoiding})
		found = found[own:]
	}
	for i := range rows {
		if len(all) == 0 {
			rows[i] = rows[i][:5]
		} else if !r.KeepGoing {
			rows[i] = rows[i][:6]
		}
	}
	return rows
}
