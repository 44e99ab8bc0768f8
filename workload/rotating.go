package workload

import (
	"slices"
	"time"

	"coup/history"
)

// rotating is the part of a load that replaces each object after maxElements changes, or after Options.OpenPerKey
// changes of unknown outcome. Each of those can explain away an anomaly, so an object must not collect many.
type rotating struct {
	growOnly
	oldest  *object
	unknown map[string]int // changes of unknown outcome, by key
}

func newRotating(o Options, name string) *rotating {
	o = o.withDefaults()
	g := &rotating{pace: newPace(o, name), unknown: map[string]int{}}
	for range o.Keys {
		g.active = append(g.active, g.create())
	}
	g.oldest = g.active[0]
	return g
}

// pick returns an active object at random.
func (g *rotating) pick() *object { return g.active[g.random.IntN(len(g.active))] }

// notifyBursts implements Listener for a load that has bursts.
func (g *rotating) notifyBursts(now time.Duration, n Notice) {
	g.Notify(now, n)
	g.burst = (g.burst || n.Kind == BurstBegan) && n.Kind != BurstEnded && !g.recovered
}

// count records that a write to an object is invoked, and retires the object if it is full.
func (g *rotating) count(o *object) {
	if o.elements++; o.elements >= maxElements {
		g.retire(o.key)
	}
}

func (g *rotating) retire(key string) {
	if at := slices.IndexFunc(g.active, func(o *object) bool { return o.key == key }); at >= 0 {
		g.active[at] = g.create()
	}
}

// Completed implements Generator.
func (g *rotating) Completed(e history.Event) {
	if !g.slots.release(e) || e.Type != history.Info || !e.F.Changes() {
		return
	}
	if g.unknown[e.Key]++; g.unknown[e.Key] >= g.options.OpenPerKey {
		g.retire(e.Key)
	}
}
