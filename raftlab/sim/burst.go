package sim

import (
	"time"

	"coup/history"
	"coup/internal/runner"
	"coup/raftnode/replica"
	"coup/workload"
)

// burstOf is how many operations a burst has.
const burstOf = 12

// burst has clients write at the leader and read at one node in turns, so quickly that their messages overtake each
// other. The load of a run seldom has two operations under way at a node.
func (w *World) burst() {
	d := &w.operators.dice
	reader, writer := w.nodes[d.below(len(w.nodes))], w.mostlyLeader(d)
	how := replica.Follower
	if reader == writer {
		how = replica.Lease
	}
	for i := range time.Duration(burstOf) {
		w.after(i*w.ambientFault.latency/2, func() {
			op := workload.Op{Process: probing, F: history.Read, Key: probedKey, Node: string(reader.id)}
			if i%3 == 0 {
				op.F, op.Value, op.Node = history.Write, history.Int(int64(w.now)), string(writer.id)
			}
			w.submit(op, how, func(runner.Completion) {})
		})
	}
}
