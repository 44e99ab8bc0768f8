package archive

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"coup/checker"
	"coup/internal/results/failurerecord"
	"coup/internal/spec"
)

// A FailureGroup sums up the runs of one system that showed one signature.
type FailureGroup struct {
	System     string    `json:"system"`
	SystemName string    `json:"system_name"` // see Run.Called
	Signature  string    `json:"signature"`
	Title      string    `json:"title"`           // in the latest of those runs
	Known      string    `json:"known,omitempty"` // the link, if all of those runs list it as known
	Runs       int       `json:"runs"`            // that showed it
	Of         int       `json:"of"`              // runs of the system that have a verdict
	First      time.Time `json:"first"`
	Last       time.Time `json:"last"`
	FirstRun   string    `json:"first_run"` // see Run.Name
	LastRun    string    `json:"last_run"`
	// The remaining fields are empty unless the record of failures has an entry for it.
	ID         string              `json:"id,omitempty"`
	State      failurerecord.State `json:"state,omitempty"`
	Reproducer string              `json:"reproducer,omitempty"` // a run directory
}

// Rate formats how often the failure occurred.
func (g FailureGroup) Rate() string {
	return fmt.Sprintf("%d of %d (%.0f%%)", g.Runs, g.Of, 100*float64(g.Runs)/float64(max(g.Of, 1)))
}

// groupFailures groups runs by system and signature, with the latest failure first. runs must be ordered as by List.
// It omits the summary of a series, whose runs are listed themselves.
func groupFailures(runs []Run) []FailureGroup {
	groups, index, totals := []FailureGroup{}, map[[3]string]int{}, map[[2]string]int{}
	for _, r := range runs {
		if r.series || r.Verdict == UnderWay || r.Verdict == notChecked {
			continue
		}
		totals[[2]string{r.System, r.Called()}]++
		for _, f := range r.failures {
			key := [3]string{r.System, r.Called(), f.Signature}
			if _, seen := index[key]; !seen {
				index[key] = len(groups)
				groups = append(groups, FailureGroup{System: r.System, SystemName: r.Called(), Signature: f.Signature,
					Title: f.Title, Known: f.Known, Last: r.Started, LastRun: r.Name})
			}
			g := &groups[index[key]]
			if g.Runs, g.First, g.FirstRun = g.Runs+1, r.Started, r.Name; f.Known == "" {
				g.Known = ""
			}
		}
	}
	for i := range groups {
		groups[i].Of = totals[[2]string{groups[i].System, groups[i].SystemName}]
	}
	slices.SortStableFunc(groups, func(a, b FailureGroup) int { return cmp.Compare(b.Last.UnixNano(), a.Last.UnixNano()) })
	return groups
}

// Failures returns the entries of a record that have shown since a time, the most urgent first. It adds the groups of
// the runs whose failures the record lacks, such as those of Go tests and those that precede it.
func Failures(record *failurerecord.Record, runs []Run, since time.Time) []FailureGroup {
	all, rest := []FailureGroup{}, groupFailures(runs)
	for _, e := range record.Sorted(time.Time{}) {
		if e.Last.At.Before(since) {
			continue
		}
		f := e.Failure()
		all = append(all, FailureGroup{System: cmp.Or(e.System.File, e.System.Name), SystemName: e.System.Name,
			Signature: f.Signature, Title: f.Title, Known: f.Known, Runs: e.Runs,
			Of:    max(record.History(e.System).Runs, e.Of+e.Absent),
			First: e.First.At, Last: e.Last.At, FirstRun: e.First.Run, LastRun: e.Last.Run,
			ID: e.ID, State: record.State(e, time.Time{}), Reproducer: record.Evidence(e)})
		rest = slices.DeleteFunc(rest, func(g FailureGroup) bool {
			// A later run that the record has not seen, such as a replay, must not pass for known or fixed.
			contradicts := g.Last.After(e.Last.At) && (e.Fixed != nil || g.Known != f.Known)
			return g.isOf(e.System) && g.Signature == f.Signature && !contradicts
		})
	}
	return append(all, rest...)
}

// isOf reports whether the group's runs tested a system. One without a name is named after its file.
func (g FailureGroup) isOf(s failurerecord.System) bool {
	name, _, _ := strings.Cut(g.SystemName, "@")
	return name == s.Name || strings.EqualFold(filepath.Base(name), s.Name+".toml")
}

// Observe adds a test to the record of a results directory. A failure is not new if stored runs showed it before the
// record was started, so those count as its first sightings.
func Observe(results string, record *failurerecord.Record, test *failurerecord.Test) {
	record.Observe(test)
	earlier := sync.OnceValue(func() []FailureGroup {
		runs, _ := List(results) // without them, the failure is new
		return groupFailures(slices.DeleteFunc(runs, func(r Run) bool {
			configuration := spec.Parse(r.command).Only(spec.Configuration).Key()
			return !r.Started.Add(r.Length).Before(record.Since) || !configuration.Equal(test.Configuration(), test.Declared)
		}))
	})
	for _, e := range record.Entries {
		if !e.First.At.Equal(test.At) {
			continue
		}
		for _, g := range earlier() {
			if !g.isOf(e.System) || g.Signature != e.Failure().Signature {
				continue
			}
			e.Runs += g.Runs
			e.Of += max(g.Of, g.Runs)
			e.LastGood = nil
			if g.First.Before(e.First.At) {
				e.First = failurerecord.Moment{At: g.First, Run: g.FirstRun}
			}
		}
	}
}

// setFailures records the distinct failures of a run's verdict.
func (r *Run) setFailures(failures []checker.Failure) {
	for _, f := range failures {
		r.Signatures = append(r.Signatures, f.Signature)
		r.failures = append(r.failures, checker.Failure{Signature: f.Signature, Title: f.Title, Known: f.Known})
	}
}
