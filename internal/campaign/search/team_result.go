package search

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/faultname"
	"coup/internal/format"
	"coup/internal/judge/failure"
	"coup/internal/present/report"
	"coup/internal/run/runner"
	"coup/nemesis"
)

// A TeamResult is the outcome of a Team.
type TeamResult struct {
	// Conclusion is that of the cluster that decides the verdict: the one that failed, or else the first. The scope of a
	// pass includes the additional clusters that passed. Dir is empty if the first cluster has no record.
	runner.Conclusion
	Decisive int           // the number of that cluster
	Clusters []TeamCluster // in the order in which they started

	err     error
	outside string // see Member.outside
	first   string // see Member.firstRun
}

// A TeamCluster is the result of one cluster of a Team.
type TeamCluster struct {
	Cluster
	Nodes int
	// Ignored says why an additional cluster has no bearing on the run, as a clause. It is empty if it has.
	Ignored string

	order   int  // in which it ended
	smaller bool // it had fewer nodes than the first
	// readOnly means that its record mentions a read-only file, and confined that the record of the first does not.
	readOnly, confined bool
	// doubt says why its limits may explain its failures although nothing proves that, as a clause. undersized means that
	// the limit is its size, and not a refused write.
	doubt      string
	undersized bool
}

// add takes in a cluster that has ended, and returns its result so far. stopped means that another has failed.
func (r *TeamResult) add(c Cluster, nodes, planned int, err error, stopped bool) TeamCluster {
	if _, invalid := errors.AsType[*runner.OptionError](err); invalid && c.Number == 1 {
		r.err = err
	}
	if err != nil {
		c.withoutVerdict(err)
	}
	c.Stopped = stopped && c.Report.Verdict == checker.Inconclusive
	r.Clusters = append(r.Clusters, TeamCluster{Cluster: c, Nodes: nodes, order: len(r.Clusters), smaller: nodes < planned,
		readOnly: c.Number > 1 && mentionsReadOnly(c.Dir)})
	// A later cluster can show that an earlier one was large enough, or that it logged nothing unusual.
	shown := r.tolerance()
	routine := slices.ContainsFunc(r.Clusters, func(c TeamCluster) bool { return c.readOnly }) &&
		mentionsReadOnly(r.first)
	for i := range r.Clusters {
		c := &r.Clusters[i]
		c.confined = c.readOnly && !routine
		c.doubt = c.suspectedWrite(r.outside)
		if c.undersized = c.doubt == "" && !c.confined && shown == lostAnyNode && c.mayLackVotes(); c.undersized {
			c.doubt = c.sizeExcuse()
		}
		c.Ignored = c.whyIgnored(shown)
	}
	return r.Clusters[len(r.Clusters)-1]
}

// suspectedWrite returns why a refused write may explain the failures of the cluster, or "" if it cannot or certainly
// does. outside describes what the first cluster has written outside {data}, if anything.
func (c TeamCluster) suspectedWrite(outside string) string {
	switch {
	case c.Number == 1 || c.confined || !c.blames():
		return ""
	case outside != "":
		return outside + ", which only the first cluster may"
	case c.readOnly || slices.ContainsFunc(c.Report.DistinctFailures, func(f checker.Failure) bool {
		return mayShowRefusedWrite(f, c.Dir)
	}):
		return "it may have tried to write outside {data}, which only the first cluster may"
	}
	return ""
}

// whyIgnored returns the value of Ignored, given what the smaller clusters have survived.
func (c TeamCluster) whyIgnored(shown tolerance) string {
	switch {
	case c.Number == 1:
		return ""
	case c.confined:
		return "it tried to write outside {data}, which only the first cluster may"
	case c.doubt != "":
		return c.doubt
	case c.Stopped:
		return "it was stopped after another had failed"
	case c.Report.Stats.OK == 0:
		return "it never served a request"
	case c.mayNeedMoreNodes() && shown == lostNoNode:
		return c.sizeExcuse()
	case c.Report.Verdict == checker.Pass && (c.Report.Scope == nil || len(c.Report.Scope.Injected) == 0):
		return "it ended before its first fault"
	case c.blames() || c.Report.Verdict == checker.Pass:
		return ""
	case c.Report.Verdict == checker.Harness:
		return "it ended with a harness error"
	}
	return "it was inconclusive"
}

func (c TeamCluster) counts() bool { return c.Ignored == "" }

func (c TeamCluster) has(v checker.Verdict) bool {
	return slices.ContainsFunc(c.Report.Reasons, func(r checker.Reason) bool { return r.Verdict == v })
}

// blames reports whether the cluster has found fault with the system. A harness error, such as a client program that
// exits, may explain an outage.
func (c TeamCluster) blames() bool {
	return c.has(checker.Violation) || c.has(checker.Unavailable) && c.Report.Verdict != checker.Harness
}

// failed reports whether a failure has decided the run. A known one has not: another cluster may find a new one.
func (r *TeamResult) failed() bool {
	return slices.ContainsFunc(r.Clusters, func(c TeamCluster) bool { return c.counts() && c.news() > 0 })
}

// conclude chooses the decisive cluster, and makes it the latest run in a results directory.
func (r TeamResult) conclude(results string) (TeamResult, error) {
	slices.SortFunc(r.Clusters, func(a, b TeamCluster) int { return a.Number - b.Number })
	candidates := slices.DeleteFunc(slices.Clone(r.Clusters), func(c TeamCluster) bool {
		return c.Number > 1 && !(c.counts() && c.blames())
	})
	decisive := slices.MinFunc(candidates, func(a, b TeamCluster) int {
		return cmp.Or(b.news()-a.news(), checker.Compare(a.Report.Verdict, b.Report.Verdict), a.order-b.order)
	})
	r.Conclusion, r.Decisive = decisive.Conclusion, decisive.Number
	if r.err != nil || len(r.Clusters) == 1 || r.Dir == "" {
		return r, r.err
	}
	report.PointTo(filepath.Join(results, "runs"), r.Dir)
	// The first cluster is inconclusive if it was stopped for a failure that it has then put in doubt.
	if doubts := r.doubts(); r.Report.Verdict == checker.Pass ||
		r.Report.Verdict == checker.Inconclusive && len(doubts) > 0 {
		added := r.addedScope()
		r.Report = report.Supplemented(r.Report, added, doubts)
		r.Unwritten = errors.Join(r.Unwritten, report.Supplement(r.Dir, added, doubts))
	}
	return r, nil
}

// doubts returns a reason for each cluster that does not count, but may have shown a bug. A refused write that is
// certain explains an outage, a failed start, and a crash that mentions it. Wrong data may come from the first
// cluster's files, but may just as well be a bug.
func (r TeamResult) doubts() (all []checker.Reason) {
	for _, c := range r.Clusters {
		if c.doubt != "" || c.confined && slices.ContainsFunc(c.Report.DistinctFailures, func(f checker.Failure) bool {
			explained := failure.IsCrash(f) && (c.Report.Stats.OK == 0 || showsRefusedWrite(f, c.Report.Reasons))
			return f.Verdict == checker.Violation && !explained
		}) {
			all = append(all, checker.Reason{Verdict: checker.Inconclusive, Checker: runner.NameRun, Text: c.WhyIgnored()})
		}
	}
	return all
}

// news returns 1 if the cluster has a failure that is not known, and otherwise 0.
func (c TeamCluster) news() int {
	isNew := func(f checker.Failure) bool { return f.Known == "" }
	if all := c.Report.DistinctFailures; c.blames() && (len(all) == 0 || slices.ContainsFunc(all, isNew)) {
		return 1
	}
	return 0
}

// addedScope returns what the additional clusters add to the scope of the first.
func (r TeamResult) addedScope() *checker.Scope {
	first := cmp.Or(r.Report.Scope, new(checker.Scope))
	added := &checker.Scope{UntestedClasses: first.UntestedClasses, SkippedChecks: first.SkippedChecks}
	var passed, notes, limits []string
	known := append(slices.Clone(first.Notes), runner.NoteAdditional)
	for _, c := range r.Clusters[1:] {
		if !c.counts() {
			notes = append(notes, c.WhyIgnored())
		} else if c.Report.Scope != nil {
			own := *record.ScopeIn(c.Report.Scope, report.Within(r.Dir, c.Dir))
			// Its faults join the scope, and so must the notes that limit them.
			for _, note := range nemesis.Without(own.Notes, known...) {
				if text := fmt.Sprintf("Cluster %d: %s", c.Number, note); strings.HasPrefix(note, stalledDisk) {
					notes = append(notes, text)
				} else if !describesSchedule(note) {
					limits, known = append(limits, text), append(known, note)
				}
			}
			own.Notes, own.Skipped = nil, nil
			added, passed = added.Merge(&own), append(passed, filepath.Base(c.Dir))
		}
	}
	if len(passed) > 0 {
		text := fmt.Sprintf("The scope includes %s of %s, which passed too: %s.", format.Of(len(passed), "more cluster"),
			format.Of(r.Clusters[1].Nodes, "node"), strings.Join(passed, ", "))
		if only := nemesis.Without(added.Injected, first.Injected...); len(only) > 0 {
			text += " The first cluster did not get " + strings.Join(faultname.AllPrinted(only), ", ") + "."
		}
		added.Note(text)
	}
	added.Note(append(notes, limits...)...)
	return added
}

// describesSchedule reports whether a note says only how far one cluster's schedule got.
func describesSchedule(note string) bool {
	return slices.ContainsFunc([]string{"The adaptive schedule ", "The strategy "},
		func(prefix string) bool { return strings.HasPrefix(note, prefix) })
}

// WhyIgnored returns a sentence about a cluster that has no bearing on the run.
func (c TeamCluster) WhyIgnored() string {
	name := fmt.Sprint("Cluster ", c.Number)
	if c.Dir != "" {
		name += " (" + filepath.Base(c.Dir) + ")"
	}
	text := name + " does not count, because " + c.Ignored + "."
	switch failures := c.Report.DistinctFailures; {
	case len(failures) > 0:
		text += " Its failure was: " + failures[0].Title + "."
	case !c.confined && !c.Stopped && len(c.Report.Reasons) > 0:
		text += " " + c.Report.Reasons[0].Text
	}
	if c.doubt != "" && !c.undersized || c.confined && c.blames() {
		text += " Run with --workers 1 to see whether the write caused that."
	}
	return text
}
