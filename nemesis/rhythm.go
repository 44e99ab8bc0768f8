package nemesis

import "time"

// A rhythm is a repeating sequence of downtimes and uptimes for a node.
type rhythm [64]struct{ Down, Up time.Duration }

// DrawRhythm returns a random sequence of downtimes from 50 to 400 ms and uptimes from 300 to 1500 ms.
func DrawRhythm(rng Rand) *rhythm {
	var r rhythm
	for i := range r {
		r[i].Down = DrawTime(rng, 50*time.Millisecond, 400*time.Millisecond)
		r[i].Up = DrawTime(rng, 300*time.Millisecond, 1500*time.Millisecond)
	}
	return &r
}

func (r *rhythm) Downs(turn int) time.Duration { return r[turn%len(r)].Down }
func (r *rhythm) Ups(turn int) time.Duration   { return r[turn%len(r)].Up }
