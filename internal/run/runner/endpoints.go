package runner

import (
	"fmt"
	"slices"
	"time"

	"coup/checker/record"
	"coup/cluster"
	"coup/history"
	"coup/workload"
)

// endpointsOf returns the nodes of a system that are endpoints.
func endpointsOf(t cluster.Traits) (all []record.Endpoint) {
	if e := t.Endpoints(); e != nil {
		for i, url := range slices.Concat(e.Writers, e.Readers) {
			all = append(all, record.Endpoint{Node: fmt.Sprint("n", i+1), URL: url, Reader: i >= len(e.Writers)})
		}
	}
	return all
}

// writers tracks which of several writer endpoints are in use. A failover may leave the others down, or as replicas
// that refuse requests. The zero value requires all nodes.
type writers struct {
	nopTracker
	of      record.Evidence          // has only the endpoints
	changed map[string]time.Duration // by node: when the latest change that it acknowledged was invoked
	// served holds the responses of the latest round in which a writer accepted writes.
	served []record.Observation
}

func newWriters(t cluster.Traits) writers {
	return writers{of: record.Evidence{Endpoints: endpointsOf(t)}, changed: map[string]time.Duration{}}
}

func (w *writers) observed(round []record.Observation) {
	if len(w.of.Endpoints) > 0 && slices.ContainsFunc(round, func(o record.Observation) bool {
		return o.Error == "" && !w.of.Reader(o.Node) && (o.Role == "" || o.Role == roleLeader)
	}) {
		w.served = slices.DeleteFunc(slices.Clone(round), func(o record.Observation) bool { return o.Error != "" })
	}
}

// recallPrimary begins the record with the status of the endpoints at the end of the previous run of a Session. Nobody
// watches between two runs, so only that shows a failover there.
func (l *loop) recallPrimary(previous *loop) {
	l.writers.served = previous.writers.served
	for _, o := range previous.writers.served {
		o.Asked, o.Time = 0, 0
		if err := l.recorder.Observation(o); err != nil {
			l.problem("An observation could not be recorded: %v.", err)
		}
	}
}

func (w writers) completed(op workload.Op, done *history.Op) {
	if done.Outcome == history.OK && w.of.Replaceable(op.Node) && needsQuorum(op) {
		w.changed[op.Node] = done.Invoke
	}
}

// retire forgets the changes of the writers that no longer accept any, so that no final read is required of them.
func (w writers) retire(round []record.Observation) {
	for _, o := range round {
		if o.Error != "" || o.Role != "" && o.Role != roleLeader {
			delete(w.changed, o.Node)
		}
	}
}

// hasReaders reports whether any node is an endpoint that gets only reads. Each of those must serve at the end.
func (l *loop) hasReaders() bool { return slices.ContainsFunc(l.nodes, l.writers.of.Reader) }

// required returns the responses of a round without those of the writers that another one stands in for.
func (w writers) required(round []record.Observation) []record.Observation {
	retired := func(o record.Observation) bool {
		return w.of.Replaceable(o.Node) && (o.Error != "" || o.Role != "" && o.Role != roleLeader)
	}
	if !slices.ContainsFunc(round, func(o record.Observation) bool { return w.of.Replaceable(o.Node) && !retired(o) }) {
		return round
	}
	return slices.DeleteFunc(slices.Clone(round), retired)
}

// inUse returns the nodes without the writers that neither lead nor have acknowledged a change since a given time.
func (w writers) inUse(nodes []string, round []record.Observation, since time.Duration) []string {
	idle := func(node string) bool {
		return w.of.Replaceable(node) && w.changed[node] < since && !slices.Contains(leaders(round), node)
	}
	if !slices.ContainsFunc(nodes, func(node string) bool { return w.of.Replaceable(node) && !idle(node) }) {
		return nodes
	}
	return slices.DeleteFunc(slices.Clone(nodes), idle)
}

// behind names a reader at which a transaction that began at or after since had another result than at a writer.
func (w writers) behind(ops []history.Op, since time.Duration) shortfall {
	current := map[history.Value]history.Value{}
	for _, reader := range []bool{false, true} {
		for _, op := range ops {
			if op.F != history.Txn || op.Outcome != history.OK || op.Invoke < since || w.of.Reader(op.Asked) != reader {
				continue
			}
			if want, known := current[op.In]; !reader {
				current[op.In] = op.Out
			} else if known && want != op.Out {
				return shortfall{op.Asked + " still returns other data than the primary", []string{op.Asked}}
			}
		}
	}
	return shortfall{}
}
