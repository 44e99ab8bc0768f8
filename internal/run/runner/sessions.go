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

// revisit directs every other read of a process to the key of its previous operation, if sessions are checked. A load
// spreads its operations over the keys, so a session would rarely return to one while a replica is still behind.
func (l *loop) revisit(op workload.Op) workload.Op {
	if l.visits == nil {
		return op
	}
	last, known := l.visits[op.Process]
	revisits := known && !last.revisits && op.F == history.Read
	if revisits {
		op.Key = last.key
	}
	l.visits[op.Process] = visit{op.Key, revisits}
	return op
}
