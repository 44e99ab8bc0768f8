package failurerecord

import (
	"cmp"
	"maps"
	"slices"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/judge/failure"
	"coup/internal/spec"
)

// Observe adds a test to the record, unless it has been added before.
func (r *Record) Observe(t *Test) { r.observe(t, nil) }

// Anticipate adds the failures of an unfinished test without counting its runs, and returns the IDs of the new entries.
// Only a violation changes an existing entry, because the test may yet attribute an outage to an overloaded machine.
func (r *Record) Anticipate(t *Test) (ids []string) {
	for _, s := range t.Sightings {
		if s.Failure.Verdict != record.Violation && r.Find(t.Subject, s.Failure) != nil {
			continue
		}
		if e := r.sight(t, s, nil); e.First.At.Equal(t.At) {
			ids = append(ids, e.ID)
		}
	}
	return ids
}

// Withdraw removes the entries of [Record.Anticipate] once their test has a result, unless another has shown them.
func (r *Record) Withdraw(ids []string) {
	r.Entries = slices.DeleteFunc(r.Entries, func(e *Entry) bool { return e.Runs == 0 && slices.Contains(ids, e.ID) })
}

// observe is like Observe. If the test is a replay, replayed is its entry.
func (r *Record) observe(t *Test, replayed *Entry) {
	if slices.Contains(r.Counted, t.ID) {
		return
	}
	r.Counted = latest(append(r.Counted, t.ID), maxCounted)
	t.System = r.Recognize(t.Subject)
	h := r.History(t.System)
	h.add(t)
	h.addPass(t)
	r.Systems = latest(append(slices.DeleteFunc(r.Systems, func(o *History) bool { return o == h }), h), maxSystems)
	shown := map[*Entry]int{}
	for _, s := range t.Sightings {
		shown[r.sight(t, s, replayed)] += s.Runs
	}
	for _, e := range r.of(t.System) {
		if runs := min(shown[e], t.Runs); runs > 0 {
			e.Runs, e.Of, e.Absent = e.Runs+runs, e.Of+e.Absent+t.Runs, 0
		} else if e.Fixed == nil && e.Reproducer.Fits(t.Subject) {
			e.Absent += t.Runs
		}
	}
	r.tally(t.Round)
}

func (h *History) add(t *Test) {
	h.Path = cmp.Or(t.Path, h.Path)
	if h.Runs += t.Runs; t.Round.After(h.Latest) {
		h.Latest = t.Round
	}
	if slices.Contains(t.Settings, spec.Simulated) { // the simulator's faults say nothing about real nodes
		return
	}
	if h.Injected = count(h.Injected, t.Injected); t.Runs > 0 && len(t.Unlisted()) == 0 {
		h.Turns = count(h.Turns, slices.Concat(t.Injected, t.Attempted))
	}
	h.UntestedClasses = inBoth(h.UntestedClasses, t.UntestedClasses)
	if h.Untested == nil {
		h.Untested = map[string]string{}
	}
	for _, f := range t.Skipped {
		h.Untested[f.Fault] = f.Reason
	}
	maps.DeleteFunc(h.Untested, func(fault, _ string) bool { return h.Injected[fault] > 0 })
}

// count adds one for each distinct name.
func count(counts map[string]int, names []string) map[string]int {
	if counts == nil {
		counts = map[string]int{}
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		counts[name]++
	}
	return counts
}

// inBoth returns the intersection of two lists, in which nil stands for all names.
func inBoth(a, b []string) []string {
	if a == nil {
		return b
	}
	return slices.DeleteFunc(slices.Clone(a), func(name string) bool { return b != nil && !slices.Contains(b, name) })
}

// of returns the entries of a system.
func (r *Record) of(s System) []*Entry {
	return slices.DeleteFunc(slices.Clone(r.Entries), func(e *Entry) bool { return e.System != s || e.CommandOnly() })
}

// configuredAs returns the entries that were found in the system and the configuration of a subject.
func (r *Record) configuredAs(s Subject) []*Entry {
	return slices.DeleteFunc(r.of(s.System), func(e *Entry) bool {
		return !e.Subject().Configuration().Equal(s.Configuration(), s.Declared)
	})
}

// sight adds one failure of a test, and returns its entry.
func (r *Record) sight(t *Test, s Sighting, replayed *Entry) *Entry {
	f, now := s.Failure, Moment{At: t.At, Run: t.Run, Build: s.Build}
	for _, e := range r.configuredAs(t.Subject) {
		// The user may have changed the list. Within a round, or in another cell, another label means that only some
		// cells list it.
		otherCell := t.Cell != nil && e.Reproducer.Cell != nil && e != replayed && !t.ranBy(e.Reproducer.Cell)
		if old := e.Failure(); old.Signature == f.Signature && old.Known != f.Known && e.Last.At.Before(t.Round) &&
			!otherCell {
			r.relabel(e, t.link)
		}
	}
	e := replayed
	if e == nil || !sameName(e.Failure(), f) {
		e = r.Find(t.Subject, f)
	}
	if e == nil {
		e = r.add(&Entry{System: t.System, Samples: []checker.Failure{f}, First: now, LastGood: r.lastGood(t, s)})
	}
	if e.Fixed != nil {
		e.LastGood = cmp.Or(r.lastGood(t, s), e.Fixed)
	}
	if !slices.ContainsFunc(e.Samples, func(o checker.Failure) bool { return sameSample(o, f) }) {
		e.Samples = append(e.Samples[:min(len(e.Samples), maxSamples-1)], f)
	}
	if e != replayed && (e.Fixed != nil || e.Reproducer.doubtful()) {
		r.replaceReproducer(e, t, s)
	}
	e.showed(now)
	for _, other := range r.configuredAs(t.Subject) {
		switch old := other.Failure(); {
		case other == e:
		case old.Signature != f.Signature &&
			slices.ContainsFunc(f.Variants, func(v checker.Variant) bool { return v.Signature == old.Signature }):
			other.showed(now)
		case old.Known == f.Known && failure.Same(f, old): // it may be the same bug
			other.Reproducer.Passes = 0
		}
	}
	return e
}

// showed records that the bug still exists. The replays that have passed since it last showed have then missed it.
func (e *Entry) showed(now Moment) {
	if e.Fixed != nil {
		e.Fixed, e.Returned = nil, &now
	}
	if !now.At.Before(e.Last.At) {
		e.Last = now
	}
	if now.At.Before(e.First.At) { // shards are merged in any order
		e.First = now
	}
	e.addBuild(now.Build)
	e.Reproducer.Misses += e.Reproducer.Passes
	e.Reproducer.Passes = 0
}

// Find returns the entry to which a failure belongs, or nil.
func (r *Record) Find(s Subject, f checker.Failure) *Entry {
	named := slices.DeleteFunc(r.configuredAs(s), func(e *Entry) bool { return !sameName(e.Failure(), f) })
	with := func(same func(a, b checker.Failure) bool) *Entry {
		return first(named, func(e *Entry) bool {
			return slices.ContainsFunc(e.Samples, func(sample checker.Failure) bool { return same(sample, f) })
		})
	}
	return cmp.Or(with(sameSample), with(sameBug), first(named, func(e *Entry) bool { return e.Fixed != nil }))
}

func sameName(a, b checker.Failure) bool {
	return a.Signature == b.Signature && a.Known == b.Known && !failure.DifferInErrorCode(a, b)
}

func sameBug(a, b checker.Failure) bool {
	return len(failure.Distinguish([]checker.Failure{a, b})) == 1
}

func sameSample(a, b checker.Failure) bool {
	return sameName(a, b) && a.Cause == b.Cause && a.LogPattern == b.LogPattern && !failure.DifferInMechanism(a, b) &&
		slices.EqualFunc(a.Variants, b.Variants, func(v, w checker.Variant) bool {
			return v.Signature == w.Signature && v.Cause == w.Cause
		})
}

// Relabel matches an entry against the current list of known failures.
func (r *Record) Relabel(e *Entry, known []checker.KnownFailure) {
	r.relabel(e, func(f checker.Failure) string { return linkOf(f, known) })
}

// relabel gives each sample its link. If only some are listed, the others move to an entry of their own, because they
// may be another bug.
func (r *Record) relabel(e *Entry, link func(checker.Failure) string) {
	var listed, unlisted []checker.Failure
	for _, f := range e.Samples {
		if f.Known = link(f); f.Known == "" {
			unlisted = append(unlisted, f)
		} else {
			listed = append(listed, f)
		}
	}
	if link(e.Failure()) == "" {
		e.Samples = unlisted
		return
	}
	twin := r.Find(e.Subject(), listed[0])
	if e.Samples = listed; twin != nil && twin != e && twin.Fixed == nil && !e.Reproducer.Exists() {
		r.Remove(e.ID) // it was split off, and is now listed too
	}
	if len(unlisted) > 0 && e.Fixed == nil {
		rest, p := *e, e.Reproducer
		rest.Samples, rest.Builds, rest.Runs = unlisted, slices.Clone(e.Builds), min(e.Runs, len(unlisted))
		rest.Reproducer = Reproducer{Settings: p.Settings, Declared: p.Declared, Program: p.Program, Cell: p.Cell}
		r.add(&rest)
	}
}
