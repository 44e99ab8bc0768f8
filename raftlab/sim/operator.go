package sim

import (
	"cmp"
	"slices"
	"time"

	"coup/raftnode/fsm"
	"coup/raftnode/raft"
	"coup/raftnode/replica"
	"coup/workload"
)

// operators give orders to nodes again and again, and set them up as they like: how long a leader may
// lead, when snapshots are taken, how clients read.
type operators struct {
	dice      dice
	every     time.Duration // between two orders, on average; 0 for none
	raft      raft.Config   // of all nodes, but for the lease drift
	snapshots replica.Snapshots
	watch     int // how many bytes a watch tells at a time; 0 for as many as nodes do
	memory    fsm.Memory
	sessions  uint64 // how many may be open; 0 for as many as nodes allow
	lease     odds   // of a read
	follower  odds   // of a read that is not by lease
}

// order is what a node is told to do.
type order int32

const (
	orderTransfer order = iota
	orderStepDown
	orderSnapshot
	orderTruncate
	orders
)

func newOperators(o Options) operators {
	p := operators{dice: newDice(o.Seed, "operators")}
	d := &p.dice
	wanted := operators{
		every: time.Millisecond * pick[time.Duration](d, 0, 300, 500, 1000, 1000, 2000),
		raft: raft.Config{
			MaxLeaderTicks:   pick(d, 0, 0, 60, 200),
			AtMaxLeaderTicks: pick(d, raft.StepDown, raft.StepDown, raft.Exit),
		},
		snapshots: replica.Snapshots{
			Every:      pick[uint64](d, 0, 5, 10, 10, 25, 100),
			Keep:       pick[uint64](d, 0, 0, 5, 5, 25),
			Spare:      pick[uint64](d, 0, 5, 100),
			ChunkBytes: pick(d, 16, 16, 128, 128, 4096),
		},
		lease:    chances(pick(d, 0, 0.2, 0.2, 0.5, 0.9)),
		follower: chances(pick(d, 0, 0.2, 0.5, 0.9, 0.9)),
	}
	if !slices.Contains(o.Trouble, "operator") {
		return p
	}
	if cmp.Or(o.Workload, workload.Default) != workload.Default {
		// these have many keys, and a snapshot is to arrive within the time that Settle gives it
		wanted.snapshots.ChunkBytes *= 16
	}
	bounds := newDice(o.Seed, "bounds")
	// Small enough to be used up many times over.
	wanted.raft.MaxUncommittedBytes, wanted.raft.MaxInFlightBytes = pick(&bounds, 0, 0, 300, 2000),
		pick(&bounds, 0, 0, 100, 1000)
	// Of a state in a table, a step may restore no more than a key or two.
	wanted.snapshots.RestoreBytes = pick(&bounds, 0, 1, 200)
	// Then more is committed in a turn than the state machine is given at once.
	wanted.raft.MaxCommittedBytes = pick(&bounds, 0, 1, 100)
	// Then an append may end before the entry at which a follower's log differs.
	// Few are under way, for a leader sends all again that comes after one that was overtaken.
	if wanted.raft.MaxMessageBytes = pick(&bounds, 0, 0, 1, 40); wanted.raft.MaxMessageBytes > 0 {
		wanted.raft.MaxInFlightBytes = 100
	}
	wanted.watch = pick(&bounds, 0, 1000, 4000)
	// What is oldest of what is kept, and newest of what is forgotten, is asked for only where little is kept.
	wanted.memory = fsm.Memory{Answers: pick(&bounds, 0, 1, 3), ChangeBytes: pick(&bounds, 0, 200, 2000)}
	if cmp.Or(o.Workload, workload.Default) == workload.Default {
		wanted.sessions = pick[uint64](&bounds, 0, 2, 10)
		wanted.memory.Items, wanted.memory.Keys = pick(&bounds, 0, 0, 1), pick(&bounds, 0, 3, 4)
	}
	wanted.dice = p.dice
	return wanted
}

// reads draws how a client reads. All of these are linearizable.
func (p *operators) reads(d *dice) replica.Consistency {
	switch {
	case d.hit(p.lease):
		return replica.Lease
	case d.hit(p.follower):
		return replica.Follower
	}
	return replica.Linearizable
}

func (w *World) beginOperators() {
	if p := &w.operators; p.every > 0 {
		w.after(p.dice.between(0, 2*p.every), w.operate)
	}
	if s := &w.session; s.every > 0 {
		s.begun = true
		w.after(s.every, w.runSession)
	}
}

// mostlyLeader draws a node to ask: the leader, or else any, which may have been deposed and not know.
func (w *World) mostlyLeader(d *dice) *node {
	at := w.nodes[d.below(len(w.nodes))]
	if d.below(4) > 0 {
		for _, n := range w.nodes {
			if n.alive() && n.replica.Core().Leads() {
				at = n
			}
		}
	}
	return at
}

// operate gives an order to a node: mostly to the leader. Some come with a burst of operations.
func (w *World) operate() {
	p := &w.operators
	if p.every == 0 {
		return
	}
	w.after(p.dice.between(0, 2*p.every), w.operate)
	n, o := w.mostlyLeader(&p.dice), order(p.dice.below(int(orders)))
	w.ask(n, func() { w.obey(n, o) })
	if !w.ambientFault.inOrder && p.dice.below(3) == 0 {
		w.burst()
	}
}

// compete perhaps has a node that lacks but one chunk of a snapshot take one of its own: that is under way when the
// last chunk comes.
func (w *World) compete(n *node, g raft.ReceivedChunk) {
	if w.operators.every > 0 && g.Chunk.Number+2 == g.Snapshot.Chunks && w.ambientFault.chunks.below(2) == 0 {
		w.orderNow(n, orderSnapshot)
	}
}

// orderNow has a node told to do something as soon as it has said what it says now.
func (w *World) orderNow(n *node, o order) {
	w.after(0, func() {
		if n.alive() {
			w.has(n, func() { w.obey(n, o) })
		}
	})
}

// handInVain has a leader hand over to a node that does not hear it any more, before it can have noticed that.
func (w *World) handInVain(n *node, to int) {
	if w.operators.every == 0 || !n.alive() || !n.replica.Core().Leads() {
		return
	}
	w.later(n, w.now+w.election()/2, func(w *World, n *node) {
		if w.operators.every > 0 && n.idle() {
			w.options.Script.transfers(n, to)
			w.transfer(n, to)
		}
	})
}

// transfer has a node hand leadership to another, if it can.
func (w *World) transfer(n *node, to int) {
	w.has(n, func() {
		if n.replica.Transfer(w.nodes[to].id) == nil {
			n.handsOver()
			w.reached.Transfers++
		}
	})
}

// obey has a node carry an order out, or refuse it.
func (w *World) obey(n *node, o order) {
	var err error
	var to raft.NodeID
	if o == orderTransfer {
		to = pickNode(&w.operators.dice, n.replica.Core().Configuration().Voters)
	}
	w.options.Script.orders(n, o, to)
	switch o {
	case orderTransfer:
		if err = n.replica.Transfer(to); err == nil {
			w.judgeTransfer(n, to)
			n.handsOver()
			w.reached.Transfers++
		}
	case orderStepDown:
		if err = n.replica.StepDown(); err == nil {
			w.reached.StepDowns++
		}
	case orderSnapshot:
		err = n.replica.TakeSnapshot()
	case orderTruncate:
		err = n.replica.Truncate()
	}
	w.tellOrder(n, o, err)
}
