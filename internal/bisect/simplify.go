package bisect

import (
	"slices"

	"coup/internal/replay"
	"coup/nemesis"
)

// simpler lists, for a fault, those that do a part of what it does and are easier to cause by hand.
var simpler = map[string][]string{
	"kill-all-stalled":       {"kill-all-syncing", "kill-all"},
	"kill-all-syncing":       {"kill-all"},
	"kill-all":               {"kill-leader", "kill-node"},
	"power-off":              {"kill-all"},
	"kill-isolated-leader":   {"isolate-leader", "kill-leader"},
	"pause-isolated-leader":  {"isolate-leader", "pause-leader"},
	"rewind-leader":          {"isolate-leader"},
	"deposed-candidate":      {"isolate-leader"},
	"stale-candidate":        {"isolate-follower"},
	"leader-churn":           {"isolate-leader"},
	"late-after-election":    {"isolate-leader"},
	"late-after-restart":     {"kill-node"},
	"late-after-snapshot":    {"isolate-follower"},
	"kill-starting":          {"kill-node"},
	"torn-write":             {"kill-node"},
	"fail-fsync":             {"kill-node"},
	"fail-write":             {"kill-node"},
	"full-disk":              {"kill-node"},
	nemesis.CrashPointSearch: {"kill-node", "kill-all"},
}

// simplifications returns the candidates with as many faults as c, of which one is simpler: it hits one node instead
// of several, is a plain kill instead of a power loss, or is a part of the original fault.
func (s *Search) simplifications(c Candidate) (all []Candidate) {
	c.simplified++
	kills, needsDisks := false, false
	for i, p := range c.Faults {
		fault, _ := nemesis.Find(p.Fault)
		kills = kills || slices.Contains(fault.Wants(), nemesis.OfDeath)
		needsDisks = needsDisks || p.CrashHits != nil || fault.Class == nemesis.ClassDisk
		hits := replay.Hits(p)
		if len(hits) == 1 && hits[0].Scope != "" {
			one := *hits[0]
			one.Scope = ""
			all = append(all, c.with(i, withHits(p, []*nemesis.CrashPoint{&one})))
		}
		if replay.AtFirstStart(p) || len(hits) > 1 || p.Fault == "kill-all" && s.Nodes == 1 {
			continue
		}
		for _, name := range simpler[p.Fault] {
			// Losing all nodes is simpler than a crash point only if that hit several nodes, too.
			if name == "kill-all" && len(hits) == 1 && hits[0].Scope == "" && s.Nodes > 1 {
				continue
			}
			if other, _ := nemesis.Find(name); other.Minimum <= s.Nodes {
				q := p
				q.Fault, q.CrashHits = name, nil
				all = append(all, c.with(i, q))
			}
		}
	}
	if c.PowerLoss && kills && !needsDisks {
		c.PowerLoss = false
		all = slices.Insert(all, 0, c)
	}
	return all
}
