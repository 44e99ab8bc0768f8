package nemesis

import "time"

// A rhythm is a repeating sequence of downtimes and uptimes for a node.
type rhythm [64]struct{ down, up time.Duration }

// DrawRhythm returns a random sequence of downtimes from 50 to 400 ms and uptimes from 300 to 1500 ms.
func DrawRhythm(rng Rand) *rhythm {
	var r rhythm
	for i := range r {
		r[i].down = DrawTime(rng, 50*time.Millisecond, 400*time.Millisecond)
		r[i].up = DrawTime(rng, 300*time.Millisecond, 1500*time.Millisecond)
	}
	return &r
}

func (r *rhythm) Downs(turn int) time.Duration { return r[turn%len(r)].down }
func (r *rhythm) Ups(turn int) time.Duration   { return r[turn%len(r)].up }

func (r *rhythm) both(turn int) time.Duration {
	if turn%2 == 0 {
		return r.Downs(turn / 2)
	}
	return r.Ups(turn / 2)
}
