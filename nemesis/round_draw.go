package nemesis

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/internal/random"
	"coup/nemesis/strategy"
)

// This file chooses the actors of a round, and writes their scripts.

// scriptSteps is more steps than an actor can take in a round.
const scriptSteps = 16

// An actor is a kind of script.
type actor struct {
	name    string
	percent int // of the rounds that can have it
	// steered means that it can run beside the steering, whose conditions it leaves alone.
	steered bool
	can     func(d *draw) bool
	step    func(d *draw) Step
}

var actors = []actor{
	{"lag", 85, false, func(d *draw) bool { return d.may(Lagging) }, lagOf(1)},
	{"second lag", 50, false, func(d *draw) bool { return d.may(Lagging) && d.nodes >= 5 }, lagOf(2)},
	{"restart", 45, false, func(d *draw) bool { return d.kills }, (*draw).restart},
	{"crash point", 60, true, (*draw).canCrash, (*draw).crashPoint},
	{"election", 60, false, func(d *draw) bool { return d.may(MidElection) }, (*draw).election},
	{"members", 80, false, func(d *draw) bool { return d.reconfigures }, (*draw).members},
	{"connections", 55, false, func(d *draw) bool { return d.may(HeldRequest) && !d.reconfigures }, (*draw).connections},
	{"maintenance", 50, false, func(d *draw) bool { return d.may(InMaintenance) }, (*draw).maintenance},
	{"load", 50, false, func(*draw) bool { return true }, (*draw).load},
}

// A draw holds what a run allows, and the choices that all actors of a round share.
type draw struct {
	*rand.Rand // of the current actor
	faults     []Fault
	conditions []Condition
	operations []string
	nodes      int
	failover   time.Duration

	spares bool // only the nodes of a minority lag and crash, so that writes go on
	// kills is false in some rounds, because a restart repairs what is wrong only in memory.
	kills bool
	// reconfigures excludes held connections, in which a membership request could outlast its healing.
	reconfigures bool
}

// DrawRound returns a random round for a run with the given faults, or nil if no actor can run. An actor needs the
// faults that do the same alone, so whatever a user excludes is also excluded from rounds. steered means that the
// injection also has conditions.
func DrawRound(seed uint64, faults []Fault, nodes int, traits cluster.Traits, steered bool) *Round {
	own := slices.IndexFunc(faults, Fault.HasActors)
	if own < 0 {
		return nil
	}
	shared := random.Stream(seed, "round")
	d := &draw{Rand: shared, faults: faults, nodes: nodes, failover: traits.Failover}
	d.conditions, d.operations = ConditionsAmong(faults, traits)
	d.spares = d.chance(65) || !d.killsAny()
	d.kills = d.may(Restarted) && (d.chance(85) || !d.may(Lagging))
	// An attached container loses its network when it dies, so other actors could not prove its links to be restored.
	d.kills = d.kills && traits.Attached == nil
	d.reconfigures = d.chance(50) && faults[own].combination.removes && d.has("late-after-reconfig")
	r := &Round{Length: d.time(5*time.Second, 8*time.Second) + d.failover}
	able := slices.DeleteFunc(slices.Clone(actors), func(a actor) bool { return !a.can(d) || steered && !a.steered })
	var cast []actor
	for again := true; again; again = !steered && len(cast) < min(3, len(able)) {
		cast = slices.DeleteFunc(slices.Clone(able), func(a actor) bool { return !d.chance(a.percent) })
	}
	for i, a := range cast {
		d.Rand = random.Stream(seed, fmt.Sprint("actor ", a.name))
		longestWait := d.time(200*time.Millisecond, 2*time.Second)
		reactions := []int{0, 50, 100}[d.IntN(3)] // in percent
		for range scriptSteps {
			s := a.step(d)
			s.Actor, s.Seed = a.name, uint64(d.Uint32())
			s.Wait += d.time(10*time.Millisecond, longestWait)
			if i > 0 && s.Writes == 0 && d.chance(reactions) { // the first actor and the lags supply the events
				d.react(&s)
			}
			r.Steps = append(r.Steps, s)
		}
	}
	if len(cast) == 0 || !steered && len(cast) == 1 {
		return nil
	}
	return r
}

// react makes a step begin just after an event of another actor.
func (d *draw) react(s *Step) {
	s.Reacts, s.Wait = true, d.time(time.Millisecond, 500*time.Millisecond)
	s.SameNode = s.Kind != StepDepose && d.killsAny() && d.chance(60)
	if s.Kind == StepCrash {
		s.Crashes[0].Skip = d.number(1, 20) - 1
	}
}

func (d *draw) may(c Condition) bool { return slices.Contains(d.conditions, c) }

func (d *draw) has(fault string) bool {
	return slices.ContainsFunc(d.faults, func(f Fault) bool { return f.Name == fault && !f.custom })
}

// killsAny reports whether more nodes may be killed than a minority of followers.
func (d *draw) killsAny() bool { return d.has("kill-all") && d.has("kill-leader") }

func (d *draw) canCrash() bool { return d.kills && d.has(CrashPointSearch) }

func (d *draw) chance(percent int) bool { return d.IntN(100) < percent }

// number returns a number from low to high, in which each order of magnitude is equally likely.
func (d *draw) number(low, high int) int {
	return int(float64(low) * math.Pow(float64(high+1)/float64(low), d.Float64()))
}

func (d *draw) time(low, high time.Duration) time.Duration {
	return time.Duration(d.number(int(low.Milliseconds()), int(high.Milliseconds()))) * time.Millisecond
}

// victim returns the rank of a node that may lag or crash.
func (d *draw) victim() int {
	if d.spares {
		return min(1+d.IntN(max(1, (d.nodes-1)/2)), d.nodes-1)
	}
	return d.IntN(d.nodes+1) + RankLeader
}

// crashes returns a chain of crashes in the given share of the cases. A situation takes seconds to bring about, and a
// further hit in it only a restart.
func (d *draw) crashes(percent int) (chain []Crash) {
	for ; d.canCrash() && d.chance(percent) && len(chain) < 4; percent = 55 {
		modes := crashpoint.PowerModes()
		c := Crash{Mode: modes[d.IntN(len(modes))], Rare: d.chance(45)}
		if c.Skip = d.number(3, 30) - 3; c.Rare {
			c.Skip += 20
		}
		if d.chance(15) && d.has("fail-fsync") && d.has("fail-write") {
			c.Mode = crashpoint.Fail
		} else if d.chance(8) && d.has("stall-point") {
			c.Mode = crashpoint.Stall
		}
		chain = append(chain, c)
	}
	return chain
}

// lagOf returns the steps of an actor that has a node of its own in a round that spares a majority.
func lagOf(rank int) func(*draw) Step {
	return func(d *draw) Step {
		s := d.lag()
		if d.spares {
			s.Rank = rank
		}
		return s
	}
}

func (d *draw) lag() Step {
	s := Step{Kind: StepPartition, Rank: d.victim(), Hold: 4 * time.Second, Writes: d.number(1, 200),
		Crashes: d.crashes(75), Audit: d.chance(40)}
	if d.chance(60) { // enough for a snapshot
		s.Writes = d.number(200, 1500)
	}
	switch {
	case d.chance(45) && d.kills:
		s.Kind = StepKill
	case d.chance(10) && d.has("pause-leader"):
		s.Kind = StepPause
	default:
		s.OneWay = d.chance(15) && d.has("one-way")
		s.Restart = d.chance(35) && d.kills
	}
	return s
}

func (d *draw) restart() Step {
	return Step{Kind: StepKill, Rank: d.victim(), Crashes: d.crashes(65), Audit: d.chance(30)}
}

func (d *draw) crashPoint() Step {
	s := Step{Kind: StepCrash, Rank: d.victim(), Crashes: d.crashes(100), Audit: d.chance(30)}
	s.Crashes[0].Rare, s.Crashes[0].Skip = true, d.number(100, 3000) // most calls of a serving node are appends to its log
	return s
}

func (d *draw) election() Step {
	s := Step{Kind: StepDepose, Rank: RankLeader, Hold: d.time(10*time.Millisecond, time.Second)}
	if d.killsAny() {
		s.Crashes = d.crashes(35)
	}
	if d.chance(50) { // time for the writes that the other actors need
		s.Wait = d.time(500*time.Millisecond, 2*time.Second)
	}
	if d.chance(50) { // the first leader again, or a node that has lagged or crashed
		s.Kind, s.Rank = StepElect, d.IntN((d.nodes+1)/2)
		return s
	}
	s.Minority, s.OneWay = d.chance(40) && d.nodes >= 5, d.chance(15) && d.has("one-way")
	if d.chance(40) {
		s.Load = strategy.Focus
	}
	return s
}

func (d *draw) members() Step {
	s := Step{Kind: StepRemove, Rank: d.IntN(d.nodes), Hold: d.time(10*time.Millisecond, 3*time.Second)}
	if d.chance(15) {
		s.Rank = RankLeader
	}
	return s
}

func (d *draw) connections() Step {
	s := Step{Kind: StepHold, Rank: RankLeader, Hold: d.time(300*time.Millisecond, 5*time.Second)}
	if d.chance(25) && d.has("lose-response") {
		s.Kind, s.Hold = StepReset, 0
	} else if d.chance(30) {
		s.Rank = d.victim()
	}
	return s
}

func (d *draw) maintenance() Step {
	return Step{Kind: StepMaintain, Rank: d.victim(), Operation: d.operations[d.IntN(len(d.operations))],
		Hold: d.time(50*time.Millisecond, 2*time.Second), Crashes: d.crashes(50)}
}

// load interrupts the burst that a round has otherwise.
func (d *draw) load() Step {
	s := Step{Kind: StepIdle, Wait: d.time(500*time.Millisecond, 3*time.Second),
		Hold: d.time(300*time.Millisecond, 2*time.Second)}
	if d.chance(60) {
		s.Kind, s.Load = StepLoad, []strategy.Load{strategy.Steady, strategy.Lull}[d.IntN(2)]
	}
	return s
}
