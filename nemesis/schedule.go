package nemesis

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"coup/nemesis/script"
)

// Planned is one entry of a schedule. Its times are relative to the start of the workload. The fault's random choices,
// such as its targets, depend only on Seed and ID, so an entry behaves the same in any schedule.
type Planned struct {
	// Follows, Brief, Load and Prefer are set by the adaptive schedule; see Event.
	Follows int    `json:"follows,omitempty"`
	Brief   bool   `json:"brief,omitempty"`
	Load    string `json:"load,omitempty"`
	Prefer  string `json:"prefer,omitempty"`

	ID     int           `json:"id"`
	Seed   uint64        `json:"seed"`
	Fault  string        `json:"fault"`
	At     time.Duration `json:"at"`
	HealAt time.Duration `json:"heal_at"`
	// CrashHits are the crash points of a recorded fault; see catalogue.AsRecorded.
	CrashHits *CrashHits `json:"crash_hits,omitempty"`
	// Script, unless empty, is the script that [player.CombinationFault] or [player.ScriptFault] plays; see Steps.
	Script string `json:"script,omitempty"`
	// Like, unless 0, takes the place of ID in the random choices; see Again.
	Like int `json:"like,omitempty"`
	// State is set by a replay that goes by the state of the cluster, and not by At and HealAt.
	State *State `json:"state,omitempty"`
}

// Schedule converts recorded events to a schedule that replays them with the same overlaps. load is the time at which
// the recorded workload began, and workload is its duration. Skipped faults are omitted, and a fault that was never
// healed lasts until the end of the workload. Schedule returns an error if the events are incomplete.
func Schedule(events []Event, load, workload time.Duration) ([]Planned, error) {
	var plan []Planned
	at := map[int]int{}
	for _, e := range events {
		switch i, known := at[e.ID]; {
		case e.Result == ResultSkipped:
		case e.Seed == nil:
			return nil, fmt.Errorf(
				"fault %d (%s) has no seed for choosing its targets: another version of coup recorded it", e.ID,
				e.Fault)
		case e.Phase == Install && !known:
			at[e.ID] = len(plan)
			plan = append(plan, Planned{ID: e.ID, Seed: *e.Seed, Fault: e.Fault, At: e.Start - load, HealAt: workload,
				Follows: e.Follows, Brief: e.Brief, Load: e.Load, Prefer: e.Prefer, Like: e.Like})
			if e.Combination != nil {
				plan[len(plan)-1].Script = e.Combination.Script
			}
			if e.CrashPoint != nil {
				plan[len(plan)-1].CrashHits = &CrashHits{Install: e.CrashPoint}
			}
		case e.Phase == Heal && known:
			plan[i].HealAt = e.Start - load
			if e.Combination != nil {
				plan[i].Script = cmp.Or(e.Combination.Script, plan[i].Script)
			}
			if hits := plan[i].CrashHits; hits != nil {
				hits.Recovery = e.CrashPoint
			}
		default:
			return nil, fmt.Errorf("the %s record of fault %d (%s) does not match the earlier records", e.Phase, e.ID, e.Fault)
		}
	}
	// Overlapping faults were recorded in the order in which they were verified, not started.
	slices.SortStableFunc(plan, func(a, b Planned) int { return cmp.Compare(a.At, b.At) })
	return plan, nil
}

// Timing holds the time parameters of a schedule.
type Timing struct {
	Start    time.Duration // earliest time of the first fault
	End      time.Duration // every fault is healed well before this time
	Interval time.Duration // mean time between injections; 0 means 7 s
	Window   time.Duration // mean duration of a fault; 0 means 4 s, or less if Interval is short
}

const (
	defaultInterval = 7 * time.Second
	defaultWindow   = 4 * time.Second
)

// WithDefaults returns t with defaults for an Interval or Window that is not positive.
func (t Timing) WithDefaults() Timing {
	if t.Interval <= 0 {
		t.Interval = defaultInterval
	}
	if t.Window <= 0 {
		t.Window = min(defaultWindow, t.Interval*4/7)
	}
	return t
}

// Plan returns a random schedule in which faults do not overlap. It proceeds in shuffled rounds, in each of which a
// fault occurs as many times as its weight.
func Plan(rng Rand, faults []Fault, t Timing) []Planned {
	t = t.WithDefaults()
	// Leave the cluster time to recover before the next fault.
	t.Window = min(t.Window, t.Interval*3/4)
	var plan []Planned
	var deck []Fault
	for slot := t.Start; len(faults) > 0; slot += t.Interval {
		// Add jitter to both the start and the duration.
		slack := t.Interval - t.Window
		at := slot + Portion(rng, slack/4)
		window := t.Window - t.Window/8 + Portion(rng, t.Window/4)
		// The number of faults must depend only on the timing and not on the jitter, so the last fault may have to
		// start earlier and be shorter.
		latest := t.End - slack/4
		if slot+t.Window-t.Window/8 > latest {
			return plan
		}
		at = max(slot, min(at, latest-window))
		window = min(window, latest-at)
		if len(deck) == 0 {
			for _, f := range faults {
				for range f.weight() {
					deck = append(deck, f)
				}
			}
			rng.Shuffle(len(deck), func(i, j int) { deck[i], deck[j] = deck[j], deck[i] })
		}
		plan = append(plan, Planned{ID: len(plan) + 1, Fault: deck[0].Name, At: at, HealAt: at + window})
		deck = deck[1:]
	}
	return nil
}

// Portion returns a random duration in [0, d], in whole milliseconds.
func Portion(rng Rand, d time.Duration) time.Duration {
	return time.Duration(rng.IntN(int(d/time.Millisecond)+1)) * time.Millisecond
}

// retryPause is the time between two attempts to install a skipped fault.
const retryPause = 250 * time.Millisecond

// Retry returns the time at which to retry a skipped fault. ok is false if less than half of its window would remain.
func (p Planned) Retry(now time.Duration) (at time.Duration, ok bool) {
	at = now + retryPause
	return at, p.HealAt-at >= (p.HealAt-p.At)/2
}

// DrawTime returns a random duration in [low, high), in steps of a millisecond.
func DrawTime(rng Rand, low, high time.Duration) time.Duration {
	return low + time.Duration(rng.IntN(int((high-low)/time.Millisecond)))*time.Millisecond
}

// Steps returns the script that the entry plays. It is empty unless its fault records actions.
func (p Planned) Steps() script.Script {
	s, _ := script.Parse(p.Script) // without a valid script, the fault plays its own
	return s
}

// Restarts reports whether the entry's script kills and restarts a node.
func (p Planned) Restarts() bool { return p.Steps().Has(script.Exits...) }
