package failure

import (
	"cmp"
	"slices"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster"
	"coup/nemesis"
)

// addSuspects ranks the faults for each symptom.
func addSuspects(symptoms []*symptom, faults []*fault) {
	for _, s := range symptoms { // the failed first starts decide which faults the others can have
		if !s.firstStart {
			continue
		}
		if s.rank(faults); s.suspect() != nil {
			s.suspect().discarded = true
		}
	}
	// Every later read of a set or log misses a lost element again. The faults of that time have nothing to do with it.
	firstMiss := map[time.Duration]*symptom{} // by the time of the write
	for _, s := range slices.SortedStableFunc(slices.Values(symptoms), func(a, b *symptom) int {
		return cmp.Compare(a.at, b.at)
	}) {
		missed := s.anomaly == staleValue && s.Checker == checker.NameObjects && s.since < s.at
		switch first := firstMiss[s.since]; {
		case s.firstStart || s.role == summary:
		case missed && first != nil:
			s.suspects, s.uncertain = first.suspects, first.uncertain
		default:
			if s.rank(faults); missed {
				firstMiss[s.since] = s
			}
		}
	}
}

// isStray reports whether few of a group's stale values have the same cause as the first of them. A replica
// that always lags returns its first stale value during any fault.
func isStray(group []*symptom) bool {
	first, alike, all := group[0], 0, 0
	if first.anomaly != staleValue || first.suspect() == nil || first.suspect().restarts() {
		return false
	}
	for _, s := range group {
		if all += s.count; s.suspect() != nil && s.suspect().cause == first.suspect().cause {
			alike += s.count
		}
	}
	return 4*alike < all
}

// cause returns the kind of fault that is suspected.
func (s *symptom) cause(faults []*fault) string {
	f := s.suspect()
	if f == nil {
		return NoFault
	}
	// If the node complains about the very file that was damaged, it does not matter which fault cut the power.
	if file := f.damagedFile(s); file != "" {
		return PowerLoss + " damaged " + mask(file, nil)
	}
	if d := s.damage; d.file != "" && (d.origin != f || s.role != crash) && d.origin.lost[d.node] != nil {
		return PowerLoss + " damaged " + mask(d.file, nil)
	}
	// An earlier fault's maintenance is a suspect, but does not make a known loss in any crash a new failure.
	if earlier := s.revealed(faults); earlier != nil && (earlier.mayDamage() || len(earlier.Maintenance) == 0) {
		return earlier.cause + ", then " + f.cause
	}
	if f.cause == Partition && f.killedLater {
		return partitionAndKill
	}
	if n := len(s.incomplete); n > 0 {
		return crashPoint + " " + s.incomplete[n-1].hit.Hit.Point
	}
	if len(f.maintained()) > 0 && (f.cause == PowerLoss || f.cause == Kill) {
		return afterMaintenance(f.source.Operation, f.cause)
	}
	return f.cause
}

// revealed returns the fault whose damage the suspect revealed or may have revealed, or nil.
func (s *symptom) revealed(faults []*fault) *fault {
	switch s.damage.origin {
	case nil:
		return s.suspect().precursor(faults, s.nodes)
	case s.suspect():
		return nil
	}
	return s.damage.origin
}

// How closely a fault is connected to the nodes of a symptom.
const (
	firstNode  = 1.0 // it targeted the most affected node
	secondNode = 0.7 // it targeted another node of the symptom, cut a link of one, or had no particular target
	leaderOnly = 0.2 // it targeted the leader, which takes part in every write
	otherNode  = 0.1
)

func (f *fault) touch(nodes []string) float64 {
	involved := func(node string) bool { return slices.Contains(nodes, node) }
	hit := func(c *nemesis.CrashPoint) bool { return c.Node == nodes[0] }
	switch {
	case len(nodes) == 0 || slices.Contains(f.Targets, nodes[0]) || slices.ContainsFunc(f.hits, hit),
		slices.Contains(f.TriggerKills, nodes[0]):
		return firstNode
	case len(f.Targets) == 0 || slices.ContainsFunc(f.Targets, involved) || f.class == nemesis.ClassMembership:
		return secondNode
	case f.class == nemesis.ClassNetwork && !f.isolatesOnlyTargets(), len(f.catches) > 0:
		return secondNode
	case f.hitLeader():
		return leaderOnly
	}
	return otherNode
}

func (f *fault) hitLeader() bool {
	return slices.ContainsFunc(f.Targets, func(node string) bool { return slices.Contains(f.Leaders, node) })
}

// isolatesOnlyTargets reports whether the nodes other than a single target can still reach each other.
func (f *fault) isolatesOnlyTargets() bool {
	return len(f.Targets) == 1 && !slices.ContainsFunc(f.Links, func(l cluster.Link) bool {
		return l.From != f.Targets[0] && l.To != f.Targets[0]
	})
}

// nearness is 1 if the fault was active at a time, and falls with the seconds in between.
func (f *fault) nearness(at time.Duration) float64 {
	return 1 / (1 + max(0, f.begun-at, at-f.cleared).Seconds())
}

// within reports whether the fault was active at some time between two others.
func (f *fault) within(from, to time.Duration) bool { return f.begun <= to && f.cleared >= from }

// candidates returns the faults that were proven active in the symptom's cluster before it appeared.
func (s *symptom) candidates(faults []*fault) []*fault {
	candidates := slices.DeleteFunc(slices.Clone(faults), func(f *fault) bool { return f.begun > s.at })
	if s.firstStart { // all others hit other clusters
		for _, f := range slices.Backward(candidates) {
			if f.FirstStart && !slices.ContainsFunc(f.hits, func(c *nemesis.CrashPoint) bool {
				return !slices.Contains(s.Anomaly.FirstStart, c.Hit.Point)
			}) && len(f.hits) > 0 {
				return []*fault{f}
			}
		}
		return nil
	}
	for i, f := range slices.Backward(candidates) { // only the last first start made the cluster of the workload
		if f.FirstStart {
			if candidates = candidates[i:]; f.discarded {
				candidates = candidates[1:]
			}
			break
		}
	}
	return slices.DeleteFunc(candidates, func(f *fault) bool { return f.unproven })
}

// rankBy sets the suspects of a symptom. It calls score for each candidate, the latest first.
func (s *symptom) rankBy(faults []*fault, score func(*fault) float64) {
	all, scores := s.candidates(faults), map[*fault]float64{}
	slices.Reverse(all) // the latest wins a tie
	for _, f := range all {
		scores[f] = score(f)
	}
	slices.SortStableFunc(all, func(a, b *fault) int { return cmp.Compare(scores[b], scores[a]) })
	if len(all) == 0 {
		s.suspects, s.uncertain = nil, slices.ContainsFunc(faults, func(f *fault) bool {
			return f.unproven && f.begun <= s.at
		})
		return
	}
	const remote, closeSecond = 0.25, 0.75
	best := scores[all[0]]
	s.uncertain = !s.firstStart && (best < remote || len(all) > 1 && scores[all[1]] > closeSecond*best)
	s.suspects = slices.DeleteFunc(all, func(f *fault) bool { return scores[f] < best/10 })
}

// rank sets the suspects of a symptom by how near they were in time and place. Former causes depend on these scores, so
// new evidence belongs in a later step, such as addLossSuspects.
func (s *symptom) rank(faults []*fault) {
	at := s.at
	if at == record.Never {
		for _, f := range s.candidates(faults) {
			at = f.injected
		}
	}
	since := min(s.since, at)
	if s.since == 0 {
		since = at
	}
	nodes := s.nodes
	if s.Checker == checker.NameLeaders { // it names the leaders, but the voters decide an election
		nodes = nil
	}
	restarted := false
	s.rankBy(faults, func(f *fault) float64 {
		score := f.nearness(since) + f.nearness(at)
		switch {
		case s.anomaly == failedOp || s.role == outage || s.role == partial: // the end only reveals it
			score = 2 * f.nearness(since)
		case f.cleared >= since:
			score += 0.3
		}
		touch := f.touch(nodes)
		if touch == leaderOnly && s.anomaly == failedOp { // the node only passed on the leader's response
			touch = firstNode
		}
		if f.restarts() && f.touch(nodes) >= secondNode && !restarted { // its effect lasts until the next restart
			restarted, score = true, score+0.3
			if s.role == crash {
				score++
			}
		}
		return touch * score
	})
}

// precursor returns the fault just before f, if that may have damaged the files of a node that f then restarted.
func (f *fault) precursor(faults []*fault, nodes []string) *fault {
	i := slices.Index(faults, f)
	if i < 1 || f.cause != PowerLoss && f.cause != Kill {
		return nil
	}
	earlier := faults[i-1]
	damages := (earlier.mayDamage() || len(earlier.maintained()) > 0 && f.Follows == earlier.ID) && !earlier.unproven
	shared := slices.ContainsFunc(earlier.Targets, func(node string) bool { return slices.Contains(f.killed, node) })
	if !damages || !shared || earlier.FirstStart || earlier.touch(nodes) < secondNode {
		return nil
	}
	return earlier
}
