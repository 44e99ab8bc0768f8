package runner

import (
	"coup/history"
	"coup/workload"
)

// A visit is the latest operation of a process.
type visit struct {
	key      string
	revisits bool // it is a read that was directed to the key of its predecessor
}

// A revisitor directs every other read of a process to the key of its previous operation. A load spreads its
// operations over the keys, so a session would rarely return to one while a replica is still behind.
type revisitor struct {
	nopTracker
	visits map[int]visit // by process
}

func (r *revisitor) revise(op workload.Op) workload.Op {
	last, known := r.visits[op.Process]
	revisits := known && !last.revisits && op.F == history.Read
	if revisits {
		op.Key = last.key
	}
	r.visits[op.Process] = visit{op.Key, revisits}
	return op
}
