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
	"coup/checker/record"
	"coup/history"
	"coup/internal/judge/actions"
	"coup/nemesis"
)

// A Run is the record from which failures are derived. Any part may be missing.
type Run struct {
	Members []string // the initial nodes
	Ops     []history.Op
	Final   time.Duration // when the final reads began; 0 if there were none
	Events  []nemesis.Event
	// Observations, Incidents and Actions explain the failures, and tell the mechanisms of outages apart.
	Observations []record.Observation
	Incidents    []record.Incident
	Actions      []actions.Action
	Logs         Logs
	Known        []checker.KnownFailure
	// Data returns the directories in Logs.Dir with the data on which the nodes of a reason failed.
	Data func(record.Reason) []string
}

// Logs gives access to the logs of a run's nodes.
type Logs struct {
	Dir fs.FS // holds the directory nodes; nil if there are no logs
	// Sizes holds, by fault ID and path in Dir, the length of each log once the fault had been injected.
	Sizes map[int]map[string]int64
	// Clock is the time at which the run's clock was zero. It locates the actions that have no Sizes in a stream.
	Clock time.Time
	// Time does that in a plain log: it returns the timestamp of a line on the run's clock. It may be nil.
	Time func(line string) (at time.Duration, ok bool)
}

// NoFault is the cause of a failure that has no suspect.
const NoFault = "no fault"

// IsSymptom reports whether a reason belongs to a failure, as opposed to saying that the test was incomplete.
func IsSymptom(r record.Reason) bool {
	return r.Verdict == record.Violation || r.Verdict == record.Unavailable
}

// Group returns the distinct failures among the reasons of a verdict, in the order of their onset. It labels
// those that are known.
func Group(reasons []record.Reason, run Run) []checker.Failure {
	if !slices.ContainsFunc(reasons, IsSymptom) {
		return nil
	}
	faults, nodes := joinFaults(run.Events), run.nodes()
	var symptoms []*symptom
	for i, reason := range reasons {
		symptoms = append(symptoms, expand(i, reason, nodes)...)
	}
	addFormer(symptoms, run, nodes)
	for _, s := range symptoms {
		run.Logs.dateByStamp(s, faults)
		run.Logs.dateByPosition(s, faults)
		s.ended = s.role == outage && run.succeededAfter(s.at)
	}
	symptoms = append(symptoms, findLosses(symptoms, run, faults)...)
	addSuspects(symptoms, faults)
	dateCounters(symptoms, run.Ops, faults)
	addLossSuspects(symptoms, faults, len(run.Members))
	symptoms = mergeOmitted(symptoms, run.Known)
	traceDamage(symptoms, faults, run.Logs)
	addTornWriteSuspects(symptoms, run.Ops, faults)
	findIncomplete(symptoms, run)
	dateRecoveries(symptoms, run.Ops)
	for _, s := range symptoms {
		s.mechanism = run.record().Mechanism(s.facts(run))
	}
	lossFirst := map[string]int{lostWrite: -1} // it explains other anomalies
	slices.SortStableFunc(symptoms, func(a, b *symptom) int {
		return cmp.Or(cmp.Compare(a.role, b.role), cmp.Compare(a.strength(), b.strength()),
			cmp.Compare(lossFirst[a.anomaly], lossFirst[b.anomaly]),
			cmp.Compare(min(b.index, 0), min(a.index, 0)), cmp.Compare(a.at, b.at)) // omitted ones come last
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
		return cmp.Or(cmp.Compare(a[0].onset(), b[0].onset()), record.Compare(a[0].Verdict, b[0].Verdict))
	})
	dropLateSuspects(symptoms, run.Ops, faults)
	var failures []checker.Failure
	for _, group := range groups {
		failures = append(failures, describe(group, faults, run))
	}
	Label(failures, run.Known)
	return mergeUnknown(failures)
}

// findGroup returns the index of the group that s belongs to, or -1.
func (s *symptom) findGroup(groups [][]*symptom, known knownSymptoms) int {
	find := func(fits func(g []*symptom) bool) int {
		return slices.IndexFunc(groups, func(g []*symptom) bool { return fits(g) && !known.wouldHide(g[0], s) })
	}
	same := find(func(g []*symptom) bool { return g[0].signature() == s.signature() && !known.separates(g, s) })
	cause := find(func(g []*symptom) bool {
		return slices.ContainsFunc(g, func(other *symptom) bool { // a consequence explains nothing further
			return (other.role == g[0].role || s.role == summary) && s.followsFrom(other)
		})
	})
	if same < 0 || cause >= 0 && s.role >= outage {
		return cause
	}
	return same
}

// identity returns the names of s in the group that begins with first.
func (s *symptom) identity(first *symptom, faults []*fault) checker.Variant {
	old := s.formerIn(first)
	return checker.Variant{Signature: s.signature(), Cause: s.cause(faults), FormerSignature: old.signature,
		FormerCause: old.cause, Alias: s.alias, CauseAlias: cmp.Or(s.prior, s).causeAlias(faults),
		PriorCause: s.priorCause(faults), Mechanism: s.mechanism}
}

// identityOf returns the names of a failure's first symptom.
func identityOf(f checker.Failure) checker.Variant {
	return checker.Variant{Signature: f.Signature, Cause: f.Cause, FormerSignature: f.FormerSignature,
		FormerCause: f.FormerCause, Alias: f.Alias, CauseAlias: f.CauseAlias, PriorCause: f.PriorCause,
		Mechanism: f.Mechanism}
}

// variant returns what a known failure must list to cover s in the group that begins with first. ok is false if the
// entry for first covers s in any case.
func (s *symptom) variant(first *symptom, faults []*fault) (v checker.Variant, ok bool) {
	v = s.identity(first, faults)
	if s.mechanism == "" || first.mechanism == "" { // nothing tells the two apart
		v.Mechanism = first.mechanism
	}
	switch {
	case s.role == summary:
		return v, s.count > 0
	case s.strength() > 0 && first.strength() == 0 && first.role == primary && first.anomaly != lostWrite:
		return v, true // a weak isolation level causes these without any other anomaly
	case first.role == primary && s.anomaly != first.anomaly && s.role != secondary && s.Rule == "":
		return v, true // one event may trigger two bugs
	case s.role >= outage && first.Anomaly.Kind == record.AnomalyCorruptState && first.onlyLogged():
		return v, true // a node that keeps running after a message may hang for another reason
	case s.role >= outage && s.signature() != first.signature() || s.origin() == first.origin() && !s.firstStart:
		return v, false
	case s.role == secondary: // it accompanies many anomalies, so only its cause says anything
		v.Signature, v.FormerSignature = first.signature(), first.formerIn(first).signature
	}
	return v, true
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

// separates reports whether s is an outage with another mechanism than one in a group. An entry with a log but no
// mechanism keeps them together, since that log may be in only one of them.
func (k knownSymptoms) separates(group []*symptom, s *symptom) bool {
	return slices.ContainsFunc(group, func(other *symptom) bool { return differ(other.mechanism, s.mechanism) }) &&
		!slices.ContainsFunc(k.run.Known, func(entry checker.KnownFailure) bool {
			return entry.Mechanism == "" && entry.Log != "" && Matches(entry, k.failure(group[0]))
		})
}

// wouldHide reports whether s must stay out of the group that begins with first, because an entry for first would also
// excuse s although no entry describes it.
func (k knownSymptoms) wouldHide(first, s *symptom) bool {
	v, needed := s.variant(first, k.faults)
	// A signature masks the names in a message, so only the entry's log tells two such symptoms apart.
	if !needed && (s.hasOwnMessage() && s.signature() == first.signature() || s.isSkewWithSQL() && first.isWriteSkew()) {
		v, needed = first.identity(first, k.faults), true
	}
	// The group's proof may come from a later symptom, so the entry's log does not count yet.
	if !needed || !lists(k.run.Known, first.identity(first, k.faults)) {
		return false
	}
	return !slices.ContainsFunc(k.run.Known, func(entry checker.KnownFailure) bool {
		return hasVariant(entry, v) && (entry.Log == "" || hasLog(entry, k.failure(s)))
	})
}

// Similar reports whether two failures may be one bug in different circumstances. It is true for equal signatures, and
// for all stale values and lost writes: which of those a bug causes can depend on the faults and on when the run stops.
func Similar(a, b checker.Failure) bool {
	return a.Signature == b.Signature || isMissedWrite(a.Anomaly) && isMissedWrite(b.Anomaly)
}

func isMissedWrite(anomaly string) bool {
	return slices.Contains([]string{staleValue, lostWrite, divergentReads, reordered, changedData}, anomaly)
}

// HasSignature reports whether a failure or one of its variants has a stored signature, which may be a former one.
func HasSignature(f checker.Failure, signature string) bool {
	return slices.ContainsFunc(append([]checker.Variant{identityOf(f)}, f.Variants...), func(v checker.Variant) bool {
		return v.Signature == signature || signature != "" && (v.FormerSignature == signature || v.Alias == signature)
	})
}

// Same reports whether a failure repeats a recorded one.
func Same(f, recorded checker.Failure) bool {
	if hasOnlyFormerSignature(recorded) {
		return HasSignature(f, recorded.Signature)
	}
	// A run that stops at its first violation may not show whether a missed write comes back.
	undecided := Similar(f, recorded) && f.FormerSignature == recorded.FormerSignature && !f.Transient &&
		!recorded.Transient
	return f.Signature == recorded.Signature || f.Alias != "" && f.Alias == recorded.Signature || undecided ||
		slices.ContainsFunc(f.Variants, func(v checker.Variant) bool { return v.Signature == recorded.Signature })
}

// HidesSymptoms reports whether a reason stands for anomalies that were not described, and so could not be classified.
func HidesSymptoms(r record.Reason) bool {
	s := classify(0, r, nil)
	return s.role == summary && s.count > len(r.Omitted)
}

// succeededAfter reports whether an operation that began after a time has succeeded.
func (r Run) succeededAfter(at time.Duration) bool {
	return slices.ContainsFunc(r.Ops, func(op history.Op) bool { return op.Invoke > at && op.Outcome == history.OK })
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
	f := checker.Failure{Signature: first.signature(), Anomaly: first.anomaly,
		Kind:  first.Anomaly.Kind,
		Cause: first.cause(faults), Verdict: first.Verdict, Checker: first.Checker, At: first.At, Nodes: first.nodes}
	own := first.identity(first, faults)
	f.FormerSignature, f.FormerCause, f.Alias = own.FormerSignature, own.FormerCause, own.Alias
	f.CauseAlias, f.PriorCause, f.Mechanism = own.CauseAlias, own.PriorCause, own.Mechanism
	f.Specific, f.LogPattern = first.distinction()
	f.Uncertain, f.Transient = first.uncertain && first.damage.origin == nil || isStray(group), first.transient
	for _, s := range group {
		f.Symptoms, f.Hint = f.Symptoms+s.count, cmp.Or(f.Hint, s.Hint)
		// The proof must fit the suspects, which are those of the first symptom.
		if s.signature() == f.Signature && s.role == first.role && s.suspect() == first.suspect() &&
			s.origin() == first.origin() && s.index != omitted && len(s.Proof) > 0 && len(s.Proof) < len(proof.Proof) {
			proof = s
		}
		if v, needed := s.variant(first, faults); needed && v != own && !slices.Contains(f.Variants, v) {
			f.Variants = append(f.Variants, v)
		}
		f.Variants = s.withOthers(f.Variants, s.identity(first, faults))
	}
	if f.Proof = proof.evidence(); proof.index != omitted {
		f.Reasons = []int{proof.index}
		for _, s := range group {
			if s != proof && s.index != omitted {
				f.Reasons = append(f.Reasons, s.index)
			}
		}
	}
	f.Symptoms, f.Suspects = max(1, f.Symptoms), first.describeSuspects(faults, run.Logs)
	if first.prior != nil {
		f.PriorSuspect = &first.prior.describeSuspects(faults, run.Logs)[0]
	}
	proof.tell(&f, run)
	if text := proof.unprovenFault(faults, run); text != "" {
		f.Observed = slices.Insert(f.Observed, 0, text)
	}
	return f
}

func (s *symptom) describeSuspects(faults []*fault, logs Logs) (all []checker.Suspect) {
	if s.suspect() == nil {
		return nil
	}
	earlier := s.revealed(faults)
	var listed []*fault
	for _, f := range append([]*fault{s.origin(), s.suspect(), earlier}, s.suspects...) {
		if f != nil && !slices.Contains(listed, f) && len(listed) < mostSuspects {
			suspect := f.describe(s)
			suspect.Latent = f == earlier
			listed, all = append(listed, f), append(all, suspect)
		}
	}
	all[0].Text += listed[0].observed(s)
	all[0].Log = logs.unusual(listed[0], s, faults)
	return all
}
