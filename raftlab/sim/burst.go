package sim

import (
	"time"

	"coup/history"
	"coup/internal/run/runner"
	"coup/raftnode/replica"
	"coup/workload"
)

// burstOf is the number of operations in a burst.
const burstOf = 12

// burst interleaves writes at the leader with reads at one node, so quickly that their messages overtake each other.
// The regular workload rarely has two operations in progress on the same node.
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
