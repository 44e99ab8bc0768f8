package workload

import (
	"time"

	"coup/checker/fencing"
	"coup/history"
)

// lockWorkload is the lock workload: clients acquire and release locks.
var lockWorkload = Definition{
	Name: "lock", Checker: "lock",
	Summary: "acquire and release locks: a lock stays held until it is released, and fencing tokens only increase",
	Load: func(o Options) Load {
		o = o.withDefaults()
		g := &locks{pace: newPace(o, "lock"), held: make(map[int]history.Event), silent: make(map[int]bool)}
		g.generate, g.created, g.failover = g.nextOp, o.Keys, o.MaxWait
		return g
	},
}

// locks is the Load of the lock workload. A client holds at most one lock at a time.
type locks struct {
	pace
	held map[int]history.Event // the completion of each process's successful acquire
	refusals
	retries

	// Occasionally a client abandons a lock right after acquiring it, as if it had crashed, and the lock must then
	// expire. Only locks with fencing tokens expire, so tokens records whether the system returns them.
	tokens     fencing.Detector
	silent     map[int]bool  // processes that will abandon the lock that they are acquiring
	left       history.Event // the acquire of the abandoned lock, until another client gets that lock
	pauseUntil time.Duration // no lock is abandoned before this time
}

const (
	abandonPercent = 10 // percentage of acquires that abandon the lock, while no other lock is abandoned
	abandonPause   = 5  // ratio of a lock's time in use to its time abandoned; several locks take turns
)

func (g *locks) nextOp(process int) Op {
	if taken, holds := g.held[process]; holds {
		return Op{F: history.Release, Key: taken.Key, Value: taken.Value}
	}
	if s := g.due(g.slots.nodes); s != nil {
		if slot := g.slots.slot(process); s.F == history.Acquire {
			if g.slots.node[slot] = s.Node; s.steps%2 == 0 { // to show that the lock works at other nodes
				g.slots.move(process)
			}
		}
		return Op{F: history.Acquire, Key: s.Key}
	}
	op := Op{F: history.Acquire, Key: g.key(1 + g.random.IntN(g.created))}
	op.Last = g.tokens.HasTokens() && g.left.Key == "" && g.next >= g.pauseUntil &&
		g.random.IntN(100) < abandonPercent
	g.silent[process] = op.Last
	return op
}

// Completed implements Generator. A lock that could not be released is left to expire.
func (g *locks) Completed(e history.Event) {
	if !g.slots.release(e) {
		return
	}
	g.note(e, g.options.Varied)
	taken, silent := e.F == history.Acquire && e.Type == history.OK, g.silent[e.Process]
	delete(g.silent, e.Process)
	if taken {
		g.tokens.Add(e.Key, e.Value)
		if e.Key == g.left.Key {
			g.pauseUntil = e.Time + (e.Time-g.left.Time)*abandonPause/time.Duration(g.created)
			g.left = history.Event{}
		}
	}
	if silent && e.Type != history.Info {
		g.slots.replaceProcess(g.slots.slot(e.Process))
		if taken {
			g.left = e
		}
		return
	}
	if final := g.final(e); taken {
		g.held[e.Process] = e
	} else if e.Type != history.Fail || final {
		delete(g.held, e.Process)
	}
}

// refusals decides when a client gives up on a lock or key that it holds. While no request succeeds, a failure may only
// mean that a node is down, so the client retries.
type refusals struct {
	served time.Duration         // when an operation last succeeded
	first  map[int]time.Duration // time of each process's first consecutive failure
}

// final records a completion and reports whether it is a permanent failure: one that persists although another client
// has succeeded since the process first failed.
func (r *refusals) final(e history.Event) bool {
	first, refused := r.first[e.Process]
	switch {
	case e.Type == history.OK:
		r.served = e.Time
	case e.Type == history.Fail && !refused:
		if r.first == nil {
			r.first = make(map[int]time.Duration)
		}
		r.first[e.Process] = e.Time
		return false
	case e.Type == history.Fail && r.served <= first:
		return false
	}
	delete(r.first, e.Process)
	return e.Type == history.Fail
}

// Final implements Load. It must be possible to acquire every lock again, with a token higher than all earlier ones.
func (g *locks) Final(o FinalReadOptions) Final {
	o.Keys, o.FirstProcess, o.F = g.keys(), g.UnusedProcess(), history.Acquire
	return finalAcquires{NewFinalReads(o), g}
}

// finalAcquires releases the locks that clients still hold, and then acquires each lock.
type finalAcquires struct {
	*FinalReads
	load *locks
}

// Next implements Generator.
func (g finalAcquires) Next(now time.Duration) Next {
	slots := g.load.slots
	for i, process := range slots.process {
		if taken, holds := g.load.held[process]; holds && !slots.busy[i] && now < g.options.Until {
			delete(g.load.held, process)
			slots.busy[i] = true
			return Next{Kind: Invoke, Op: Op{
				Process: process, F: history.Release, Key: taken.Key, Value: taken.Value, Node: slots.node[i], Patient: true,
			}}
		}
	}
	return g.FinalReads.Next(now)
}

// Completed implements Generator.
func (g finalAcquires) Completed(e history.Event) {
	if e.F == history.Release {
		g.load.slots.release(e)
		return
	}
	g.FinalReads.Completed(e)
}
