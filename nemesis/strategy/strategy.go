// Package strategy describes how the default run combines faults to find one family of bugs.
//
// The default run plays one episode after another, and lets the cluster recover in between. An episode is a fault and
// its follow-ups. A [Strategy] makes episodes, and gets a share of the run's time. To add your own, list it in the
// field CustomStrategies of [coup/systems.Server].
package strategy

import (
	"math/rand/v2"
	"time"
)

// A Strategy makes episodes that aim at one family of bugs.
type Strategy struct {
	// Name identifies the strategy. A strategy of a system replaces a built-in one of the same name.
	Name string
	// Share is the strategy's part of the run's time, relative to the others. The built-in shares add up to over 500.
	// 0 means 20.
	Share float64
	// Length is roughly how long an episode takes. Strategies with long episodes start later in a run. 0 means 2 s.
	Length time.Duration
	// MinNodes is the smallest cluster on which the strategy is useful. 0 means any cluster.
	MinNodes int
	// First lists the moves that start an episode. The first one starts the first episode, since a short run may have no
	// other. After the opening, they take turns in a random order. A move whose fault the run does not have is omitted.
	First []Move
	// Opening is how many of the moves in First belong to the opening of a run, in which each gets one episode before
	// any move gets a second. 0 means 1, and a negative number means none.
	Opening int
	// Episode returns the moves of one episode, starting with first, which it may adjust. The episode ends before the
	// first move whose fault the run does not have. If Episode is nil, an episode consists of first alone.
	Episode func(d Dice, first Move) []Move
}

// A Move is one fault of an episode.
type Move struct {
	Fault  string        // its name, as in --faults
	Weight int           // in Strategy.First, how often it starts an episode relative to the others; 0 means 1
	After  Cue           // for a follow-up, the condition on which it is injected
	Delay  time.Duration // from the cue to the fault
	Hold   Hold          // when it is healed
	Load   Load          // what clients do meanwhile
	Prefer string        // "leader" or "follower", for a fault that may hit any node; empty leaves that to chance
}

// A Cue is the condition on which a fault is injected.
type Cue int

// The cues.
const (
	WhenHealed  Cue = iota // the previous fault is gone, and the cluster is still recovering
	WhenServing            // the targets of the previous fault serve again, with a repaired log or a new snapshot
)

// A Hold says when a fault is healed: after AtLeast, and once clients have then done what the other fields ask for. The
// zero Hold heals the fault as soon as its effect has been seen.
type Hold struct {
	AtLeast time.Duration
	Backlog int  // if not 0, this many successful writes cut AtLeast short
	Writes  int  // successful writes
	Tested  bool // enough operations of each type for the fault to count as tested
}

// A Load is the way in which clients work during a move. It has no effect on a move whose Hold is Tested, which needs
// the usual mix of operations. Burst, Lull and Light have no effect if the user has chosen the rate.
type Load string

// The loads. The zero Load means Steady.
const (
	Steady Load = "steady" // the usual rate and mix
	Burst  Load = "burst"  // many writes until the fault is healed, so that the system compacts its log; then as Lull
	Lull   Load = "lull"   // few writes until the next move, so that no snapshot replaces a damaged log
	Light  Load = "light"  // few writes and few reads until the next move, so that the CPUs suffice for more clusters
	Focus  Load = "focus"  // requests concentrate on the fault's targets, to leave uncommitted entries in their logs
)

// Dice makes the random choices of one episode. They depend only on the run's seed and on the faults before it.
type Dice struct {
	*rand.Rand
	Failover time.Duration // from a fault of the leader to the next successful write, as measured so far
	Elapsed  time.Duration // since the workload began
	// Opening is set for an episode of the run's opening. A short run has time for no other episode with this move, so
	// a strategy should play its most productive variant, and keep it short.
	Opening bool
}

// UpTo returns a random duration from 0 to limit.
func (d Dice) UpTo(limit time.Duration) time.Duration {
	return time.Duration(d.Int64N(int64(limit) + 1))
}

// Pick returns one of the choices at random.
func Pick[T any](d Dice, choices ...T) T { return choices[d.IntN(len(choices))] }
