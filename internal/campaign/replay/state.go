package replay

import (
	"cmp"
	"slices"
	"time"

	"coup/history"
	"coup/nemesis"
)

const (
	// A crash point is sought for twice as long as it took to reach, and at least for minSeek, or suspectSeek if it is a
	// suspect. Some points occur only in a state that a shorter schedule never has.
	minSeek     = 3 * time.Second
	suspectSeek = 10 * time.Second
	// shortQuiet is the time without faults that any replay has, while the cluster recovers.
	shortQuiet = 3 * time.Second
	// maxLinger limits the wait for a symptom that came long after its fault, unless the user allows more.
	maxLinger = 2 * time.Minute
)

// addPatience gives the suspects time to reach their crash points, and the last fault before a failure the time that
// clients then needed to see it. All faults must have their State.
func (r *Recording) addPatience() {
	for i, p := range r.Faults {
		if p.State == nil {
			continue
		}
		if p.CrashHits != nil && slices.Contains(r.Suspects, p.ID) {
			p.State.Seek = max(p.State.Seek, suspectSeek)
		}
		if i == len(r.Faults)-1 {
			p.State.Linger = r.linger()
		}
	}
}

// lastFault returns the last fault of the workload before the failure. ok is false if there was none.
func (r *Recording) lastFault() (p nemesis.Planned, ok bool) {
	if len(r.Faults) == 0 || AtFirstStart(r.Faults[len(r.Faults)-1]) {
		return p, false
	}
	return r.Faults[len(r.Faults)-1], true
}

// quietTime returns how long the workload had been running without a new fault when the failure showed.
func (r *Recording) quietTime() time.Duration {
	t := r.Info.Timeline
	if _, image := r.Info.ImageFailureOf(r.Failure); image || r.beforeWorkload() || t.Load == 0 {
		return 0
	}
	from := t.Load
	if last, ok := r.lastFault(); ok {
		from = r.healedAt(last)
	}
	if r.Failure.At > 0 && !r.AfterWorkload() {
		return max(0, r.Failure.At-from)
	}
	if quiet := cmp.Or(t.Quiet, t.End) - from; quiet > shortQuiet {
		return quiet
	}
	return 0
}

// healedAt returns when the healing of a recorded fault was complete.
func (r *Recording) healedAt(p nemesis.Planned) time.Duration {
	for _, e := range r.events {
		if e.ID == p.ID && e.Phase == nemesis.Heal {
			return e.End
		}
	}
	return r.Info.Timeline.Load + p.HealAt
}

// linger returns how long a replay waits for the failure after the last fault.
func (r *Recording) linger() time.Duration {
	quiet := r.quietTime()
	if quiet > shortQuiet {
		quiet += time.Second // a timer of the system may be the cause, and must not lose a race with the next fault
	}
	return min(quiet+quiet/10, max(maxLinger, r.Budget))
}

// addStates sets the State of each fault from what clients saw around it. It needs nothing from the schedule that
// chose the faults, so it works for the runs of any schedule and release.
func addStates(faults []nemesis.Planned, events []nemesis.Event, ops []history.Op, load, warmUp time.Duration) {
	installs, heals := map[int]nemesis.Event{}, map[int]nemesis.Event{}
	for _, e := range events {
		if e.Phase == nemesis.Heal {
			heals[e.ID] = e
		} else if e.Result != nemesis.ResultSkipped {
			installs[e.ID] = e
		}
	}
	ops = slices.DeleteFunc(slices.Clone(ops), func(op history.Op) bool { return op.Outcome != history.OK })
	slices.SortFunc(ops, func(a, b history.Op) int { return cmp.Compare(a.Invoke, b.Invoke) })
	healed := load + warmUp // when the previous fault was healed
	for i, p := range faults {
		if AtFirstStart(p) {
			continue
		}
		install := installs[p.ID]
		before := between(ops, healed, install.Start)
		state := &nemesis.State{Target: roleOf(install), Delay: max(0, install.Start-healed),
			Held: max(0, load+p.HealAt-install.End)}
		if p.CrashHits != nil {
			state.Seek = max(minSeek, 2*(install.End-install.Start))
		}
		state.WritesBefore, _ = writes(before)
		var last time.Duration
		state.Writes, last = writes(between(ops, install.End, load+p.HealAt))
		state.Tail = min(state.Held, max(0, load+p.HealAt-last))
		if previous, follows := installs[p.Follows]; follows {
			if at, ok := served(before, previous.Targets); ok {
				state.Served, state.Delay = true, install.Start-at
			}
		}
		faults[i].State, healed = state, max(heals[p.ID].End, load+p.HealAt)
	}
}

// between returns the operations that began and ended between two times. ops is sorted by invocation.
func between(ops []history.Op, from, to time.Duration) (inside []history.Op) {
	first, _ := slices.BinarySearchFunc(ops, from, func(op history.Op, at time.Duration) int {
		return cmp.Compare(op.Invoke, at)
	})
	for _, op := range ops[first:] {
		if op.Invoke > to {
			break
		}
		if op.Return <= to {
			inside = append(inside, op)
		}
	}
	return inside
}

// writes returns how many of the operations changed data, and when the last of those completed.
func writes(ops []history.Op) (n int, last time.Duration) {
	for _, op := range ops {
		if op.F.Changes() {
			n, last = n+1, max(last, op.Return)
		}
	}
	return n, last
}

// served returns when each of the nodes had completed one of the operations. ok is false if one never did.
func served(ops []history.Op, nodes []string) (at time.Duration, ok bool) {
	for _, node := range nodes {
		i := slices.IndexFunc(ops, func(op history.Op) bool { return op.Asked == node })
		if i < 0 {
			return 0, false
		}
		at = max(at, ops[i].Return)
	}
	return at, len(nodes) > 0
}

// roleOf returns the role of a fault's only target, or "" if it had several or the leader was unknown.
func roleOf(install nemesis.Event) string {
	leaders := install.Led()
	switch {
	case len(install.Targets) != 1 || len(leaders) == 0:
		return ""
	case install.Targets[0] == leaders[len(leaders)-1]:
		return nemesis.RoleLeader
	}
	return nemesis.RoleFollower
}

// WithoutIdleTime returns faults in which each episode begins as soon as the cluster has recovered from the last.
func WithoutIdleTime(faults []nemesis.Planned) []nemesis.Planned {
	faults = slices.Clone(faults)
	for i, p := range faults {
		if p.State != nil {
			state := *p.State
			state.WritesBefore, faults[i].State = 0, &state
		}
	}
	return faults
}
