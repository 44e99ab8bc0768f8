package search

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/campaign"
	"coup/internal/format"
	"coup/internal/judge/clusters"
	"coup/internal/judge/failure"
	"coup/internal/judge/outcome"
	"coup/internal/results/migrate"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
	"coup/nemesis"
	"coup/systems/findings"
)

// A Result is the outcome of a search. Its JSON form is the content of FileClusters.
type Result struct {
	// Conclusion has the verdict of the whole search. It is stored like a series of runs, next to the directories
	// of the clusters, unless one of them stands for it; see Single.
	runner.Conclusion `json:"-"`

	Schema    int           `json:"schema"`
	Grows     bool          `json:"grows,omitempty"`
	KeepGoing bool          `json:"keep_going"`
	Implied   bool          `json:"implied,omitempty"`
	Workers   int           `json:"workers"`
	Duration  time.Duration `json:"duration_ns"` // as planned
	Repeat    string        `json:"repeat"`
	// Unfinished says why the search did not finish. It is empty if it did.
	Unfinished string    `json:"unfinished,omitempty"`
	Warnings   []string  `json:"warnings,omitempty"` // about an overloaded machine
	Clusters   []Cluster `json:"clusters"`

	Known []checker.KnownFailure `json:"-"` // the entries that it was given

	info    rundir.Info
	started time.Time
	took    time.Duration
}

func newResult(s Search) Result {
	return Result{Schema: migrate.Clusters.Version, KeepGoing: s.KeepGoing, Workers: s.Workers,
		Duration: s.Setup.Options.Duration,
		Repeat:   s.Setup.Options.Repeat, Known: s.Setup.KnownFailures(), started: s.Now(), Grows: s.Grows,
		Implied: s.Implied}
}

// record returns the input of the judge.
func (r Result) record() clusters.Run {
	run := clusters.Run{KeepGoing: r.KeepGoing, Workers: r.Workers, Duration: r.Duration, Unfinished: r.Unfinished,
		Implied: r.Implied}
	for _, c := range r.Clusters {
		run.Clusters = append(run.Clusters, c.record())
	}
	return run
}

func (c Cluster) record() clusters.Cluster {
	judged := clusters.Cluster{Facts: c.Facts, Report: c.Report}
	if c.Dir != "" { // the directories of a search are next to each other
		judged.In = "../" + filepath.Base(c.Dir)
	}
	return judged
}

// Outcome returns the outcome of the search, with a part for each cluster.
func (r Result) Outcome() outcome.Outcome {
	whole := outcome.OfRun(r.Dir, r.Report)
	whole.Parts = r.record().Outcome().Parts
	return whole
}

// Rule returns whether one of the clusters counts.
func (r Result) Rule(c Cluster) clusters.Ruling { return r.record().Rule(c.record()) }

// Single reports whether the search had one planned cluster. Its conclusion is then that of an ordinary run: of the
// decisive cluster, with what the others add. Dir is empty if that cluster has no record.
func (r Result) Single() bool { return r.Workers == 1 && !r.record().Searched() }

// Occurrences returns the failures that count, in order, including repetitions.
func (r Result) Occurrences() []checker.Failure { return r.record().Occurrences() }

// Unseen returns the known failures that no cluster showed, although the faults that cause them were injected. It
// returns none unless a cluster has passed, or has served under a fault.
func (r Result) Unseen() []checker.KnownFailure {
	if !slices.ContainsFunc(r.Clusters, func(c Cluster) bool {
		return c.Report.Verdict == record.Pass || c.Report.Stats.OK > 0 && injected(c.Report) > 0
	}) {
		return nil
	}
	seen := r.Occurrences()
	var causes []string
	for _, c := range r.Clusters {
		if c.Dir != "" && len(r.Known) > 0 {
			_, events, _ := rundir.LoadFaults(c.Dir) // no record, no advice
			causes = append(causes, failure.InjectedCauses(events)...)
		}
	}
	return slices.DeleteFunc(slices.Clone(r.Known), func(k checker.KnownFailure) bool {
		return findings.IsOwn(k) || !failure.CouldOccur(k, causes) ||
			slices.ContainsFunc(seen, func(f checker.Failure) bool { return failure.Matches(k, f) })
	})
}

// combine returns the report of the whole search.
func (r Result) combine() checker.Report {
	var total, searched campaign.Total
	run := r.record()
	for _, c := range run.Clusters {
		part := c.Report
		if part.Scope = record.ScopeIn(part.Scope, c.In); run.Rule(c).Standing != clusters.Counts {
			continue
		}
		if total.Add(part); !run.Searched() { // the clusters of a search that passes may have failed
			total.AddDetails(fmt.Sprint("Cluster ", c.Number), part)
		} else {
			searched.AddDetails(fmt.Sprint("Cluster ", c.Number), checker.Report{Checkers: part.Checkers})
			for _, f := range part.Faults {
				f.Verdict, f.Reasons = record.Pass, nil // the reasons of the search have those that count
				total.AddFault(f)
			}
		}
	}
	all, judged := total.Report(), run.Verdict()
	all.Verdict, all.Reasons, all.DistinctFailures = judged.Verdict, judged.Reasons, judged.DistinctFailures
	all.Scope = r.withNotes(all.Scope)
	for _, worst := range searched.Report().Checkers {
		if worst.Verdict == record.Pass { // the reasons of the search have the other results that count
			all.Checkers = append(all.Checkers, worst)
		}
	}
	all.Checkers = slices.Insert(all.Checkers, 0, checker.Result{Name: "runs", Verdict: all.Verdict, Summary: r.summary(all)})
	return all
}

// withNotes returns the merged scope of the clusters, with notes that name their cluster unless all have them.
func (r Result) withNotes(merged *record.Scope) *record.Scope {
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
			text := fmt.Sprintf("Cluster %d: %s", c.Number, note)
			switch c.Report.Scope.NoteKinds[note] {
			case record.NoteWeakness:
				urgent = append(urgent, text)
			case record.NoteDetail: // the cluster's own report has it
			default:
				others = append(others, text)
			}
		}
	}
	if r.record().Searched() && len(r.Clusters) > 1 { // its many clusters have too many notes of their own
		others = []string{"Clusters avoided the suspects of earlier failures, which may hide other bugs. The report of " +
			"each cluster has its own scope."}
	}
	scope.Note(slices.Concat(urgent, r.Warnings, shared, others)...)
	record.Warn(&scope, slices.Concat(r.Warnings, record.Warnings(merged))...)
	return &scope
}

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
		if c.Stopped && c.Report.Verdict == record.Inconclusive {
			verdict = "stopped"
		}
		name := fmt.Sprint(c.Number)
		if c.Confirms > 0 {
			name += fmt.Sprintf(" (%s of %d)", c.Role, c.Confirms)
		}
		if standing := r.Rule(c).Standing; standing != clusters.Counts {
			verdict, own = cmp.Or(standing.Label(), verdict), 0
		}
		rows = append(rows, []string{name, verdict, format.Time(c.Took), fmt.Sprint(injected(c.Report)),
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
