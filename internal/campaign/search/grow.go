package search

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"coup/internal/format"
	"coup/internal/judge/clusters"
	"coup/internal/random"
	"coup/internal/run/plan"
	"coup/internal/run/runner"
	"coup/nemesis"
	"coup/nemesis/player"
	"coup/workload"
)

const (
	// settleTime is how long the load is watched after a change, before the number of clusters changes again.
	settleTime = 6 * time.Second
	// shortestAdditional is the shortest workload of an additional cluster, for a system with a fast failover.
	shortestAdditional = 15 * time.Second
	// shortestLatecomer replaces it beside other additional clusters, with which its final reads would compete.
	shortestLatecomer = 22 * time.Second
	// longestAdditional is the longest. The histories of a long run would multiply the memory that the checks need.
	longestAdditional = 5 * time.Minute
	// windDownTime is how much sooner than the first their workload ends, since they finish a script at a lower priority.
	windDownTime = 4 * time.Second
	// finishingShare is how much longer a cluster needs, as a share of its age. Its final reads and its check grow
	// with its history, and compete with other clusters for the CPUs.
	finishingShare = 0.1
	// transitionTime bounds the wait for a cluster to start or to end before the load is watched.
	transitionTime = 15 * time.Second
	// overloadPause is how long no cluster is added after an overload.
	overloadPause = time.Minute
	// startingTime bounds the sum of the start times of the clusters that are added at once.
	startingTime = 12 * time.Second
	// growingTime is how long new additional clusters succeed those that end. Each of them leaves a run directory.
	growingTime = 30 * time.Minute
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
	first   Measurement
	until   time.Time // when their workload ends; zero unless more of them may start
	changed time.Time // when their number last did
	resumes time.Time // before which none may start
	opened  time.Time // when the last move of the opening was claimed; zero until then
	lights  int       // how many light clusters have been started
}

// measured starts the first additional clusters. It ignores the successors of the first cluster.
func (g *searching) measured(m Measurement) {
	if g.growth.first != (Measurement{}) {
		return
	}
	g.growth.first = m
	o, room := g.Setup.Options, g.room(measuredTime)
	first := m.estimate(g.plannedSize(), g.plannedSize())
	room.Idle += max(0, m.CPUs-first.CPUs) // the first cluster needs less from now on
	if m.Alone == "" {
		begun := g.Now()
		if len(g.attempts) > 1 { // the time of a search that keeps going does not begin again
			begun = g.result.started
		}
		live := o.Duration - max(g.Setup.ImagePlan().Reserved(), m.Reserved) // crash images need the CPUs
		g.growth.until = begun.Add(min(live, max(o.EssentialsFrom, growingTime)))
		g.growth.changed = g.result.started
		g.grow(room)
	} else if room.carries(first, first) > 0 {
		g.note("one cluster runs alone, because " + m.Alone)
	}
}

// working returns the additional clusters that still inject faults, oldest first.
func (g *searching) working() []*attempt {
	return slices.DeleteFunc(slices.Clone(g.attempts), func(a *attempt) bool {
		return a.Role != clusters.Additional || a.ended || !a.dismissed.IsZero()
	})
}

func (g *searching) room(period time.Duration) Room {
	var stalled float64
	for _, a := range g.attempts {
		if len(a.recent) > 1 && !a.ended {
			from, to := a.recent[0], a.latest()
			lost := max(to.Stalled-from.Stalled, to.Starved-from.Starved)
			// A cluster that has only just started has waited for a CPU during most of its short life.
			stalled = max(stalled, lost.Seconds()/max(to.Now-from.Now, settleTime).Seconds())
		}
	}
	return g.Room(period, stalled)
}

// adjust adds clusters if room has become free, and dismisses a third if the machine is overloaded. It dismisses all
// once the system writes outside {data}, so that the first takes over their moves while it has time for them.
func (g *searching) adjust() {
	room, working := g.room(settleTime), g.working()
	switch g.load.add(room); {
	case !g.Grows:
	case slices.ContainsFunc(g.attempts, func(a *attempt) bool { return a.member.outside() != nil }):
		g.dismissAll()
	case !g.growth.until.IsZero() && g.growth.until.Sub(g.Now()) <= windDownTime: // a slow start delays their own end
		g.dismissAll()
	case slices.ContainsFunc(working, g.mustFinish):
		g.dismiss(slices.DeleteFunc(working, func(a *attempt) bool { return !g.mustFinish(a) }))
	case g.growth.opened.IsZero() && g.attempts[0].member.hasOpened():
		g.endOpening(room)
	case slices.ContainsFunc(g.attempts, g.isInTransition):
		g.growth.changed = g.Now()
	case g.Now().Sub(g.growth.changed) < settleTime:
	case len(working) > 0 && room.overloaded():
		g.dismiss(working[len(working)*2/3:])
	case g.Now().Before(g.growth.resumes):
	case slices.ContainsFunc(working, awaitsMeasurement):
	default:
		g.grow(room)
	}
}

// awaitsMeasurement reports whether the cost of a cluster is about to be known. One that searches its first start has
// no warm-up for half a minute, which would keep the CPUs idle for as long.
func awaitsMeasurement(a *attempt) bool { return a.warm && a.usage == Usage{} }

// mustFinish reports whether an additional cluster would delay the verdict if its workload went on.
func (g *searching) mustFinish(a *attempt) bool {
	left, age := g.growth.until.Sub(g.Now()), g.Now().Sub(a.begun)
	return !g.growth.until.IsZero() && (left-windDownTime).Seconds() <= finishingShare*age.Seconds()
}

// endOpening fills the room that the light clusters leave once they play only random scripts. A run of a minute would
// be over before measurements showed that room.
func (g *searching) endOpening(room Room) {
	g.growth.opened = g.Now()
	if !g.scriptsAreLight() || g.Now().Before(g.growth.resumes) {
		return
	}
	for _, a := range g.working() {
		if !a.skipsOpening {
			room.Idle += (1 - lightShare) * a.usage.CPUs
			a.usage.CPUs *= lightShare
		}
	}
	g.grow(room)
}

// scriptsAreLight reports whether the run has random scripts, and may lower the load during them.
func (g *searching) scriptsAreLight() bool {
	o := g.Setup.Options
	return o.Bursts && workload.TraitsOf(o.Workload).PlainRegisters && slices.ContainsFunc(g.Setup.Faults, player.Combines)
}

// used takes in the usage of a cluster, unless it was measured across the end of the opening.
func (g *searching) used(a *attempt, u Usage) {
	spansOpening := !g.growth.opened.IsZero() && a.begun.Before(g.growth.opened) &&
		g.Now().Sub(g.growth.opened) < usagePeriod
	if spansOpening && a.light > 0 && !a.skipsOpening && a.usage != (Usage{}) && g.scriptsAreLight() {
		u.CPUs = a.usage.CPUs
	}
	a.usage = u
}

// isInTransition reports whether an additional cluster is starting, or ending after its dismissal. Both take more CPU
// time than its faults, so the load then says nothing about the number of clusters.
func (g *searching) isInTransition(a *attempt) bool {
	switch {
	case a.Role != clusters.Additional || a.ended:
		return false
	case !a.dismissed.IsZero():
		return g.Now().Sub(a.dismissed) < transitionTime
	}
	return !a.warm && g.Now().Sub(a.begun) < transitionTime
}

// plannedSize returns the size of a planned cluster.
func (g *searching) plannedSize() size {
	return size{g.Setup.Options.Nodes, cmp.Or(g.growth.first.Rate, g.Setup.Options.Rate)}
}

// additionalSize returns the size of an additional cluster.
func (g *searching) additionalSize() size {
	s := g.plannedSize()
	if g.Smaller {
		s.nodes = min(smallerNodes, s.nodes)
	}
	if g.Setup.Options.Bursts {
		s.rate *= additionalRate
	}
	return s
}

// expectedUsage returns what a further cluster would take from the machine. It prefers measurements under faults to the
// estimate from the first warm-up.
func (g *searching) expectedUsage(skipsOpening bool) Usage {
	opened := !g.growth.opened.IsZero()
	var sum Usage
	var measured int
	for _, a := range g.attempts {
		if a.Role == clusters.Additional && a.usage != (Usage{}) && (opened || a.skipsOpening == skipsOpening) {
			sum.CPUs += a.usage.CPUs
			sum.Memory += a.usage.Memory
			measured++
		}
	}
	if measured > 0 {
		return Usage{sum.CPUs / float64(measured), sum.Memory / uint64(measured)}
	}
	estimate := g.growth.first.estimate(g.plannedSize(), g.additionalSize())
	estimate.CPUs *= backgroundShare
	if first := g.attempts[0].usage.CPUs; first > 0 { // the first start of containers costs far more than their restarts
		estimate.CPUs = min(estimate.CPUs, first)
	}
	if (opened || skipsOpening) && g.scriptsAreLight() {
		estimate.CPUs *= lightShare
	}
	return estimate
}

// usages returns what the running clusters take from the machine.
func (g *searching) usages() (running []Usage) {
	for _, a := range g.attempts {
		switch {
		case a.ended:
		case a.Role == clusters.Additional:
			running = append(running, cmp.Or(a.usage, g.expectedUsage(a.skipsOpening)))
		default:
			running = append(running, cmp.Or(a.usage, g.growth.first.estimate(g.plannedSize(), g.plannedSize())))
		}
	}
	return running
}

// grow starts as many clusters as there is room for. Room that is too small for the opening goes to random scripts,
// once some cluster shares the opening: the first alone cannot finish it in a minute.
func (g *searching) grow(room Room) {
	// The verdict must not wait for a cluster, which takes about as long to remove as to start.
	started, left := g.growth.first.Started, g.growth.until.Sub(g.Now())
	overhead := 2*started + g.growth.first.Formed
	least := max(shortest(g.Setup), 2*overhead)
	if len(g.attempts) > 1 {
		least = max(least, shortestLatecomer)
	}
	if left < least || g.ctx.Err() != nil {
		return
	}
	// Containers keep the CPUs busy for seconds while they start, at the daemon's priority.
	atOnce := max(1, int(startingTime/max(started, time.Millisecond)))
	most := maxAdditional
	if g.Setup.System.Traits().Attached != nil {
		most = maxProjects
	}
	length := min(left-overhead-windDownTime, max(g.Setup.Options.EssentialsFrom, longestAdditional))
	idle, added := room.Idle, 0
	for range min(atOnce, 1+most-len(g.usages()), maxClusters/2-len(g.attempts)) {
		skipsOpening := room.carries(g.expectedUsage(false), g.usages()...) == 0
		usage := g.expectedUsage(skipsOpening)
		if skipsOpening && !g.scriptsAreLight() || room.carries(usage, g.usages()...) == 0 {
			break
		}
		room = room.without(usage)
		g.startAdditional(length, skipsOpening && g.sharesOpening())
		added++
	}
	if added > 0 {
		g.growth.changed = g.Now()
		g.note(fmt.Sprintf("%.1f CPUs are idle: adding %s of %s, at %.2f CPUs each", idle, format.Of(added, "cluster"),
			format.Of(g.additionalSize().nodes, "node"), (idle-room.Idle)/float64(added)))
	}
}

// sharesOpening reports whether an additional cluster takes part in the opening.
func (g *searching) sharesOpening() bool {
	return slices.ContainsFunc(g.working(), func(a *attempt) bool { return !a.skipsOpening })
}

func (g *searching) startAdditional(length time.Duration, skipsOpening bool) {
	of := g.additionalSize()
	a := &attempt{Role: clusters.Additional, Smaller: of.nodes < g.plannedSize().nodes,
		worker: g.newWorker(0), setup: g.additional(of, length), skipsOpening: skipsOpening}
	if slices.ContainsFunc(g.Setup.Faults, player.Combines) {
		g.growth.lights++
		a.light = g.growth.lights
	}
	g.start(a)
}

// additional returns the run of the next additional cluster.
func (g *searching) additional(of size, length time.Duration) runner.Setup {
	s := g.Setup
	if g.KeepGoing {
		s, _ = g.avoid.setup(false, g.subsets.blamed...)
		s.Options.StopAtViolation = len(g.avoid.tolerated) == 0
	}
	o := &s.Options
	if full := g.plannedSize().rate; of.rate < full {
		o.FullRate = full
	}
	o.FindsRate = false // clusters that start together would take each other's load for the system's limit
	o.Nodes, o.Rate, o.Required, o.EssentialsFrom = of.nodes, of.rate, nil, 0
	o.Duration = max(length, o.WarmUp+time.Second).Round(time.Second)
	// Consecutive seeds would make two runs share most of their clusters.
	choices := random.Stream(o.Seed, fmt.Sprint("cluster ", len(g.attempts)+1))
	s.Reseed(choices.Uint64N(maxSeed))
	o.SmallColdValues = choices.IntN(largeDataEvery) > 0
	s.Faults = slices.DeleteFunc(slices.Clone(s.Faults), func(f nemesis.Fault) bool { return f.Minimum > o.Nodes })
	o.Faults = plan.Spell(s.Faults)
	return s
}

// dismiss ends additional clusters after their current episodes, and starts no more for a while.
func (g *searching) dismiss(these []*attempt) {
	for _, a := range these {
		a.member.dismiss()
		a.dismissed = g.Now()
	}
	g.growth.changed, g.growth.resumes = g.Now(), g.Now().Add(overloadPause)
}

// dismissAll dismisses all additional clusters for good.
func (g *searching) dismissAll() {
	g.dismiss(g.working())
	g.growth.until = time.Time{}
}

// note tells the user something about the search as a whole.
func (g *searching) note(text string) { g.Setup.Observer.Note(g.attempts[0].latest().Now, text) }
