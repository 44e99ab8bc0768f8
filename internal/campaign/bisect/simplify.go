package bisect

import (
	"slices"

	"coup/internal/campaign/replay"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/script"
)

// simplifications returns the candidates with as many faults as c, of which one is simpler: it hits one node instead
// of several, is a plain kill instead of a power loss, or is a part of the original fault.
func (s *Search) simplifications(c Candidate) (all []Candidate) {
	c.simplified++
	kills, needsDisks := false, false
	for i, p := range c.Faults {
		fault, _ := catalogue.Find(p.Fault)
		kills = kills || slices.Contains(fault.Wants(), nemesis.OfDeath) || p.Restarts()
		needsDisks = needsDisks || p.CrashHits != nil || p.Steps().Has(script.CrashAt, script.StallAt) ||
			fault.Class == nemesis.ClassDisk
		hits := replay.Hits(p)
		if len(hits) == 1 && hits[0].Scope != "" {
			one := *hits[0]
			one.Scope = ""
			all = append(all, c.with(i, withHits(p, []*nemesis.CrashPoint{&one})))
		}
		if replay.AtFirstStart(p) || len(hits) > 1 {
			continue
		}
		for _, name := range catalogue.Simpler(fault, s.Nodes, len(hits) == 1 && hits[0].Scope == "") {
			q := p
			q.Fault, q.CrashHits, q.Script = name, nil, ""
			all = append(all, c.with(i, q))
		}
	}
	if c.PowerLoss && kills && !needsDisks {
		c.PowerLoss = false
		all = slices.Insert(all, 0, c)
	}
	return all
}
