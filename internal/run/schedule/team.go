package schedule

import (
	"cmp"
	"slices"
	"time"
)

// A Team connects a cluster to the others with which it divides the opening of an adaptive run. Each move of the
// opening goes to the cluster that is ready for it first, so clusters can join and leave at any time. The zero Team is
// a cluster that runs alone.
type Team struct {
	// Claim reserves a move for this cluster, and reports whether no other has it. A claim of another cluster may be
	// withdrawn later.
	Claim func(move string) bool
	// Additional means that another cluster tests the essentials.
	Additional bool
	// Light numbers the additional clusters that play only random episodes once the opening is over, from 1.
	Light int
	// Opened, if not nil, is called when this cluster finds that all moves of the opening have been claimed.
	Opened func()
	// Dismissed, if not nil, reports whether the workload should end after the current episode.
	Dismissed func() bool
	// Failover, if not nil, passes the measured time of a failover to the clusters that have measured none. Random
	// scripts overlap their faults, so they measure none.
	Failover SharedDuration
}

// A SharedDuration is a time that one cluster stores, and others load. It is 0 until then.
type SharedDuration interface {
	Store(time.Duration)
	Load() time.Duration
}

// noteFailover takes in the time that one failover has taken.
func (p *pacer) noteFailover(took time.Duration) {
	p.failover = max((p.failover+took)/2, minFailover)
	p.measured = true
	if shared := p.run.Team.Failover; shared != nil && !p.run.Team.Additional {
		shared.Store(p.failover)
	}
}

// adoptFailover takes the failover time from another cluster, unless this one has measured its own.
func (p *pacer) adoptFailover() {
	if shared := p.run.Team.Failover; shared != nil && !p.measured {
		p.failover = cmp.Or(shared.Load(), p.failover)
	}
}

func (t Team) dismissed() bool { return t.Dismissed != nil && t.Dismissed() }

// A cession is a move of the opening that another cluster has claimed.
type cession struct {
	turn *turn
	move move
}

func (c cession) name() string { return c.turn.Name + ": " + c.move.Fault }

// weakerInSmallClusters holds the faults that test less with fewer than five nodes. The outdated candidate then has a
// single voter, which usually wins the election itself.
var weakerInSmallClusters = []string{"stale-candidate", "deposed-candidate"}

// leaveCandidates makes a small additional cluster leave those moves of the opening to the first, which may be larger.
func (a *adaptive) leaveCandidates() {
	if a.spec.Nodes >= 5 {
		return
	}
	for _, fault := range weakerInSmallClusters {
		if t, _ := a.rotation.take(fault); t != nil {
			t.spent += t.cost
		}
	}
}

// advanceCandidates makes the first cluster of a team begin with the moves that smaller ones leave to it. They would
// otherwise follow its long essentials, when a run of a minute is over.
func (a *adaptive) advanceCandidates() {
	const urgency = 4
	if a.spec.Nodes < 5 || a.run.Team.Failover == nil {
		return
	}
	for _, fault := range weakerInSmallClusters {
		if t, _ := a.rotation.find(fault); t != nil {
			t.cost /= urgency
		}
	}
}

// leaveEssentials makes a cluster skip the essentials of others. Their strategies keep their places in the opening, so
// that it begins with a failover, but those with long episodes get no last call.
func (a *adaptive) leaveEssentials() {
	if a.run.Team.Additional {
		a.duties = nil
	}
	for _, fault := range a.spec.Essentials() {
		if slices.ContainsFunc(a.duties, func(d *duty) bool { return d.fault == fault }) {
			continue
		}
		if t, _ := a.rotation.take(fault); t != nil && t.Length <= longEpisode {
			a.rotation.episodes[t.Name]--
		}
	}
}

// claimOpening prepares the rotation so that its next move of the opening, if there is one, belongs to this cluster. It
// takes back the moves that other clusters have given up, and cedes those that they have claimed.
func (r *rotation) claimOpening(claim func(move string) bool) {
	if claim == nil {
		return
	}
	for i, c := range r.ceded {
		if slices.Contains(c.turn.First, c.move) && claim(c.name()) {
			r.ceded = slices.Delete(r.ceded, i, i+1)
			c.turn.deck = slices.Insert(c.turn.deck, 0, c.move)
			c.turn.opening++
			c.turn.spent -= c.turn.cost
			r.episodes[c.turn.Name]--
			break
		}
	}
	for r.opens() {
		t := r.nextOfOpening()
		c := cession{t, t.deck[0]}
		if claim(c.name()) {
			return
		}
		t.remove(0)
		r.episodes[t.Name]++ // the clusters together keep the order of one opening
		t.spent += t.cost    // and they do not all repeat it afterward
		r.ceded = append(r.ceded, c)
	}
}
