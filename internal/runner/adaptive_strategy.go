package runner

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"coup/nemesis"
)

// An episode is a fault and its follow-ups. The adaptive schedule plays one episode after another, and lets the cluster
// recover in between.
type episode []move

// A move is one fault of an episode.
type move struct {
	fault string
	after cue
	delay time.Duration // from the cue to the fault
	hold  hold
}

// A cue is the condition on which a fault starts.
type cue int

const (
	whenRecovered cue = iota // all nodes have caught up and clients have made progress
	whenHealed               // the previous fault is gone, and the cluster is still recovering
	whenServing              // the target of the previous fault serves again, with a repaired log or a new snapshot
)

// A hold says when a fault is healed: after atLeast, and when clients have then done what the other fields ask for.
type hold struct {
	atLeast time.Duration
	backlog int  // if not 0, this many successful changes cut atLeast short
	writes  int  // successful changes
	full    bool // enough operations of each type for the window to count as tested
}

// A strategy makes episodes that aim at one family of bugs. It relies only on what replicated systems have in common.
type strategy struct {
	name  string
	share float64 // of the run's time, relative to the other strategies
	usual float64 // roughly how many seconds an episode takes
	// faults start its episodes, each as often as it is listed. The first one starts the first episode, since a short run
	// may have no other. nil stands for all faults that no strategy lists.
	faults []string
	plan   func(d dice, fault string) episode
}

// auditTime is how long clients need to read the keys that a node missed while it was down.
const auditTime = 800 * time.Millisecond

var strategies = []strategy{
	{"failover", 30, 2, []string{"pause-isolated-leader", "pause-leader", "isolate-leader",
		"kill-isolated-leader", "rewind-leader"},
		func(d dice, fault string) episode {
			// Healing as soon as the next leader commits lets the old one act on requests and leases that are still valid.
			e := episode{{fault: fault, hold: hold{writes: pick(d, 1, 4, 12)}}}
			if fault == "kill-isolated-leader" { // a quick failover must not end the partition before the kill
				e[0].hold = hold{atLeast: 450 * time.Millisecond, writes: 1}
			}
			return append(e, pick(d, nil, d.killAgain(), d.killAgain(), d.hitNewLeader())...)
		}},
	{"power loss", 15, 2, []string{"kill-all-syncing", "kill-all"}, func(d dice, fault string) episode {
		again := episode{{fault: "kill-all", after: whenServing, delay: d.upTo(200 * time.Millisecond)}}
		return slices.Concat(episode{{fault: fault}}, again, pick(d, nil, again, d.hitNewLeader(), d.killRecovering()))
	}},
	{"lagging node", 22, 3, []string{"kill-node"}, func(d dice, fault string) episode {
		// A long absence makes the leader compact its log, so that the node needs a snapshot.
		e := episode{{fault: fault, hold: d.absence()}}
		// A restart would repair what is wrong only in memory, so clients get time to read the node's state first. But the
		// node's next snapshot would repair what is wrong only on disk, so every second episode does not wait.
		again := d.killAgain()
		if d.earlier%2 == 0 {
			again[0].delay += auditTime
		}
		return slices.Concat(e, again, pick(d, nil, d.killAgain(), d.killRecovering()))
	}},
	{"stale candidate", 7, 1.5, []string{"stale-candidate"}, awaitCandidate},
	{"deposed candidate", 7, 2, []string{"deposed-candidate"}, awaitCandidate},
	{"forgotten vote", 7, 2.5, []string{"kill-voters"}, func(_ dice, fault string) episode {
		return episode{{fault: fault}}
	}},
	{"short leaderships", 5, 3, []string{"leader-churn"}, func(d dice, fault string) episode {
		return episode{{fault: fault, hold: hold{atLeast: 2*d.failover + d.upTo(d.failover)}}}
	}},
	{"torn write", 6, 1, []string{"torn-write"}, restartTwice},
	{"disk error", 6, 1, []string{"fail-fsync", "fail-fsync", "fail-fsync", "fail-write", "full-disk"}, restartTwice},
	{"clock", 3, 1.5, []string{"jump-clock", "strobe-clock"},
		func(d dice, fault string) episode { return episode{{fault: fault, hold: hold{writes: 12}}} }},
	{"crash point", 24, 3.5, []string{"crash-point"}, restartTwice},
	{"reconfiguration", 14, 8, []string{"concurrent-reconfig"}, func(d dice, fault string) episode {
		// Injection plays several rounds. Further ones have random scenarios, for which a short run has no time.
		e := episode{{fault: fault}}
		if d.elapsed > time.Minute {
			e[0].hold.atLeast = 6 * d.failover
		}
		return append(e, d.killAgain()...)
	}},
	{"other", 8, 3, nil, func(d dice, fault string) episode {
		// A system whose leader's disk hangs may wait for that disk, so slow-fsync is not held until clients make progress.
		return episode{{fault: fault, hold: hold{atLeast: d.failover + d.upTo(d.failover), full: fault != "slow-fsync"}}}
	}},
}

// awaitCandidate gives an outdated node time to win an election. A correct system elects nobody, so the hold cannot
// wait for writes. A former leader needs one election timeout to learn the current term, and another to campaign.
func awaitCandidate(d dice, fault string) episode {
	return episode{{fault: fault, hold: hold{atLeast: 700*time.Millisecond + 2*d.failover}}}
}

// restartTwice follows a disk fault or a crash with a second restart, to show whether the first repaired the files.
func restartTwice(d dice, fault string) episode {
	return append(episode{{fault: fault}}, d.killAgain()...)
}

// dice makes the random choices of one episode.
type dice struct {
	*rand.Rand
	failover time.Duration // as measured so far
	elapsed  time.Duration // since the workload began
	earlier  int           // how many episodes the strategy has had
}

func pick[T any](d dice, choices ...T) T { return choices[d.IntN(len(choices))] }

func (d dice) upTo(limit time.Duration) time.Duration {
	return time.Duration(d.Int64N(int64(limit) + 1))
}

// absence returns how long a node stays away. Absences grow with the run, for systems that seldom compact their logs.
func (d dice) absence() hold {
	growth := pick(d, 0, max(0, d.elapsed.Seconds()/60-0.5))
	return hold{atLeast: 5*time.Second + time.Duration(4*growth*float64(time.Second)), backlog: 700 + int(2500*growth),
		writes: 1}
}

// killAgain kills the previous target just after it has caught up.
func (d dice) killAgain() episode {
	return episode{{fault: "kill-node", after: whenServing, delay: d.upTo(200 * time.Millisecond)}}
}

// killRecovering kills the previous target while it starts or catches up.
func (d dice) killRecovering() episode {
	return episode{{fault: "kill-node", after: whenHealed, delay: d.upTo(300 * time.Millisecond)}}
}

// hitNewLeader hits the next leader as soon as there is one.
func (d dice) hitNewLeader() episode {
	return episode{{fault: pick(d, "kill-leader", "isolate-leader"), after: whenHealed, hold: hold{writes: 1}}}
}

// rotation divides a run's time among the strategies by their shares, and a strategy's episodes among its faults.
type rotation struct {
	random *rand.Rand
	turns  []*strategyTurn
}

type strategyTurn struct {
	strategy
	spent    float64  // seconds, divided by the share
	deck     []string // faults that are still to come before any repeats
	episodes int      // including the current one
}

func newRotation(random *rand.Rand, faults []nemesis.Fault) *rotation {
	r, unlisted := &rotation{random: random}, nemesis.Names(faults)
	for _, s := range strategies {
		listed, first := s.faults, s.faults[:min(1, len(s.faults))]
		if s.faults = nil; listed == nil {
			listed = unlisted
		}
		for _, name := range listed {
			if i := slices.IndexFunc(faults, func(f nemesis.Fault) bool { return f.Name == name }); i >= 0 {
				s.faults = append(s.faults, slices.Repeat([]string{name}, nemesis.Slots(faults[i]))...)
			}
		}
		unlisted = nemesis.Without(unlisted, s.faults...)
		// Strategies with long episodes start later, so that a short run has time for many short ones.
		t := &strategyTurn{strategy: s, spent: (0.7 + 0.3*random.Float64()) * s.usual / s.share,
			deck: nemesis.Shuffled(s.faults, random)}
		if i := slices.IndexFunc(t.deck, func(name string) bool { return slices.Contains(first, name) }); i >= 0 {
			t.deck[0], t.deck[i] = t.deck[i], t.deck[0]
		}
		r.turns = append(r.turns, t)
	}
	return r
}

// shuffleRange is about how far a 30-second run advances strategyTurn.spent.
const shuffleRange = 0.3

// shuffle makes the strategies start in a random order. A search of many short runs needs that, because none of its
// runs would otherwise get to the strategies with long episodes.
func (r *rotation) shuffle() {
	for _, t := range r.turns {
		t.spent = r.random.Float64() * shuffleRange
	}
}

// lastCallFrom is how many times as long as an episode a run must be for that episode to get a last call.
const lastCallFrom = 6

// next returns the strategy that is furthest behind its share, and its next fault. It returns nil if no fault is left.
// A strategy that has had no episode yet comes first when the time left is about to become too short for one.
func (r *rotation) next(elapsed, left time.Duration) (*strategyTurn, string) {
	r.turns = slices.DeleteFunc(r.turns, func(t *strategyTurn) bool { return len(t.faults) == 0 })
	if len(r.turns) == 0 {
		return nil, ""
	}
	t := slices.MinFunc(r.turns, func(a, b *strategyTurn) int { return cmp.Compare(a.spent, b.spent) })
	due := slices.DeleteFunc(slices.Clone(r.turns), func(t *strategyTurn) bool {
		return t.episodes > 0 || left.Seconds() >= t.usual || (elapsed+left).Seconds() < lastCallFrom*t.usual
	})
	if len(due) > 0 {
		t = slices.MaxFunc(due, func(a, b *strategyTurn) int { return cmp.Compare(a.share, b.share) })
	}
	if len(t.deck) == 0 {
		t.deck = nemesis.Shuffled(t.faults, r.random)
	}
	fault := t.deck[0]
	t.deck, t.episodes = t.deck[1:], t.episodes+1
	return t, fault
}

// drop takes a fault out of the rotation.
func (r *rotation) drop(fault string) {
	for _, t := range r.turns {
		t.faults, t.deck = nemesis.Without(t.faults, fault), nemesis.Without(t.deck, fault)
	}
}
