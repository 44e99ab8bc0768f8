package nemesis

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// Planned is one entry of a schedule. Times count from the beginning of the workload. Everything
// that the fault draws, such as its targets, depends on Seed and ID only. So an entry does the same
// in any schedule.
type Planned struct {
	// Follows and Brief are set by the adaptive schedule; see Event.
	Follows int  `json:"follows,omitempty"`
	Brief   bool `json:"brief,omitempty"`

	ID     int           `json:"id"`
	Seed   uint64        `json:"seed"`
	Fault  string        `json:"fault"`
	At     time.Duration `json:"at"`
	HealAt time.Duration `json:"heal_at"`
	// CrashHits are the crash points of a recorded fault; see Fault.As.
	CrashHits *CrashHits `json:"crash_hits,omitempty"`
}

// Schedule makes a schedule of recorded events, to repeat them with the same overlaps. Skipped
// faults are left out. A fault that was never healed lasts as long as the workload. load is when
// the recorded workload began. It is an error if the events lack something.
func Schedule(events []Event, load, workload time.Duration) ([]Planned, error) {
	var plan []Planned
	at := map[int]int{}
	for _, e := range events {
		switch i, known := at[e.ID]; {
		case e.Result == ResultSkipped:
		case e.Seed == nil:
			return nil, fmt.Errorf(
				"fault %d, %s, does not say from what seed its targets were drawn: it was recorded by another version", e.ID,
				e.Fault)
		case e.Phase == Install && !known:
			at[e.ID] = len(plan)
			plan = append(plan, Planned{ID: e.ID, Seed: *e.Seed, Fault: e.Fault, At: e.Start - load, HealAt: workload,
				Follows: e.Follows, Brief: e.Brief})
			if e.CrashPoint != nil {
				plan[len(plan)-1].CrashHits = &CrashHits{Install: e.CrashPoint}
			}
		case e.Phase == Heal && known:
			plan[i].HealAt = e.Start - load
			if hits := plan[i].CrashHits; hits != nil {
				hits.Recovery = e.CrashPoint
			}
		default:
			return nil, fmt.Errorf("the %s of fault %d, %s, fits nothing before it", e.Phase, e.ID, e.Fault)
		}
	}
	// Overlapping faults were recorded in the order of their proofs.
	slices.SortStableFunc(plan, func(a, b Planned) int { return cmp.Compare(a.At, b.At) })
	return plan, nil
}

// Timing shapes a schedule.
type Timing struct {
	Start    time.Duration // of the first fault, at the earliest
	End      time.Duration // every fault is healed well before
	Interval time.Duration // between two installs, on average; 0: 7 s
	Window   time.Duration // how long a fault lasts, on average; 0: 4 s, or less if the interval is short
}

const (
	defaultInterval = 7 * time.Second
	defaultWindow   = 4 * time.Second
)

func (t Timing) WithDefaults() Timing {
	if t.Interval <= 0 {
		t.Interval = defaultInterval
	}
	if t.Window <= 0 {
		t.Window = min(defaultWindow, t.Interval*4/7)
	}
	return t
}

// Plan draws a schedule without overlaps. Faults come from shuffled decks: each comes as often as
// its weight says before any comes again.
func Plan(rng Rand, faults []Fault, t Timing) []Planned {
	t = t.WithDefaults()
	// The cluster gets some time to itself before the next fault.
	t.Window = min(t.Window, t.Interval*3/4)
	var plan []Planned
	var deck []Fault
	for slot := t.Start; len(faults) > 0; slot += t.Interval {
		// Both beginning and length vary.
		slack := t.Interval - t.Window
		at := slot + portion(rng, slack/4)
		window := t.Window - t.Window/8 + portion(rng, t.Window/4)
		// How many faults there is time for follows from the timing alone. So the last one may begin earlier, and be shorter.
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

// portion draws a time from 0 to d, in milliseconds.
func portion(rng Rand, d time.Duration) time.Duration {
	return time.Duration(rng.IntN(int(d/time.Millisecond)+1)) * time.Millisecond
}

// retryPause is the time between two attempts to install a skipped fault.
const retryPause = 250 * time.Millisecond

// Retry returns when to install a skipped fault again. ok is false if less than half of its window
// would be left.
func (p Planned) Retry(now time.Duration) (at time.Duration, ok bool) {
	at = now + retryPause
	return at, p.HealAt-at >= (p.HealAt-p.At)/2
}
