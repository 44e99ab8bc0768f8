package schedule

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"coup/nemesis"
	"coup/nemesis/strategy"
)

// A rotation divides a run's time among the strategies by their shares, and a strategy's episodes among its first
// moves.
type rotation struct {
	random   *rand.Rand
	turns    []*turn
	episodes map[string]int // by strategy, including the current one
}

// A turn is the state of one strategy. Its First holds the moves that the run can make, each as often as its weight.
type turn struct {
	strategy.Strategy
	spent float64 // seconds, divided by the share
	deck  []move  // first moves that are still to come before any repeats
}

func newRotation(rng *rand.Rand, strategies []strategy.Strategy, spec Spec) *rotation {
	r, faults := &rotation{random: rng, episodes: map[string]int{}}, spec.ByName()
	for _, s := range withUnlistedFaults(strategies, spec.Faults) {
		listed := s.First
		s.First, s.Share, s.Length = nil, cmp.Or(s.Share, defaultShare), cmp.Or(s.Length, defaultLength)
		for _, m := range listed {
			if f, ok := faults[m.Fault]; ok && spec.Nodes >= s.MinNodes {
				s.First = append(s.First, slices.Repeat([]move{m}, max(m.Weight, 1)*nemesis.Slots(f))...)
			}
		}
		// Strategies with long episodes start later, so that a short run has time for many short ones.
		t := &turn{Strategy: s, spent: (1 - startJitter + startJitter*rng.Float64()) * s.Length.Seconds() / s.Share}
		t.deal(rng)
		if i := slices.IndexFunc(t.deck, func(m move) bool { return m == listed[0] }); i >= 0 && s.Name != fallback {
			t.deck[0], t.deck[i] = t.deck[i], t.deck[0]
		}
		r.turns = append(r.turns, t)
	}
	return r
}

// withUnlistedFaults adds each fault to the strategy that it names. A fault that starts no episode even then goes to
// the fallback.
func withUnlistedFaults(strategies []strategy.Strategy, faults []nemesis.Fault) []strategy.Strategy {
	strategies = slices.Clone(strategies)
	find := func(name string) int {
		return slices.IndexFunc(strategies, func(s strategy.Strategy) bool { return s.Name == name })
	}
	for _, f := range faults {
		lists := func(s strategy.Strategy) bool {
			return slices.ContainsFunc(s.First, func(m move) bool { return m.Fault == f.Name })
		}
		i := find(f.Strategy)
		if i < 0 && !slices.ContainsFunc(strategies, lists) {
			i = find(fallback)
		}
		if i >= 0 && !lists(strategies[i]) {
			strategies[i].First = append(slices.Clip(strategies[i].First), move{Fault: f.Name})
		}
	}
	return strategies
}

// deal puts the first moves into a new random order.
func (t *turn) deal(rng *rand.Rand) {
	t.deck = slices.Clone(t.First)
	rng.Shuffle(len(t.deck), func(i, j int) { t.deck[i], t.deck[j] = t.deck[j], t.deck[i] })
}

// play returns the moves of an episode. It returns an error if the strategy, which may be a user's code, panics.
func (t *turn) play(d dice, first move) (moves []move, err error) {
	if t.Episode == nil {
		return []move{first}, nil
	}
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	return t.Episode(d, first), nil
}

// shuffle makes the strategies start in a random order.
func (r *rotation) shuffle() {
	for _, t := range r.turns {
		t.spent = r.random.Float64() * shuffleRange
	}
}

// next returns the strategy that is furthest behind its share, and its next first move. It returns nil if no fault is
// left. A strategy that has had no episode yet gets a last call when the time left is about to become too short for
// one.
func (r *rotation) next(elapsed, left time.Duration) (*turn, move) {
	r.turns = slices.DeleteFunc(r.turns, func(t *turn) bool { return len(t.First) == 0 })
	if len(r.turns) == 0 {
		return nil, move{}
	}
	t := slices.MinFunc(r.turns, func(a, b *turn) int { return cmp.Compare(a.spent, b.spent) })
	lastCall := slices.DeleteFunc(slices.Clone(r.turns), func(t *turn) bool {
		return r.episodes[t.Name] > 0 || left >= t.Length || elapsed+left < lastCallFrom*t.Length
	})
	if len(lastCall) > 0 {
		t = slices.MaxFunc(lastCall, func(a, b *turn) int { return cmp.Compare(a.Share, b.Share) })
	}
	if len(t.deck) == 0 {
		t.deal(r.random)
	}
	first := t.deck[0]
	t.deck = t.deck[1:]
	r.episodes[t.Name]++
	return t, first
}

// drop takes a fault out of the rotation.
func (r *rotation) drop(fault string) {
	is := func(m move) bool { return m.Fault == fault }
	for _, t := range r.turns {
		t.First, t.deck = slices.DeleteFunc(t.First, is), slices.DeleteFunc(t.deck, is)
	}
}
