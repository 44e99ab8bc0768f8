package checker

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"coup/history"
)

// Impact is what one fault did to clients.
type Impact struct {
	Fault   string        `json:"fault"`
	Targets []string      `json:"targets,omitempty"`
	At      time.Duration `json:"at_ns"` // when it began, since the run began
	// Recovery is the time from its beginning until operations of each kind succeeded again, reads and changes, that began
	// while it was proven in force or later; Healed is the same from the beginning of its healing. Zero: not before the
	// workload ended.
	Recovery time.Duration `json:"recovery_ns,omitempty"`
	Healed   time.Duration `json:"recovery_from_healing_ns,omitempty"`
	P99      time.Duration `json:"p99_ns,omitempty"` // of the operations that began while it was in force and succeeded
}

// Impacts are what the faults that were in force did to clients, in the order of their beginning.
func Impacts(evidence Evidence) []Impact {
	if !slices.ContainsFunc(evidence.Faults, func(f Fault) bool { return f.Attempt == Installed }) {
		return nil
	}
	kinds := []succeeded{successes(evidence.Ops, true), successes(evidence.Ops, false)}
	var all []Impact
	for _, f := range evidence.Faults {
		if f.Attempt != Installed {
			continue
		}
		impact := Impact{Fault: f.Name, Targets: f.Targets, At: f.Begun, Recovery: eachKind(kinds, f.From, f.Begun)}
		if f.To != Never {
			impact.Healed = eachKind(kinds, f.To, f.To)
		}
		impact.P99 = slowest(kinds, f.From, f.To)
		all = append(all, impact)
	}
	return all
}

// success is an operation that succeeded, and when the first one ended that began then or later.
type success struct{ invoke, took, first time.Duration }

// succeeded are the operations that succeeded, by their beginning.
type succeeded struct {
	asked bool // there were some of this kind, whatever came of them
	ops   []success
}

// successes are those of the reads, or of the changes.
func successes(ops []history.Op, reads bool) (s succeeded) {
	for _, op := range ops {
		if op.F.Changes() == reads {
			continue
		}
		s.asked = true
		if op.Outcome == history.OK {
			s.ops = append(s.ops, success{op.Invoke, op.Return - op.Invoke, op.Return})
		}
	}
	slices.SortFunc(s.ops, func(a, b success) int { return cmp.Compare(a.invoke, b.invoke) })
	for i := len(s.ops) - 2; i >= 0; i-- {
		s.ops[i].first = min(s.ops[i].first, s.ops[i+1].first)
	}
	return s
}

// since is the index of the first one that began at a time or later.
func (s succeeded) since(at time.Duration) int {
	i, _ := slices.BinarySearchFunc(s.ops, at,
		func(op success, at time.Duration) int { return cmp.Compare(op.invoke, at) })
	return i
}

// eachKind is how long after a beginning a read and a change had succeeded that began at a time or later; 0 for never.
func eachKind(kinds []succeeded, at, since time.Duration) (after time.Duration) {
	for _, kind := range kinds {
		if !kind.asked {
			continue
		}
		i := kind.since(at)
		if i == len(kind.ops) {
			return 0
		}
		after = max(after, kind.ops[i].first-since)
	}
	return after
}

// slowest is the latency that one of a hundred exceeds, of those that began within a time.
func slowest(kinds []succeeded, from, to time.Duration) time.Duration {
	var took []time.Duration
	for _, kind := range kinds {
		for _, op := range kind.ops[kind.since(from):kind.since(max(from, to))] {
			took = append(took, op.took)
		}
	}
	if len(took) == 0 {
		return 0
	}
	slices.Sort(took)
	return took[(len(took)-1)*99/100]
}

// Recovery is what the faults of one kind did to clients. Median, Healed and P99 are medians over these faults.
type Recovery struct {
	Fault string `json:"fault"` // AllFaults in the first row
	Count int    `json:"count"`
	// from the beginning of a fault, as in Impact; zero: no recovery was seen
	Median  time.Duration `json:"median_ns,omitempty"`
	Longest time.Duration `json:"longest_ns,omitempty"`
	Healed  time.Duration `json:"from_healing_ns,omitempty"`
	P99     time.Duration `json:"p99_ns,omitempty"`
}

// AllFaults is the row of all faults together.
const AllFaults = "all"

// Recoveries add up what faults did: a row for all, and one for each kind. There is none without faults.
func Recoveries(impacts []Impact) (rows []Recovery) {
	if len(impacts) == 0 {
		return nil
	}
	kinds := make(map[string][]Impact)
	for _, i := range impacts {
		kinds[i.Fault] = append(kinds[i.Fault], i)
	}
	names := append([]string{AllFaults}, slices.Sorted(maps.Keys(kinds))...)
	kinds[AllFaults] = impacts
	for _, name := range names {
		row := Recovery{Fault: name, Count: len(kinds[name])}
		row.Median, row.Longest = middle(kinds[name], func(i Impact) time.Duration { return i.Recovery })
		row.Healed, _ = middle(kinds[name], func(i Impact) time.Duration { return i.Healed })
		row.P99, _ = middle(kinds[name], func(i Impact) time.Duration { return i.P99 })
		rows = append(rows, row)
	}
	return rows
}

// middle is the median of the times that were measured, and the longest; 0 of none.
func middle(impacts []Impact, of func(Impact) time.Duration) (median, longest time.Duration) {
	var all []time.Duration
	for _, i := range impacts {
		if d := of(i); d > 0 {
			all = append(all, d)
		}
	}
	if len(all) == 0 {
		return 0, 0
	}
	slices.Sort(all)
	return all[(len(all)-1)/2], all[len(all)-1]
}
