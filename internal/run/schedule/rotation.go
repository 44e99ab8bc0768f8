package schedule

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"coup/nemesis"
	"coup/nemesis/player"
	"coup/nemesis/strategy"
)

// A rotation divides a run's time among the strategies by their shares, and a strategy's episodes among its first
// moves. It begins with an opening, which tries the most productive moves once each. Most bugs show at the first or
// second try of the right move, and shares alone would let a few slow episodes crowd the others out of a short run.
type rotation struct {
	random   *rand.Rand
	turns    []*turn
	episodes map[string]int // by strategy, including the current one
	ceded    []cession      // see Team

	onlyRandom bool // see keepRandomEpisodes
}

// A turn is the state of one strategy. Its First holds the moves that the run can make, each as often as its weight.
type turn struct {
	strategy.Strategy
	spent float64 // seconds, divided by the share
	deck  []move  // first moves that are still to come before any repeats

	opening int     // how many moves at the top of the deck belong to the opening
	cost    float64 // the expected addition to spent for one episode

	needs time.Duration // how much of the run must be left for an episode to begin; see timeNeeded
}

func newRotation(rng *rand.Rand, strategies []strategy.Strategy, spec Spec) *rotation {
	r, faults := &rotation{random: rng, episodes: map[string]int{}}, spec.ByName()
	for _, s := range withUnlistedFaults(strategies, spec.episodeFaults()) {
		listed := s.First
		var distinct []move
		s.First, s.Share, s.Length = nil, cmp.Or(s.Share, defaultShare), cmp.Or(s.Length, defaultLength)
		for _, m := range listed {
			if f, ok := faults[m.Fault]; ok && spec.Nodes >= s.MinNodes {
				s.First = append(s.First, slices.Repeat([]move{m}, max(m.Weight, 1)*nemesis.Slots(f))...)
				distinct = append(distinct, m)
			}
		}
		// Strategies with long episodes start later, so that a short run has time for many short ones.
		t := &turn{Strategy: s, cost: (1 - startJitter + startJitter*rng.Float64()) * s.Length.Seconds() / s.Share}
		t.spent, t.opening = t.cost, min(max(cmp.Or(s.Opening, 1), 0), len(distinct))
		t.needs = timeNeeded(s, spec)
		t.deal(rng)
		inOrder := max(t.opening, min(1, len(distinct)))
		if spec.Shuffle { // many short runs must not all start alike
			inOrder = min(1, inOrder)
			if s.Name == fallback {
				inOrder = 0
			}
		}
		for to, m := range distinct[:inOrder] {
			from := to + slices.Index(t.deck[to:], m)
			t.deck[to], t.deck[from] = t.deck[from], t.deck[to]
		}
		r.turns = append(r.turns, t)
	}
	return r
}

// timeNeeded keeps long episodes from overrunning a later window of a soak, since the next window can have them
// instead. In any other run, they may overrun it by half of their usual length.
func timeNeeded(s strategy.Strategy, spec Spec) time.Duration {
	switch {
	case s.Length < longEpisode:
		return 0
	case spec.Continues && s.Length > longEpisode:
		return min(slowestEpisode*s.Length, spec.Duration/2)
	}
	return min(s.Length, spec.Duration) / 2
}

// fits reports whether an episode may begin with this much of the run left.
func (t *turn) fits(left time.Duration) bool { return t.needs == 0 || left >= t.needs }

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

// shuffle makes the strategies start in a random order, without an opening. A short run gets only to the first few, so
// half of the runs begin with random scripts, which then get most of their time.
func (r *rotation) shuffle() {
	for _, t := range r.turns {
		t.spent, t.opening = r.random.Float64()*shuffleRange, 0
	}
	if scripts, _ := r.find(player.CombinationFault); scripts != nil && scripts.spent < shuffleRange/2 {
		scripts.spent = 0
	}
}

// opens reports whether the opening is still going on.
func (r *rotation) opens() bool {
	return slices.ContainsFunc(r.turns, func(t *turn) bool { return t.opening > 0 })
}

// nextOfOpening returns the strategy whose turn it is in the opening, which must still be going on.
func (r *rotation) nextOfOpening() *turn {
	rank := func(t *turn) float64 { return float64(1+r.episodes[t.Name]) * t.cost }
	return slices.MinFunc(slices.DeleteFunc(slices.Clone(r.turns), func(t *turn) bool { return t.opening == 0 }),
		func(a, b *turn) int { return cmp.Compare(rank(a), rank(b)) })
}

// next returns the next strategy of the opening, or else the one that is furthest behind its share, and its next first
// move. It returns nil if no fault is left. A strategy with long episodes that has had none yet gets a last call when
// the time left is about to become too short for one.
func (r *rotation) next(elapsed, left time.Duration) (*turn, move) {
	r.turns = slices.DeleteFunc(r.turns, func(t *turn) bool { return len(t.First) == 0 })
	fitting := slices.DeleteFunc(slices.Clone(r.turns), func(t *turn) bool { return !t.fits(left) })
	if len(fitting) == 0 {
		return nil, move{}
	}
	t := slices.MinFunc(fitting, func(a, b *turn) int { return cmp.Compare(a.spent, b.spent) })
	if r.opens() {
		t = r.nextOfOpening()
	}
	lastCall := slices.DeleteFunc(fitting, func(t *turn) bool {
		return r.episodes[t.Name] > 0 || t.Length <= longEpisode || left >= t.Length || elapsed+left < lastCallFrom*t.Length
	})
	if len(lastCall) > 0 {
		t = slices.MaxFunc(lastCall, func(a, b *turn) int { return cmp.Compare(a.Share, b.Share) })
	}
	if len(t.deck) == 0 {
		t.deal(r.random)
	}
	first := t.deck[0]
	t.remove(0)
	r.episodes[t.Name]++
	return t, first
}

// remove takes a move out of the deck.
func (t *turn) remove(i int) {
	if t.deck = slices.Delete(t.deck, i, i+1); i < t.opening {
		t.opening--
	}
}

// find returns the first strategy that starts episodes with a fault, and that move. Without one it returns nil and a
// plain move.
func (r *rotation) find(fault string) (*turn, move) {
	for _, t := range r.turns {
		if i := slices.IndexFunc(t.First, func(m move) bool { return m.Fault == fault }); i >= 0 {
			return t, t.First[i]
		}
	}
	return nil, move{Fault: fault}
}

// take is like find, but counts the move as played out of turn.
func (r *rotation) take(fault string) (*turn, move) {
	t, first := r.find(fault)
	if t != nil {
		if i := slices.Index(t.deck, first); i >= 0 {
			t.remove(i)
		}
		r.episodes[t.Name]++
	}
	return t, first
}

// length returns roughly how long an episode takes that starts with a fault.
func (r *rotation) length(fault string) time.Duration {
	if t, _ := r.find(fault); t != nil {
		return t.Length
	}
	return defaultLength
}

// drop takes a fault out of the rotation.
func (r *rotation) drop(fault string) {
	is := func(m move) bool { return m.Fault == fault }
	for _, t := range r.turns {
		t.First = slices.DeleteFunc(t.First, is)
		for i := slices.IndexFunc(t.deck, is); i >= 0; i = slices.IndexFunc(t.deck, is) {
			t.remove(i)
		}
	}
}
