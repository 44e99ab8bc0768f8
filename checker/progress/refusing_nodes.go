package progress

import (
	"fmt"
	"slices"
	"time"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
	"coup/internal/judge/doubt"
)

const (
	// minExpected is how many successes a node must have missed, at the success rate of the other nodes, to count as
	// refusing. A node that serves like the others misses that many with a probability of e^-20.
	minExpected = 20
	// minRefusal is the shortest time for which a node must have refused.
	minRefusal = 10 * time.Second
)

// second counts the operations of one type during one second of a run, by the node that received them.
type second map[string]*Tried

// refusals reports each node that permanently stopped serving one operation type, or never served it, while other nodes
// served it concurrently. It compares success rates over the whole run, so it also works for operations that rarely
// succeed anywhere, such as acquiring a contended lock.
func (a *availability) refusals(before, since *Work) {
	if a.options.Troubled {
		return
	}
	type job struct {
		kind history.F
		node string
	}
	seconds := make(map[history.F]map[int]second)
	lastSuccess := make(map[job]time.Duration)
	reads, writes := make(map[string]bool), make(map[string]bool) // by node
	for i := range a.evidence.Ops {
		op := &a.evidence.Ops[i]
		kind, at := hist.KindOf(op), int(op.Invoke/time.Second)
		if seconds[kind] == nil {
			seconds[kind] = make(map[int]second)
		}
		if seconds[kind][at] == nil {
			seconds[kind][at] = make(second)
		}
		if seconds[kind][at][op.Asked] == nil {
			seconds[kind][at][op.Asked] = new(Tried)
		}
		seconds[kind][at][op.Asked].count(op, hist.Worked(op))
		if hist.Worked(op) {
			lastSuccess[job{kind, op.Asked}] = op.Invoke
			reads[op.Asked] = reads[op.Asked] || !hist.IsChange(op)
			writes[op.Asked] = writes[op.Asked] || hist.IsChange(op)
		}
	}
	for _, node := range a.options.Members {
		for _, kind := range kinds(a.options) {
			if Changes(kind) && (reads[node] && !writes[node] || a.evidence.Reader(node)) ||
				onlyPrimaryServes(kind, before, since) || a.evidence.Replaceable(node) {
				continue // a replica
			}
			last, served := lastSuccess[job{kind, node}]
			excuses := a.excuses.OwnExcuses(node, record.Span{From: last, To: record.Never})
			asked, expected := a.missedSuccesses(seconds[kind], node, last, excuses)
			switch {
			case expected < minExpected:
				if _, unexcused := a.missedSuccesses(seconds[kind], node, last, nil); unexcused >= minExpected {
					a.apply(excuses...)
				}
			case served:
				a.report(record.Anomaly{Kind: record.AnomalyNodeRefuses, Nodes: []string{node}, Operation: string(kind),
					Since: last}, record.Span{From: last, To: a.evidence.Timeline.End},
					"%s served no %s after %s: at the success rate of the other nodes, "+
						"about %.0f of its %d would have succeeded.", node, kind, hist.Time(last), expected, asked)
			default:
				record.AddDoubt(&a.found, doubt.NeverServed, fmt.Sprintf("%s never served a %s: at the success rate of the other "+
					"nodes, about %.0f of its %d would have succeeded.%s", node, kind, expected, asked, a.witnessHint(node)))
			}
		}
	}
}

// missedSuccesses returns how many operations a node received after its last success, while it had no excuse, and
// how many of them would have succeeded at the other nodes. Both are 0 if that time was short, or if the other nodes
// did not serve concurrently, as when only a leader serves.
func (a *availability) missedSuccesses(seconds map[int]second, node string, last time.Duration,
	excuses []record.Excuse) (int, float64) {
	var own, others Tried
	counted, serving, shared := 0, 0, 0 // seconds
	for at, nodes := range seconds {
		from := time.Duration(at) * time.Second
		if from <= last || nodes[node] == nil ||
			slices.ContainsFunc(excuses, func(x record.Excuse) bool { return x.From < from+time.Second && x.To > from }) {
			continue
		}
		counted++
		own = own.plus(*nodes[node])
		succeeding := 0
		for other, tried := range nodes {
			if other != node {
				others = others.plus(*tried)
				succeeding += min(1, tried.Worked)
			}
		}
		serving, shared = serving+min(1, succeeding), shared+min(1, succeeding/2)
	}
	if time.Duration(counted)*time.Second < max(minRefusal, a.options.maxWait()) || shared == 0 || 3*shared < serving {
		return 0, 0
	}
	return own.Asked, float64(own.Asked) * float64(others.Worked) / float64(others.Asked)
}

// witnessHint returns the sentence that declares a node to be a witness, or "" if it has served any request.
func (a *availability) witnessHint(node string) string {
	served := func(op history.Op) bool { return op.Asked == node && op.Outcome == history.OK }
	if slices.ContainsFunc(a.evidence.Ops, served) {
		return ""
	}
	return fmt.Sprintf(" If it only votes, add this line to the system file: witnesses = [%q]", node)
}
