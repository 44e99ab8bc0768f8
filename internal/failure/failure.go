// Package failure turns the reasons of a verdict into distinct failures.
//
// [Group] classifies each violation and outage by its symptom, and gives it a signature that is the same in every run
// that shows it. It ranks the faults that may have caused it, and quotes the log lines that only followed them. It
// needs nothing but the record of the run, and knows nothing about the system under test.
//
// [Label] matches failures against a list of known ones.
package failure

import (
	"cmp"
	"io/fs"
	"slices"
	"time"

	"coup/checker"
	"coup/history"
	"coup/nemesis"
)

// A Run is the record from which failures are derived. Any part may be missing.
type Run struct {
	Members []string // the initial nodes
	Ops     []history.Op
	Events  []nemesis.Event
	Logs    Logs
	Known   []checker.KnownFailure
}

// Logs gives access to the logs of a run's nodes.
type Logs struct {
	Dir fs.FS // holds nodes/NODE/*.log; nil if there are no logs
	// Sizes holds, by fault ID and path in Dir, the length of each log once the fault had been injected.
	Sizes map[int]map[string]int64
	// Time returns the time of a line on the run's clock. It locates the faults that have no Sizes, and may be nil.
	Time func(line string) (at time.Duration, ok bool)
}

// NoFault is the cause of a failure that has no suspect.
const NoFault = "no fault"

// IsSymptom reports whether a reason belongs to a failure, as opposed to saying that the test was incomplete.
func IsSymptom(r checker.Reason) bool {
	return r.Verdict == checker.Violation || r.Verdict == checker.Unavailable
}

// Group returns the distinct failures among the reasons of a verdict, the most severe and earliest first. It labels
// those that are known.
func Group(reasons []checker.Reason, run Run) []checker.Failure {
	var symptoms []*symptom
	var faults []*fault
	var nodes []string
	for i, reason := range reasons {
		if !IsSymptom(reason) {
			continue
		}
		if symptoms == nil {
			faults, nodes = joinFaults(run.Events), run.nodes()
		}
		symptoms = append(symptoms, classify(i, reason, nodes))
	}
	for _, firstStart := range []bool{true, false} { // the failed first starts decide which faults the others can have
		for _, s := range symptoms {
			if s.firstStart != firstStart {
				continue
			}
			if s.suspects = rank(s, faults); firstStart && s.suspect() != nil {
				s.suspect().discarded = true
			}
		}
	}
	addCircumstances(symptoms, run)
	slices.SortStableFunc(symptoms, func(a, b *symptom) int {
		return cmp.Or(cmp.Compare(a.role, b.role), cmp.Compare(a.strength(), b.strength()), cmp.Compare(a.at, b.at))
	})
	var groups [][]*symptom
	known := knownSymptoms{run: run, faults: faults, alone: map[*symptom]checker.Failure{}}
	for _, s := range symptoms {
		i := s.findGroup(groups, known)
		if i < 0 {
			groups = append(groups, []*symptom{s})
		} else {
			groups[i] = append(groups[i], s)
		}
	}
	slices.SortStableFunc(groups, func(a, b []*symptom) int {
		return cmp.Or(checker.Compare(a[0].Verdict, b[0].Verdict), cmp.Compare(a[0].at, b[0].at))
	})
	var failures []checker.Failure
	for _, group := range groups {
		failures = append(failures, describe(group, faults, run))
	}
	Label(failures, run.Known)
	return failures
}

// findGroup returns the index of the group that s belongs to, or -1.
func (s *symptom) findGroup(groups [][]*symptom, known knownSymptoms) int {
	same := slices.IndexFunc(groups, func(g []*symptom) bool {
		return g[0].signature() == s.signature() && !known.wouldHide(g[0], s)
	})
	cause := slices.IndexFunc(groups, func(g []*symptom) bool {
		return slices.ContainsFunc(g, func(other *symptom) bool { // a consequence explains nothing further
			return (other.role == g[0].role || s.role == summary) && s.followsFrom(other)
		}) && (s.role >= outage || !known.wouldHide(g[0], s))
	})
	if same < 0 || cause >= 0 && s.role >= outage {
		return cause
	}
	return same
}

// knownSymptoms matches single symptoms against the known failures of a run.
type knownSymptoms struct {
	run    Run
	faults []*fault
	alone  map[*symptom]checker.Failure // caches describe, which reads the logs
}

func (k knownSymptoms) failure(s *symptom) checker.Failure {
	if _, done := k.alone[s]; !done {
		k.alone[s] = describe([]*symptom{s}, k.faults, k.run)
	}
	return k.alone[s]
}

// wouldHide reports whether s must stay out of the group that begins with first. A group has the cause of its first
// symptom, so an entry for that cause would also excuse a symptom with a cause that the entry does not list.
func (k knownSymptoms) wouldHide(first, s *symptom) (hides bool) {
	if s.role == summary || s.suspect() == first.suspect() {
		return false
	}
	for _, entry := range k.run.Known {
		anyLog := entry
		anyLog.Log = "" // the group's proof may come from a later symptom
		if entry.Signature != first.signature() || !Matches(anyLog, k.failure(first)) {
			continue
		}
		if entry.Signature = s.signature(); Matches(entry, k.failure(s)) {
			return false
		}
		hides = true
	}
	return hides
}

// Similar reports whether two failures may be one bug in different circumstances. It is true for equal signatures, and
// for all stale values and lost writes: which of those a bug causes can depend on the faults and on when the run stops.
func Similar(a, b checker.Failure) bool {
	missedWrite := func(f checker.Failure) bool { return f.Anomaly == staleValue || f.Anomaly == lostWrite }
	return a.Signature == b.Signature || missedWrite(a) && missedWrite(b)
}

// HidesSymptoms reports whether a reason stands for anomalies that the verdict does not describe, and which therefore
// count toward a failure without having been classified.
func HidesSymptoms(r checker.Reason) bool {
	s := classify(0, r, nil)
	return s.role == summary && s.count > 0
}

// nodes returns the names of all nodes that the run mentions.
func (r Run) nodes() []string {
	seen := map[string]bool{"": true}
	var all []string
	add := func(names ...string) {
		for _, name := range names {
			if !seen[name] {
				seen[name], all = true, append(all, name)
			}
		}
	}
	add(r.Members...)
	for _, e := range r.Events {
		add(e.Targets...)
	}
	for i := range r.Ops {
		add(r.Ops[i].Node)
	}
	return all
}

// mostSuspects is the maximum number of suspects of a failure.
const mostSuspects = 3

// describe returns the failure for a group of symptoms, of which the first is the primary one.
func describe(group []*symptom, faults []*fault, run Run) checker.Failure {
	first, proof := group[0], group[0]
	f := checker.Failure{Title: first.title(), Signature: first.signature(), Anomaly: first.anomaly, Cause: NoFault,
		Verdict: first.Verdict, Checker: first.Checker, At: first.At, Nodes: first.nodes}
	for _, s := range group {
		f.Symptoms += s.count
		// The proof must fit the suspects, which are those of the first symptom.
		if s.signature() == f.Signature && s.role == first.role && s.suspect() == first.suspect() &&
			len(s.Proof) > 0 && len(s.Proof) < len(proof.Proof) {
			proof = s
		}
	}
	f.Proof, f.Reasons = proof.evidence(), []int{proof.index}
	for _, s := range group {
		if s != proof {
			f.Reasons = append(f.Reasons, s.index)
		}
	}
	suspects := first.suspects
	if len(suspects) == 0 {
		return f
	}
	f.Cause = suspects[0].cause
	if earlier := suspects[0].precursor(faults, first.nodes); earlier != nil {
		f.Cause = earlier.cause + ", then " + f.Cause
		rest := slices.DeleteFunc(slices.Clone(suspects[1:]), func(s *fault) bool { return s == earlier })
		suspects = append([]*fault{suspects[0], earlier}, rest...)
	}
	// If the node complains about the very file that was damaged, it does not matter which fault cut the power.
	if file := suspects[0].damagedFile(first); file != "" {
		f.Cause = PowerLoss + " damaged " + mask(file, nil)
	}
	for _, s := range suspects[:min(len(suspects), mostSuspects)] {
		f.Suspects = append(f.Suspects, s.describe(first))
	}
	f.Suspects[0].Log = run.Logs.unusual(suspects[0], first, faults)
	return f
}
