package sim

import (
	"time"

	"coup/raftnode/replica"
)

// after does something a while from now.
func (w *World) after(d time.Duration, do func()) { w.queue.push(w.now+d, work{do: do}) }

// later does something to a node at some time, if its process still runs then.
func (w *World) later(n *node, at time.Duration, do func(*World, *node)) {
	life := n.life
	w.queue.push(at, work{do: func() {
		if n.life == life {
			do(w, n)
		}
	}})
}

// has has a node's process do something, now or when it runs on.
func (w *World) has(n *node, do func()) { w.arrive(n, work{do: do}) }

// ask has a node's process do something once a client's request has arrived there, if it lives then.
func (w *World) ask(n *node, f func()) {
	w.after(w.clients.latency(w), func() {
		if n.alive() {
			w.has(n, f)
		}
	})
}

// tells has a node tell a client something: nothing leaves before the turn's writes are durable.
func (n *node) tells(do func()) { n.said = append(n.said, work{do: do}) }

// answers has a client take what a node comes to. One that gets an error, or whose node ends first, takes nothing.
func (n *node) answers(take func(replica.Result)) func(replica.Result, error) {
	return func(r replica.Result, err error) {
		if err == nil {
			n.tells(func() { take(r) })
		}
	}
}
