package soak

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"coup/checker"
	"coup/checker/growth"
	"coup/checker/record"
	"coup/checker/stats"
	"coup/history"
	"coup/internal/judge/actions"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/systems"
	"coup/workload"
)

// addWindow adds the timings of a window, whose clock was zero at the soak time since. It returns the log so far, and
// the latest memory.
func (m *meter) addWindow(run runner.SessionRun, e record.Evidence, o runner.Options,
	since time.Duration) (growth.Log, Memory) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, i := range run.Report.Impact {
		if endsLeader(i.Fault) && i.Recovery > 0 {
			m.monitor.Add(growth.Failover, since+i.At, i.Recovery.Seconds())
		}
	}
	for _, p := range m.started {
		if took, ok := startTime(e, p.Node, p.Began-since); ok {
			m.monitor.Add(growth.Start, p.Began, took.Seconds())
		}
	}
	m.started = nil
	for second, median := range latencies(e) {
		m.monitor.Add(growth.Latency, since+second, median.Seconds())
	}
	m.monitor.Workload(liveData(e.Ops, o.ValueSize, run.Info.Scope.MaxValueSize, m.versions), e.Timeline.End)
	return m.monitor.Log(), m.latest
}

// endsLeader reports whether the fault of a stats.Impact ends the leader's process. Its recovery is then a failover.
func endsLeader(name string) bool {
	fault, _ := catalogue.Find(name)
	return name == stats.LeaderExit || fault.Kills() && fault.Role.Is == nemesis.RoleLeader
}

// startTime returns how long a node took to respond after its process began. ok is false if the run has not seen that.
func startTime(e record.Evidence, node string, began time.Duration) (took time.Duration, ok bool) {
	first := record.Never
	for _, o := range e.Observations {
		if o.Node == node && o.Error == "" && o.Asked >= began {
			first = min(first, o.Time)
		}
	}
	for _, i := range e.Incidents { // the record omits a status that has not changed
		if i.Kind == record.IncidentServed && i.Node == node && i.Since >= began {
			first = min(first, i.At)
		}
	}
	return first - began, began > 0 && first != record.Never && !ended(e, node, record.Span{From: began, To: first})
}

// ended reports whether a node's process exited or was killed within a span. A later response comes from another one.
func ended(e record.Evidence, node string, span record.Span) bool {
	within := func(at time.Duration) bool { return at > span.From && at < span.To }
	exited := func(i record.Incident) bool { return i.Exit != nil && i.Node == node && within(i.At) }
	killed := func(a actions.Action) bool { return slices.Contains(a.Killed, node) && within(a.From) }
	return slices.ContainsFunc(e.Incidents, exited) || slices.ContainsFunc(actions.Of(e), killed)
}

// latencies returns the median latency of the workload's successful operations, for each second in which some began.
func latencies(e record.Evidence) map[time.Duration]time.Duration {
	load, took := record.LoadPhase(e), map[time.Duration][]time.Duration{}
	for i := range e.Ops {
		if op := &e.Ops[i]; op.Outcome == history.OK && op.Invoke >= load.From && op.Invoke < load.To {
			second := op.Invoke.Truncate(time.Second)
			took[second] = append(took[second], op.Return-op.Invoke)
		}
	}
	medians := map[time.Duration]time.Duration{}
	for second, all := range took {
		slices.Sort(all)
		medians[second] = all[len(all)/2]
	}
	return medians
}

// entryOverhead is about how many bytes a key or an element takes, besides the padding of its value.
const entryOverhead = 40

// liveData estimates how many bytes a correct store must keep because of some operations: the last value of each
// register, or with versions all of them, and every other change. Values are padded to size, or to various sizes up to
// largest; both may be 0.
func liveData(ops []history.Op, size, largest int, versions bool) (bytes float64) {
	registers := map[string]int{}
	for i := range ops {
		op := &ops[i]
		switch {
		case op.Outcome == history.Fail || !record.IsChange(op):
		case op.F.OfRegister():
			if replaced, ok := registers[op.Key]; ok && versions {
				bytes += float64(entryOverhead + replaced)
			}
			registers[op.Key] = max(size, min(largest, workload.ValueSize(writtenNumber(op))))
		default:
			bytes += entryOverhead
		}
	}
	for value := range maps.Values(registers) {
		bytes += float64(entryOverhead + value)
	}
	return bytes
}

// writtenNumber returns the number that an operation writes to a register, or 0.
func writtenNumber(op *history.Op) int64 {
	switch value := op.In.(type) {
	case history.Int:
		return int64(value)
	case history.Pair:
		return value[1]
	}
	return 0
}

// growthLimits returns the limits that the system declares.
func (s Soak) growthLimits() growth.Limits {
	if limited, ok := s.System.(systems.GrowthLimited); ok {
		return limited.GrowthLimits()
	}
	return nil
}

// warmUpTime is how long a cluster's caches and heaps may take to fill, if the soak lasts that long.
const warmUpTime = 10 * time.Minute

// hasWarmedUp reports whether the limits of growth apply at the end of the current window, which may be the last. Until
// a cache is full, it looks like a leak.
func (k *soaking) hasWarmedUp(last bool) bool {
	return last || k.report.Age.Time >= warmUpTime || time.Since(k.begun)+k.Window >= k.Options.Duration
}

// earlierGrowth returns the log of a resumed soak. It omits the trends of a cluster that was still warming up, if the
// next one has as much time to show them.
func (k *soaking) earlierGrowth() growth.Log {
	log := k.course.Growth
	if k.report.Tested < min(warmUpTime, k.left()) {
		log.Trends = nil
	}
	return log
}

// checkGrowth returns the report of the window in dir, with a violation for each trend that has exceeded its limit. The
// window's record gets those too, so that it can be checked and replayed like any other that failed.
func (k *soaking) checkGrowth(ctx context.Context, dir string, checked checker.Report) (checker.Report, error) {
	log, failed := k.course.Growth, false
	for _, t := range log.Trends {
		limit, exceeded := t.Exceeds(log.Limits)
		if !exceeded {
			continue
		}
		failed = true
		err := rundir.AddFinding(dir, record.Reason{Verdict: record.Violation, Checker: growth.Name,
			Anomaly: &record.Anomaly{Kind: growth.Name, Message: t.Metric.Name() + " keeps growing"},
			Text:    fmt.Sprintf("The %v. The system allows it to grow by %s.", t, t.Metric.Format(limit))})
		if err != nil {
			return checked, err
		}
	}
	if !failed {
		return checked, nil
	}
	return k.recheck(ctx, dir)
}
