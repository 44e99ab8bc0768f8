package sim

import (
	"time"

	"coup/raftnode/replica"
)

// after schedules do to run after d.
func (w *World) after(d time.Duration, do func()) { w.queue.push(w.now+d, work{do: do}) }

// later schedules do for the given time. The call is skipped if the node's process has exited by then.
func (w *World) later(n *node, at time.Duration, do func(*World, *node)) {
	life := n.life
	w.queue.push(at, work{do: func() {
		if n.life == life {
			do(w, n)
		}
	}})
}

// has runs do in a turn of the node's process, immediately or when the process next accepts input.
func (w *World) has(n *node, do func()) { w.arrive(n, work{do: do}) }

// runInTurn runs f in a turn of the node's process after the client latency, if the node is alive then.
func (w *World) runInTurn(n *node, f func()) {
	w.after(w.clients.latency(w), func() {
		if n.alive() {
			w.has(n, f)
		}
	})
}

// tells queues a response to a client. Like a message, it leaves only when the preceding writes are durable.
func (n *node) tells(do func()) { n.said = append(n.said, work{do: do}) }

// answers returns a callback that sends a successful result to onResult. If there is an error, or the process exits
// first, take is not called.
func (n *node) answers(onResult func(replica.Result)) func(replica.Result, error) {
	return func(r replica.Result, err error) {
		if err == nil {
			n.tells(func() { onResult(r) })
		}
	}
}
