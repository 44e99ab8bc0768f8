package failure

import (
	"cmp"
	"maps"
	"slices"
	"sort"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/history"
)

// A lossJudge tells writes that are gone for good from those that a stale read missed.
type lossJudge struct {
	misses
	run       Run
	faults    []*fault
	transient []*miss                  // the misses that came back
	lag       map[string]time.Duration // by node, the longest that it was behind without a fault
	freshest  time.Duration
	unordered bool // a write that a node had skipped came back, so replicas may apply writes in any order
}

// leastLag is how far any replica may be behind before a write that it lacks counts as lost.
const leastLag = 250 * time.Millisecond

func newLossJudge(run Run, faults []*fault) *lossJudge {
	j := &lossJudge{misses: findMisses(run.Ops), run: run, faults: faults, lag: map[string]time.Duration{}}
	for _, all := range j.byKey {
		for _, m := range all {
			if !m.cameBack {
				continue
			}
			j.transient, j.unordered = append(j.transient, m), j.unordered || j.skipped(m, m.by[0])
			if !slices.ContainsFunc(faults, func(f *fault) bool { return f.within(m.known, m.at()) }) {
				j.lag[m.by[0].Node] = max(j.lag[m.by[0].Node], m.at()-m.known)
			}
		}
	}
	for _, at := range j.fresh {
		j.freshest = max(j.freshest, at)
	}
	return j
}

// isLost reports whether a write never came back, and no lagging replica explains that: the store built on a state
// without it, a final read lacks it, a node skipped it, or most nodes lacked it at a time when no other write came
// back.
func (j *lossJudge) isLost(m *miss) bool {
	if m.cameBack || m.superseded {
		return m.superseded
	}
	witnesses := map[string]bool{}
	for _, op := range m.by {
		behind := j.fresh[op.Node] < m.known && m.known < j.freshest
		if behind || op.Invoke-m.known <= max(leastLag, 2*j.lag[op.Node]) {
			continue
		}
		if witnesses[op.Node] = true; j.isFinal(op.Invoke) || !j.unordered && j.skipped(m, op) {
			return true
		}
	}
	return 2*len(witnesses) > max(len(j.fresh), len(j.run.Members)) && !j.anyCameBack(m.good, m.at())
}

// mostSightings is how many of a node's latest reads show how far it had caught up.
const mostSightings = 100

// skipped reports whether the node at which an operation missed a write had already returned a much later write to any
// register. Reads before the latest fault do not count, because a node that restarts may go back for a while.
func (j *lossJudge) skipped(m *miss, op *history.Op) bool {
	var since time.Duration
	for _, f := range j.faults {
		if f.begun <= op.Return {
			since = max(since, f.injected)
		}
	}
	reads := j.reads[op.Node]
	end := sort.Search(len(reads), func(i int) bool { return reads[i].Return >= op.Invoke })
	return slices.ContainsFunc(reads[max(0, end-mostSightings):end], func(r sighting) bool {
		return r.Invoke > since && r.written-m.known > leastLag
	})
}

// skipLagging drops the first operations that missed a write if their nodes usually lag that much. They do not
// show when it was lost.
func (j *lossJudge) skipLagging(m *miss) {
	for len(m.by) > 1 && m.by[0].Invoke-m.known <= 2*j.lag[m.by[0].Node] {
		m.by = m.by[1:]
	}
}

func (j *lossJudge) isFinal(at time.Duration) bool { return j.run.Final > 0 && at >= j.run.Final }

func (j *lossJudge) anyCameBack(from, to time.Duration) bool {
	return slices.ContainsFunc(j.transient, func(m *miss) bool { return m.known < to && from < m.at() })
}

// didNotSurvive reports whether a missed write was never seen again after most nodes had restarted. This decides the
// cases in which clients overwrote the evidence, or the run stopped too early.
func (j *lossJudge) didNotSurvive(s *symptom) bool {
	return slices.ContainsFunc(j.faults, func(f *fault) bool {
		return 2*len(f.killed) > len(j.run.Members) && s.since <= f.injected && f.begun <= s.at &&
			!j.anyCameBack(f.injected, f.injected)
	})
}

// findLosses marks the symptoms that show a write which is gone for good. It returns further symptoms for the losses on
// their keys, which the checker may not have reached.
func findLosses(symptoms []*symptom, run Run, faults []*fault) (further []*symptom) {
	byKey := map[string][]*symptom{}
	for _, s := range symptoms {
		if s.role != summary && (isMissedWrite(s.anomaly) || s.Anomaly.Key != "") {
			byKey[s.Anomaly.Key] = append(byKey[s.Anomaly.Key], s)
		}
	}
	if len(byKey) == 0 {
		return nil
	}
	j := newLossJudge(run, faults)
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		further = append(further, j.judgeKey(key, byKey[key])...)
	}
	return further
}

func (j *lossJudge) judgeKey(key string, symptoms []*symptom) (further []*symptom) {
	all, followed := j.byKey[key]
	var lost []*miss
	cameBack := map[time.Duration]bool{} // by the time of the response that missed it
	for _, m := range all {
		if m.cameBack {
			cameBack[m.at()] = true
		} else if j.skipLagging(m); (len(lost) == 0 || lost[len(lost)-1].at() != m.at()) && j.isLost(m) {
			lost = append(lost, m)
		}
	}
	missedAtTheEnd := key != "" && !followed && slices.ContainsFunc(symptoms, func(s *symptom) bool {
		return s.anomaly == staleValue && j.isFinal(s.at)
	})
	for _, s := range symptoms {
		if !isMissedWrite(s.anomaly) || s.anomaly == lostWrite || s.anomaly == changedData {
			continue
		}
		// A lost element also makes the reads of its collection diverge, even earlier ones.
		i := slices.IndexFunc(lost, func(m *miss) bool { return m.at() <= s.at || s.anomaly == divergentReads })
		stayedAway := !followed || len(all) == 0 && s.anomaly == staleValue ||
			slices.ContainsFunc(all, func(m *miss) bool { return !m.cameBack && m.at() <= s.at })
		switch s.transient = i < 0 && cameBack[s.at] || !stayedAway; {
		case i >= 0:
			s.markLost()
			s.headline = lost[i].headline()
			s.since, s.good, s.at = lost[i].known, lost[i].good, lost[i].at()
		case missedAtTheEnd, !s.transient && j.didNotSurvive(s):
			s.markLost()
		case j.sets[key] && s.anomaly != staleValue: // replicas may receive its elements in any order
			s.anomaly, s.headline = staleValue, kinds[record.AnomalyMissedWrite].headline
		}
	}
	if by := symptoms[0].Checker; by == checker.NameLinearizability || by == checker.NameObjects &&
		slices.ContainsFunc(lost, func(m *miss) bool { return !m.write.F.OfRegister() }) { // a session's key may expire
		for _, m := range lost {
			further = append(further, m.symptom(by))
		}
	}
	return further
}

func (s *symptom) markLost() {
	s.Anomaly.Kind, s.anomaly, s.headline = record.AnomalyLostWrite, lostWrite, kinds[record.AnomalyLostWrite].headline
}

// symptom returns the symptom of a lost write. The checker has already counted its key.
func (m *miss) symptom(checkerName string) *symptom {
	r := record.Anomaly{Kind: record.AnomalyLostWrite, Nodes: []string{m.by[0].Node, m.write.Node}, Key: m.write.Key,
		Since: m.known, At: m.at()}.Reason(record.Violation,
		"Process %d's %s on %s had taken effect by %.3f s, but process %d did not find it at %.3f s, and it never came back.",
		m.write.Process, m.write.F, m.write.Key, m.good.Seconds(), m.by[0].Process, m.at().Seconds())
	r.Checker = checkerName
	s := classify(omitted, r, nil)
	s.count, s.good, s.former, s.headline = 0, m.good, former{}, m.headline()
	return s
}

// headline returns the title for a lost write. One without a response is known to have taken effect only from a read.
func (m *miss) headline() string {
	if m.write.Outcome != history.OK {
		return "An unacknowledged write was read and then lost"
	}
	return kinds[record.AnomalyLostWrite].headline
}

// addLossSuspects ranks the faults for lost writes. A key may be read long after its loss, so the losses with the best
// known times choose their suspects first. Each such suspect explains all writes that went missing across it.
func addLossSuspects(symptoms []*symptom, faults []*fault, members int) {
	var events []*symptom
	explain := func(s *symptom) bool {
		i := slices.IndexFunc(events, func(e *symptom) bool { return e.suspect().within(s.lastGood(), s.at) })
		if i >= 0 {
			s.suspects, s.uncertain = events[i].suspects, events[i].uncertain
		}
		return i >= 0
	}
	for _, s := range slices.SortedStableFunc(slices.Values(symptoms), func(a, b *symptom) int {
		return cmp.Compare(a.at-a.lastGood(), b.at-b.lastGood())
	}) {
		if s.anomaly == lostWrite && s.role != summary && !explain(s) {
			if s.rankBy(faults, func(f *fault) float64 { return f.lossScore(s, members) }); s.suspect() != nil {
				events = append(events, s)
			}
		}
	}
	for _, s := range symptoms { // clients overwrote these before anything showed whether they would come back
		if s.anomaly == staleValue && s.role != summary && !s.transient && explain(s) {
			s.markLost()
		}
	}
}

// lossScore rates a fault as the cause of a lost write.
func (f *fault) lossScore(s *symptom, members int) float64 {
	score := f.nearness(s.since) + f.nearness(s.lastGood()) + f.nearness(s.at)/2
	switch {
	case !f.within(s.lastGood(), s.at):
		score /= 4
	case 2*len(f.killed) > members:
		score += 2.5
	case f.restarts():
		score += 1.5
	case f.isolates(), f.onlyDelays: // either can cause a failover
		score++
	}
	if f.hitLeader() {
		return score
	}
	return score * max(f.touch(s.nodes), 0.4) // the node that lost it need not be one that the clients asked
}
