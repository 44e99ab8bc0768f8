package workload

import (
	"maps"
	"slices"
	"strings"
	"time"

	"coup/history"
	"coup/workload/sqlspec"
)

const (
	// auditTimeout is the minimum timeout of an audit, which reads whole tables.
	auditTimeout = 10 * time.Second
	// auditRetry is the time after a failed audit until the next one of that node.
	auditRetry = 500 * time.Millisecond
	// firstAuditProcess is far above the process numbers of any load.
	firstAuditProcess = 1 << 23
)

// auditOf returns the empty transaction that requests a check of the class sqlspec.Audit or sqlspec.Comparison.
func auditOf(class string) Op { return Op{F: history.Txn, Value: history.ListOf(), Class: class} }

// foundDamage reports whether an event completes such a check with a finding. A repetition would only find it again.
func foundDamage(e history.Event) bool {
	return (e.Class == sqlspec.Audit || e.Class == sqlspec.Comparison) &&
		strings.HasPrefix(e.Error, history.ErrorImpossible)
}

// audits adds audits to a load: of each node at the start, and whenever it has recovered from a fault or become the
// leader. Each audit is a process of its own, so that a slow one holds up no client.
type audits struct {
	Load
	base     *pace
	due      map[string]time.Duration // by node
	inFlight map[int]string           // the node, by process
	sent     int
}

func newAudits(load Load, base *pace) *audits {
	g := &audits{Load: load, base: base, due: map[string]time.Duration{}, inFlight: map[int]string{}}
	g.schedule(0, base.options.Nodes...)
	return g
}

func (g *audits) schedule(at time.Duration, nodes ...string) {
	for _, node := range nodes {
		g.due[node] = at
	}
}

// Audits marks a load whose final reads may set FinalReadOptions.Audit.
func (*audits) Audits() {}

// Notify implements Listener.
func (g *audits) Notify(now time.Duration, n Notice) {
	g.Load.(Listener).Notify(now, n)
	switch n.Kind {
	case FaultHealed, NodeUp, LeaderElected:
		g.schedule(now, n.Nodes...)
	case Recovered:
		g.schedule(now, g.base.slots.nodes...)
	}
}

// Next implements Generator.
func (g *audits) Next(now time.Duration) Next {
	wake := Never
	for _, node := range g.base.slots.nodes {
		at, due := g.due[node]
		if !due || now >= g.base.options.Until || slices.Contains(slices.Collect(maps.Values(g.inFlight)), node) {
			continue
		}
		if at <= now {
			op := auditOf(sqlspec.Audit)
			op.Process, op.Node, op.Last = firstAuditProcess+g.sent, node, true
			g.sent, g.inFlight[op.Process] = g.sent+1, node
			delete(g.due, node)
			return Next{Kind: Invoke, Op: op}
		}
		wake = min(wake, at)
	}
	next := g.Load.Next(now)
	if next.Kind == Wait {
		next.At = min(next.At, wake)
	}
	return next
}

// Completed implements Generator.
func (g *audits) Completed(e history.Event) {
	node, own := g.inFlight[e.Process]
	if !own {
		g.Load.Completed(e)
		return
	}
	if delete(g.inFlight, e.Process); e.Type != history.OK && !foundDamage(e) {
		g.schedule(e.Time+auditRetry, node)
	}
}
