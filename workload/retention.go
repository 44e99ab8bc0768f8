package workload

import (
	"maps"
	"slices"
	"time"

	"coup/history"
)

var retentionWorkload = Definition{
	Name: "retention", Checker: "retention", Traits: Traits{Revisions: true},
	Summary:  "publish to logs, trim and purge them: exactly the requested entries must disappear, for good",
	Load:     newRetention,
	Optional: []string{string(history.Trim), string(history.Purge)},
}

// retention is the Load of the retention workload. A removal would hide the loss of the entries that it covers, so a
// log must have been read since the last fault, and since its own last removal, before it gets another.
type retention struct {
	*rotating
	retries
	retained map[string][]uint64 // by key: the revisions of acknowledged entries whose removal was not requested yet
	verified map[string]bool     // the logs that have had such a read
	reading  map[int]string      // by process: the log that a read in flight will verify
}

func newRetention(o Options) Load {
	g := &retention{rotating: newRotating(o, "retention"), retained: map[string][]uint64{},
		verified: map[string]bool{}, reading: map[int]string{}}
	g.generate, g.failover = g.choose, o.MaxWait
	for _, f := range []history.F{history.Trim, history.Purge} {
		g.rare = append(g.rare, func() (Op, bool) { return g.removeIfDeclared(f) })
	}
	return g
}

func (g *retention) choose(process int) Op {
	if s := g.due(g.slots.nodes); s != nil {
		return g.retry(process, s)
	}
	o := g.pick()
	switch roll := g.random.IntN(100); {
	case roll < 55, g.burst && roll < 90:
		g.count(o)
		return Op{F: history.Publish, Key: o.key, Value: history.Int(o.elements)}
	case roll < 61:
		if op, ok := g.removeIfDeclared([]history.F{history.Trim, history.Trim, history.Purge}[roll%3]); ok {
			return op
		}
	case roll < 65:
		return readOf(g.key(1 + g.random.IntN(g.created)))
	}
	g.reading[process] = o.key
	return readOf(o.key)
}

// retry returns the next step toward a removal that was refused: a new entry, a read, and then the removal.
func (g *retention) retry(process int, s *suspect) Op {
	switch o := g.byKey[s.Key]; {
	case s.steps%3 == 1:
		g.count(o)
		return Op{F: history.Publish, Key: o.key, Value: history.Int(o.elements)}
	case s.steps%3 == 0 && g.verified[s.Key]:
		if op, ok := g.remove(s.F, s.Key); ok {
			return op
		}
	}
	g.reading[process] = s.Key
	return readOf(s.Key)
}

func (g *retention) removeIfDeclared(f history.F) (Op, bool) {
	if can := g.options.Capabilities; f == history.Trim && !can.Trim || f == history.Purge && !can.Purge {
		return Op{}, false
	}
	op, ok := g.Maintain(0, f)
	op.Class = string(f)
	return op, ok
}

// Maintain implements Maintainer. It trims or purges an active log, so what a retired log holds must last to the end.
func (g *retention) Maintain(_ time.Duration, f history.F) (Op, bool) {
	logs := slices.DeleteFunc(slices.Clone(g.active), func(o *object) bool { return !g.verified[o.key] })
	if len(logs) == 0 {
		return Op{}, false
	}
	return g.remove(f, logs[g.random.IntN(len(logs))].key)
}

func (g *retention) remove(f history.F, key string) (Op, bool) {
	switch entries := g.retained[key]; {
	case f == history.Purge:
		delete(g.retained, key)
		return Op{F: f, Key: key}, true
	case f == history.Trim && len(entries) > 0:
		g.retained[key] = entries[g.random.IntN(len(entries)):]
		return Op{F: f, Key: key, Value: history.Int(g.retained[key][0])}, true
	}
	return Op{}, false
}

// Maintained implements Maintainer.
func (g *retention) Maintained(e history.Event) {
	if e.F == history.Purge && e.Type == history.Info { // it would excuse the loss of any later entries
		g.retire(e.Key)
	}
	if e.F == history.Trim || e.F == history.Purge {
		delete(g.verified, e.Key)
		maps.DeleteFunc(g.reading, func(_ int, key string) bool { return key == e.Key })
	}
}

// Completed implements Generator.
func (g *retention) Completed(e history.Event) {
	g.rotating.Completed(e)
	g.Maintained(e)
	g.note(e, g.options.Varied && (e.F == history.Trim || e.F == history.Purge))
	if key, counts := g.reading[e.Process]; counts && e.Type == history.OK {
		g.verified[key] = true
	}
	delete(g.reading, e.Process)
	if e.F == history.Publish && e.Type == history.OK && e.Revision > 0 {
		g.retained[e.Key] = append(g.retained[e.Key], e.Revision)
	}
}

// Notify implements Listener.
func (g *retention) Notify(now time.Duration, n Notice) {
	switch g.notifyBursts(now, n); n.Kind {
	case FaultInjected, FaultHealed, NodeDown, NodeUp, LeaderElected:
		clear(g.verified)
		clear(g.reading)
	}
}
