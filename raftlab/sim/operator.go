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

// operators repeatedly sends admin commands to the nodes. It also holds the randomly chosen settings, such as the
// leadership time limit, the snapshot policy and the mix of read modes.
type operators struct {
	dice      dice
	every     time.Duration // mean interval between admin commands; 0 disables them
	raft      raft.Config   // settings of all nodes, except for the lease drift
	snapshots replica.Snapshots
	watch     int // maximum bytes per watch response; 0 for the node's default
	memory    fsm.Memory
	sessions  uint64 // maximum number of open sessions; 0 for the node's default
	lease     odds   // probability that a read uses the lease
	follower  odds   // probability that any other read is a follower read
}

// An order is an admin command.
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
		// These workloads have many keys, and a snapshot transfer must finish within Settle's time limit.
		wanted.snapshots.ChunkBytes *= 16
	}
	bounds := newDice(o.Seed, "bounds")
	// The limits are small enough to be reached many times in a run.
	wanted.raft.MaxUncommittedBytes, wanted.raft.MaxInFlightBytes = pick(&bounds, 0, 0, 300, 2000),
		pick(&bounds, 0, 0, 100, 1000)
	// With a small limit, each step restores only a key or two of a table-backed state.
	wanted.snapshots.RestoreBytes = pick(&bounds, 0, 1, 200)
	// With a small limit, a turn commits more than the state machine receives in one batch.
	wanted.raft.MaxCommittedBytes = pick(&bounds, 0, 1, 100)
	// With a small limit, an append can end before the entry at which a follower's log diverges. Allow only a few
	// appends in flight, because a leader resends everything after one that was reordered.
	if wanted.raft.MaxMessageBytes = pick(&bounds, 0, 0, 1, 40); wanted.raft.MaxMessageBytes > 0 {
		wanted.raft.MaxInFlightBytes = 100
	}
	wanted.watch = pick(&bounds, 0, 1000, 4000)
	// Clients request data at the edge of the retention window only if that window is small.
	wanted.memory = fsm.Memory{Answers: pick(&bounds, 0, 1, 3), ChangeBytes: pick(&bounds, 0, 200, 2000)}
	if cmp.Or(o.Workload, workload.Default) == workload.Default {
		wanted.sessions = pick[uint64](&bounds, 0, 2, 10)
		wanted.memory.Items, wanted.memory.Keys = pick(&bounds, 0, 0, 1), pick(&bounds, 0, 3, 4)
	}
	wanted.dice = p.dice
	return wanted
}

// reads chooses a read mode at random. All the modes are linearizable.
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

// mostlyLeader usually returns a leader, and otherwise a random node, which may have been deposed without knowing it.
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

// operate sends an admin command, usually to the leader, and sometimes adds a burst of operations.
func (w *World) operate() {
	p := &w.operators
	if p.every == 0 {
		return
	}
	w.after(p.dice.between(0, 2*p.every), w.operate)
	n, o := w.mostlyLeader(&p.dice), order(p.dice.below(int(orders)))
	w.runInTurn(n, func() { w.obey(n, o) })
	if !w.ambientFault.inOrder && p.dice.below(3) == 0 {
		w.burst()
	}
}

// compete may make a node start its own snapshot when it lacks only one chunk of an incoming snapshot, so that its own
// is in progress when the last chunk arrives.
func (w *World) compete(n *node, g raft.ReceivedChunk) {
	if w.operators.every > 0 && g.Chunk.Number+2 == g.Snapshot.Chunks && w.ambientFault.chunks.below(2) == 0 {
		w.orderNow(n, orderSnapshot)
	}
}

// orderNow gives a node an admin command as soon as its current turn is over.
func (w *World) orderNow(n *node, o order) {
	w.after(0, func() {
		if n.alive() {
			w.has(n, func() { w.obey(n, o) })
		}
	})
}

// handInVain makes a leader transfer leadership to a node that can no longer hear it, before the leader can have
// noticed the link failure.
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

// transfer makes a node start a leadership transfer, if it can.
func (w *World) transfer(n *node, to int) {
	w.has(n, func() {
		if n.replica.Transfer(w.nodes[to].id) == nil {
			n.handsOver()
			w.reached.Transfers++
		}
	})
}

// obey passes an admin command to a node, which may reject it.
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
	w.logAdminCommand(n, o, err)
}
