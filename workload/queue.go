package workload

import "coup/history"

var queueWorkload = Definition{
	Name: "queue", Checker: "queue",
	Summary: "enqueue and dequeue elements: each must come out exactly once, first in, first out",
	Load: func(o Options) Load {
		g := &queue{newRotating(o, "queue"), map[string]bool{}}
		g.generate, g.rare = g.choose, []func() (Op, bool){g.enqueueInOldest}
		return g
	},
}

// dequeuePercent is below half, so that queues hold elements when a fault is injected.
const dequeuePercent = 45

// queue is the Load of the queue workload.
type queue struct {
	*rotating
	full map[string]bool // by key: its latest repetition was a refused enqueue
}

func (g *queue) choose(int) Op {
	o := g.active[g.random.IntN(len(g.active))]
	if g.random.IntN(100) < dequeuePercent {
		return Op{F: history.Dequeue, Key: o.key}
	}
	return g.enqueue(o)
}

func (g *queue) enqueue(o *object) Op {
	g.count(o)
	return Op{F: history.Enqueue, Key: o.key, Value: history.Int(o.elements)}
}

func (g *queue) enqueueInOldest() (Op, bool) {
	op := g.enqueue(g.oldest)
	op.Class = classOldKey
	return op, true
}

// Final implements Load: each queue is drained until it is empty, which shows the elements that it has lost.
func (g *queue) Final(o FinalReadOptions) Final {
	o.Keys, o.FirstProcess, o.F = g.keys(), g.UnusedProcess(), history.Dequeue
	return drain{NewFinalReads(o)}
}

// drain dequeues from each queue until it is empty.
type drain struct{ *FinalReads }

// Completed implements Generator.
func (g drain) Completed(e history.Event) {
	p, asked := g.inFlight[e.Process]
	if g.FinalReads.Completed(e); asked && e.Type == history.OK && e.Value != nil {
		// It goes first, so that one queue after the other is finished and the run sees progress.
		g.missing[p.place], g.queue = true, append([]finalRead{{place: p.place}}, g.queue...)
	}
}
