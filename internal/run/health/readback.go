package health

import (
	"coup/history"
	"coup/workload"
)

// A readBack is the obligation of the final check to return a new write at every node that serves reads. The checkers
// judge the values, and a refusal becomes an obligation of the duty Accept.
type readBack struct {
	key      string   // empty until a write of this check has succeeded
	nodes    []string // those that have yet to be asked
	inFlight bool
}

// noteWrite takes a request that can be repeated at any time. Workloads without registers need no read-back, because
// their final reads must succeed at every node.
func (p *Probe) noteWrite(op *history.Op) {
	c := p.check
	if c == nil || c.Successes == 0 || c.back.key != "" || op.F != history.Write || op.Outcome != history.OK {
		return
	}
	c.back.key = op.Key
	for _, node := range p.nodes {
		if p.ledger.Serves(node, false, op.Return) {
			c.back.nodes = append(c.back.nodes, node)
		}
	}
}

func (c *check) readsBack() bool { return c != nil && (c.back.inFlight || len(c.back.nodes) > 0) }

// nextReadBack returns the read for the next node.
func (c *check) nextReadBack() workload.Op {
	op := workload.Op{F: history.Read, Key: c.back.key, Node: c.back.nodes[0]}
	c.back.nodes = c.back.nodes[1:]
	c.back.inFlight = true
	return op
}
