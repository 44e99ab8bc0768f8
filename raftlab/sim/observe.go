package sim

import (
	"slices"
	"time"

	"coup/checker/record"
	"coup/internal/run/runner"
	"coup/raftnode/replica"
)

// A round is one status query sent to all nodes at once.
type round struct {
	asked   time.Duration
	answers []record.Observation
	waiting []bool
	left    int
	done    func(runner.Round)
}

// observeTimeout is the timeout of a status query.
const observeTimeout = 400 * time.Millisecond

// Observe implements runner.World. It queries only members that are not lost, since no guarantees apply to other nodes.
func (w *World) Observe(done func(runner.Round)) {
	r := &round{asked: w.now, done: done}
	w.rounds = append(w.rounds, r)
	w.after(w.clients.latency(w), func() { w.observe(r) })
}

// observe delivers the status query to the nodes.
func (w *World) observe(r *round) {
	members, _ := w.configured()
	r.answers, r.waiting = make([]record.Observation, len(w.nodes)), make([]bool, len(w.nodes))
	for i, n := range w.nodes {
		if r.waiting[i] = members.Contains(n.id) && !n.lost; r.waiting[i] {
			r.left++
			r.answers[i] = record.Observation{Node: string(n.id), Asked: r.asked, Time: r.asked + observeTimeout,
				Error: "timeout: the request timed out"}
		}
	}
	for i := range r.waiting {
		switch n := w.nodes[i]; {
		case !r.waiting[i]:
		case !n.alive():
			w.silence(n, r)
		case n.idle():
			w.recordStatus(n, r)
		default:
			n.inbox = append(n.inbox, work{do: func() { n.inquiries = append(n.inquiries, r) }})
		}
	}
	w.after(r.asked+observeTimeout-w.now, func() { w.reportRound(r) })
}

// answerStatusQueries answers the status queries received during a turn, once the turn's writes are durable.
func (w *World) answerStatusQueries(n *node) {
	for _, r := range n.inquiries {
		w.recordStatus(n, r)
	}
	n.inquiries = n.inquiries[:0]
}

// awaits reports whether the round is still waiting for a node's response.
func (r *round) awaits(n *node) bool { return n.index < len(r.waiting) && r.waiting[n.index] }

// recordStatus records a node's response. The process has no pending writes, so the status reflects only durable state.
func (w *World) recordStatus(n *node, r *round) {
	if r.awaits(n) {
		r.answers[n.index] = observation(n, n.replica.Status())
		w.answered(r, n)
	}
}

// silence records that a dead node is unreachable.
func (w *World) silence(n *node, r *round) {
	if r.awaits(n) {
		r.answers[n.index].Error = "unreachable: connection refused"
		w.answered(r, n)
	}
}

func (w *World) answered(r *round, n *node) {
	o := &r.answers[n.index]
	o.Asked, o.Time = r.asked, w.now
	r.waiting[n.index] = false
	if r.left--; r.left == 0 {
		w.after(0, func() { w.reportRound(r) })
	}
}

// reportRound completes a round and reports it to the runner.
func (w *World) reportRound(r *round) {
	if i := slices.Index(w.rounds, r); i >= 0 {
		w.rounds, r.waiting = slices.Delete(w.rounds, i, i+1), nil
		w.told = true
		members := slices.DeleteFunc(r.answers, func(o record.Observation) bool { return o.Node == "" })
		r.done(runner.Round{Nodes: members, Deaths: w.deaths})
	}
}

func observation(n *node, s replica.Status) record.Observation {
	o := record.Observation{
		Node: string(n.id), Role: s.Role.String(), Term: s.Term, Leader: string(s.Leader), Vote: string(s.Vote),
		Commit: s.Commit, Applied: s.Applied, State: record.NumericHash(s.StateHash), Wiped: n.wiped,
	}
	for _, led := range s.Leaderships {
		o.Reigns = append(o.Reigns, record.Leadership(led))
	}
	return o
}
