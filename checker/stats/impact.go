package stats

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"coup/checker/record"
	"coup/history"
)

// An Impact describes how one fault affected clients.
type Impact struct {
	Fault   string        `json:"fault"`
	Targets []string      `json:"targets,omitempty"`
	At      time.Duration `json:"at_ns"` // when it began, since the run began
	// Recovery is the longest that clients had to wait for both a new read and a new write to succeed, from any moment
	// of the fault's injection. Time in which they were served does not count, however long the injection took. Healed is
	// the wait from the start of its healing. Zero means that the cluster did not recover before the workload ended.
	Recovery time.Duration `json:"recovery_ns,omitempty"`
	Healed   time.Duration `json:"recovery_from_healing_ns,omitempty"`
	P99      time.Duration `json:"p99_ns,omitempty"` // latency of the successful operations invoked during the fault
}

// LeaderExit is the Fault of the impact of a leader's planned exit.
const LeaderExit = "leader-exit"

// Impacts returns the impact of each planned exit and each fault that was verified to be active, by start time.
func Impacts(evidence record.Evidence) []Impact {
	load := record.LoadPhase(evidence)
	exits := slices.DeleteFunc(slices.Clone(evidence.Incidents), func(i record.Incident) bool {
		return i.Exit == nil || !i.Exit.Planned || i.At < load.From || i.At >= load.To
	})
	installed := func(f record.Fault) bool { return f.Attempt == record.Installed }
	if len(exits) == 0 && !slices.ContainsFunc(evidence.Faults, installed) {
		return nil
	}
	kinds := []succeeded{successes(evidence.Ops, true), successes(evidence.Ops, false)}
	var all []Impact
	for _, f := range evidence.Faults {
		if f.Attempt != record.Installed {
			continue
		}
		impact := Impact{Fault: f.Name, Targets: f.Targets, At: f.Begun, Recovery: longestWait(kinds, f.Begun, f.From)}
		if end := evidence.Timeline.Quiet; f.Begun < end && end < f.From { // nobody waited once the clients had stopped
			impact.Recovery = longestWait(until(kinds, end), f.Begun, end)
		}
		if f.To != record.Never {
			impact.Healed = longestWait(kinds, f.To, f.To)
		}
		impact.P99 = p99Latency(kinds, f.From, f.To)
		all = append(all, impact)
	}
	for _, exit := range exits {
		impact := Impact{Fault: LeaderExit, Targets: []string{exit.Node}, At: exit.At}
		if wait := longestWait(kinds, exit.At, exit.At); exit.At+wait <= load.To {
			impact.Recovery = wait
		}
		all = append(all, impact)
	}
	slices.SortStableFunc(all, func(a, b Impact) int { return cmp.Compare(a.At, b.At) })
	return all
}

// Waits computes how long the clients of a history had to wait.
type Waits struct{ kinds []succeeded }

// NewWaits returns the Waits of a history.
func NewWaits(ops []history.Op) *Waits {
	return &Waits{[]succeeded{successes(ops, true), successes(ops, false)}}
}

// Longest is like [Impact.Recovery] for an injection that lasted between two times.
func (w *Waits) Longest(from, to time.Duration) time.Duration { return longestWait(w.kinds, from, to) }

// A success is a successful operation. first is the earliest completion among it and the successes invoked after it.
type success struct{ invoke, took, first time.Duration }

// succeeded holds the successful reads or writes, sorted by invocation time.
type succeeded struct {
	invoked bool // at least one was invoked, with any outcome
	ops     []success
}

// successes collects the successful reads or, if reads is false, the successful writes.
func successes(ops []history.Op, reads bool) (s succeeded) {
	count := 0
	for i := range ops {
		if ops[i].Outcome == history.OK && ops[i].F.Changes() != reads {
			count++
		}
	}
	s.ops = make([]success, 0, count)
	for i := range ops {
		op := &ops[i]
		if op.F.Changes() == reads {
			continue
		}
		s.invoked = true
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

// since returns the index of the first operation invoked at or after a time.
func (s succeeded) since(at time.Duration) int {
	i, _ := slices.BinarySearchFunc(s.ops, at,
		func(op success, at time.Duration) int { return cmp.Compare(op.invoke, at) })
	return i
}

// until returns the successes that were invoked before the clients stopped, followed by one that ends any wait then.
func until(kinds []succeeded, end time.Duration) (cut []succeeded) {
	for _, kind := range kinds {
		kind.ops = append(slices.Clip(kind.ops[:kind.since(end)]), success{invoke: end, first: end})
		cut = append(cut, kind)
	}
	return cut
}

// longestWait returns the longest time, from any moment between from and to, until both a read and a write that were
// invoked after that moment had succeeded. It returns 0 if that never happened.
func longestWait(kinds []succeeded, from, to time.Duration) (longest time.Duration) {
	for _, kind := range kinds {
		if !kind.invoked {
			continue
		}
		last := kind.since(to)
		if last == len(kind.ops) {
			return 0
		}
		moment := from
		for _, op := range kind.ops[kind.since(min(from, to)) : last+1] {
			longest, moment = max(longest, op.first-moment), op.invoke
		}
	}
	return longest
}

// p99Latency returns the 99th percentile latency of the successful operations invoked in [from, to).
func p99Latency(kinds []succeeded, from, to time.Duration) time.Duration {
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

// A Recovery aggregates the impacts of one fault type. Median, Healed and P99 are medians over its injections.
type Recovery struct {
	Fault string `json:"fault"` // allFaults in the first row
	Count int    `json:"count"`
	// Median and Longest summarize Impact.Recovery. They are zero if no recovery was observed.
	Median  time.Duration `json:"median_ns,omitempty"`
	Longest time.Duration `json:"longest_ns,omitempty"`
	Healed  time.Duration `json:"from_healing_ns,omitempty"`
	P99     time.Duration `json:"p99_ns,omitempty"`
}

// allFaults names the row that aggregates all faults.
const allFaults = "all"

// Recoveries returns one row for all faults, followed by one per fault type. It returns nil if there are no impacts.
func Recoveries(impacts []Impact) (rows []Recovery) {
	if len(impacts) == 0 {
		return nil
	}
	kinds := make(map[string][]Impact)
	for _, i := range impacts {
		kinds[i.Fault] = append(kinds[i.Fault], i)
	}
	names := append([]string{allFaults}, slices.Sorted(maps.Keys(kinds))...)
	kinds[allFaults] = impacts
	for _, name := range names {
		row := Recovery{Fault: name, Count: len(kinds[name])}
		row.Median, row.Longest = medianAndMax(kinds[name], func(i Impact) time.Duration { return i.Recovery })
		row.Healed, _ = medianAndMax(kinds[name], func(i Impact) time.Duration { return i.Healed })
		row.P99, _ = medianAndMax(kinds[name], func(i Impact) time.Duration { return i.P99 })
		rows = append(rows, row)
	}
	return rows
}

// medianAndMax returns the median and the maximum of the nonzero durations, or zeros if there are none.
func medianAndMax(impacts []Impact, of func(Impact) time.Duration) (median, longest time.Duration) {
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
