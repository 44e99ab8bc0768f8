package search

import (
	"fmt"
	"slices"
	"time"

	"coup/internal/format"
	"coup/internal/judge/clusters"
	"coup/internal/random"
	"coup/internal/run/plan"
	"coup/internal/run/runner"
	"coup/nemesis"
)

const (
	// settleTime is how long the load is watched after a change, before the number of clusters changes again.
	settleTime = 6 * time.Second
	// shortestAdditional is the shortest workload of an additional cluster, for a system with a fast failover.
	shortestAdditional = 15 * time.Second
	// longestAdditional is the longest. The histories of a long run would multiply the memory that the checks need.
	longestAdditional = 5 * time.Minute
	// maxSeed keeps the seeds of additional clusters easy to type.
	maxSeed = 1_000_000_000
)

// MayGrow reports whether a run could have additional clusters.
func MayGrow(s runner.Setup) bool {
	return s.Options.Adaptive && len(s.Faults) > 1 && Supports(s) == nil && s.Options.Duration > shortest(s)
}

func shortest(s runner.Setup) time.Duration {
	return max(shortestAdditional, 6*s.System.Traits().Failover)
}

// A growth holds what decides the number of additional clusters.
type growth struct {
	usage   Usage     // of the first cluster
	until   time.Time // when their workload ends; zero unless more of them may start
	changed time.Time // when their number last did
}

// measured starts the first additional clusters.
func (g *searching) measured(m Measurement) {
	o, room := g.Setup.Options, g.room(measuredTime)
	room.Idle += max(0, m.CPUs-m.underFaults()) // the first cluster needs less from now on
	if m.Alone == "" {
		g.growth = growth{m.Usage, g.Now().Add(min(o.Duration, max(o.EssentialsFrom, longestAdditional))), g.result.started}
		g.grow(room)
	} else if room.carries(m.Usage, m.underFaults()) > 0 {
		g.note("one cluster runs alone, because " + m.Alone)
	}
}

// working returns the additional clusters that still inject faults, oldest first.
func (g *searching) working() []*attempt {
	return slices.DeleteFunc(slices.Clone(g.attempts), func(a *attempt) bool {
		return a.Role != clusters.Additional || a.ended || a.dismissed
	})
}

func (g *searching) room(period time.Duration) Room {
	var stalled float64
	for _, a := range g.attempts {
		if len(a.recent) > 1 && !a.ended {
			from, to := a.recent[0], a.latest()
			stalled = max(stalled, (to.Stalled-from.Stalled).Seconds()/max(to.Now-from.Now, time.Second).Seconds())
		}
	}
	return g.Room(period, stalled)
}

// adjust adds clusters if room has become free, and dismisses one if the machine is overloaded. It dismisses all once
// the system writes outside {data}, so that the first takes over their moves while it has time for them.
func (g *searching) adjust() {
	room, working := g.room(settleTime), g.working()
	switch g.load.add(room); {
	case !g.Grows:
	case slices.ContainsFunc(g.attempts, func(a *attempt) bool { return a.member.outside() != nil }):
		g.dismissAll()
	case g.Now().Sub(g.growth.changed) < settleTime:
	case len(working) > 0 && room.overloaded():
		g.dismiss(working[len(working)-1:])
	default:
		g.grow(room)
	}
}

// grow starts as many clusters as there is room for.
func (g *searching) grow(room Room) {
	left := g.growth.until.Sub(g.Now())
	if left < shortest(g.Setup) || g.ctx.Err() != nil {
		return
	}
	first := size{g.Setup.Options.Nodes, g.Setup.Options.Rate}
	additional := first
	if g.Lighter {
		additional = size{min(lighterNodes, first.nodes), lighterRate * first.rate}
	}
	each := g.growth.usage.scaled(first, additional)
	busy := g.growth.usage.underFaults() + float64(len(g.working()))*each.underFaults()
	n := min(room.carries(each, busy), 1+maxAdditional-len(g.attempts))
	for range n {
		g.start(&attempt{Facts: clusters.Facts{Role: clusters.Additional, Smaller: additional.nodes < first.nodes},
			worker: g.newWorker(0), setup: g.additional(additional, left)})
	}
	if n > 0 {
		g.growth.changed = g.Now()
		g.note(fmt.Sprintf("%.1f CPUs are idle: adding %s of %s, at %.1f CPUs each", room.Idle, format.Of(n, "cluster"),
			format.Of(additional.nodes, "node"), each.underFaults()))
	}
}

// additional returns the run of the next additional cluster.
func (g *searching) additional(of size, length time.Duration) runner.Setup {
	s := g.Setup
	o := &s.Options
	o.Nodes, o.Rate, o.Required, o.EssentialsFrom = of.nodes, of.rate, nil, 0
	o.Duration = max(length, o.WarmUp+time.Second).Round(time.Second)
	// Consecutive seeds would make two runs share most of their clusters.
	o.Seed = random.Stream(o.Seed, fmt.Sprint("cluster ", len(g.attempts)+1)).Uint64N(maxSeed)
	s.Faults = slices.DeleteFunc(slices.Clone(s.Faults), func(f nemesis.Fault) bool { return f.Minimum > o.Nodes })
	o.Faults = plan.Spell(s.Faults)
	return s
}

// dismiss ends additional clusters after their current episodes, and starts no more.
func (g *searching) dismiss(these []*attempt) {
	for _, a := range these {
		a.member.dismiss()
		a.dismissed = true
	}
	g.growth.changed, g.growth.until = g.Now(), time.Time{}
}

func (g *searching) dismissAll() { g.dismiss(g.working()) }

// note tells the user something about the search as a whole.
func (g *searching) note(text string) { g.Setup.Observer.Note(g.attempts[0].latest().Now, text) }
