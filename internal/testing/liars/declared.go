package main

import (
	"fmt"
	"slices"
	"time"

	"coup/checker/record"
	"coup/history"
)

// A weakStore is a variant of the store that declares less than linearizability.
type weakStore struct {
	lie, consistency string
	behavior         behavior
	verdict          record.Verdict
	does             string
}

// A behavior is a way in which a weakStore departs from linearizability.
type behavior int

const (
	lagging     behavior = iota + 1 // n3 reads from a copy that is staleness behind
	catchingUp                      // the same, but a write through n3 brings the copy up to date
	flickering                      // n3 reads from the copy and from the store in turn
	multiMaster                     // n3 also decides writes by the copy
	diverging                       // the same, and the copy skips one change in 20
	lazy                            // a restart loses the last unsynced of the log
	failingOver                     // the same, and poses as another server
	perforating                     // a restart loses as much, but keeps what followed it
)

// unsynced is the period of changes that a restart loses. It ends with the last change, which on a busy machine may be
// some time before the power loss.
const unsynced = 500 * time.Millisecond

const lagsAndDrops = "lags-and-drops"

// weakStores has a store just inside each guarantee, and at least one just outside it.
var weakStores = []weakStore{
	{"lags", "stale-reads=350ms", lagging, record.Pass, "serves reads that are 0.3 s stale on one node"},
	{"lags-too-far", "stale-reads=200ms", lagging, record.Violation, "serves reads that are 0.3 s stale on one node"},
	{lagsAndDrops, "stale-reads", lagging, record.Violation, "serves stale reads, and drops one change in 20"},
	{"lags-steadily", "monotonic-reads,sticky", lagging, record.Pass, "serves stale reads that never go back"},
	{"lags-and-flickers", "monotonic-reads,sticky", flickering, record.Violation, "serves stale and fresh reads in turn"},
	{"lags-across-nodes", "monotonic-reads", lagging, record.Violation, "goes back when a client changes its node"},
	{"waits-for-own-writes", "read-your-writes,sticky", catchingUp, record.Pass, "catches up when a client writes"},
	{"misses-own-writes", "read-your-writes,sticky", lagging, record.Violation, "lags even after a client writes"},
	{"converges", "eventual=2s", multiMaster, record.Pass, "decides writes on a stale copy, and converges"},
	{"diverges", "eventual=2s", diverging, record.Violation, "never replicates one change in 20 to one node"},
	{"has-two-masters", "stale-reads", multiMaster, record.Violation, "decides writes on a stale copy"},
	{"syncs-lazily", "unsynced-loss=1s", lazy, record.Pass, "loses its last 0.5 s at a power loss"},
	{"syncs-too-lazily", "unsynced-loss=200ms", lazy, record.Violation, "loses its last 0.5 s at a power loss"},
	{"syncs-out-of-order", "unsynced-loss", perforating, record.Violation, "loses 0.5 s, but keeps later changes"},
	{"fails-over", "failover-loss=600ms", failingOver, record.Pass, "loses its last 0.5 s at a failover"},
	{"fails-over-too-far", "failover-loss=200ms", failingOver, record.Violation, "loses its last 0.5 s at a failover"},
	{"loses-without-failover", "failover-loss", lazy, record.Violation, "loses its last 0.5 s, and keeps its leader"},
}

// declared lists the weak stores for the gallery.
var declared = func() (all []guarantee) {
	for _, w := range weakStores {
		faults := cuts
		if w.behavior >= lazy {
			faults = kills
		}
		all = append(all, guarantee{w.lie, "declares " + w.consistency + ", and " + w.does, w.verdict, faults,
			"registers set", "the guarantee applies only to registers and sets"})
	}
	return all
}()

// weakStoreOf returns the weak store with a name, or the zero value.
func weakStoreOf(lie string) (w weakStore) {
	if i := slices.IndexFunc(weakStores, func(w weakStore) bool { return w.lie == lie }); i >= 0 {
		w = weakStores[i]
	}
	return w
}

// ConsistencyGuarantee implements systems.Consistent.
func (s system) ConsistencyGuarantee() string { return weakStoreOf(s.lie).consistency }

// restartMark is the Workload of the entry that a store which loses changes logs when it restarts. What precedes the
// entry is durable.
const restartMark = "restart"

// afterRestart returns the log with which a store restarts.
func (b behavior) afterRestart(log []entry) []entry {
	if b < lazy || len(log) == 0 {
		return log
	}
	durable := len(log)
	for durable > 0 && log[durable-1].Workload != restartMark {
		durable--
	}
	until := log[len(log)-1].At
	if b == perforating {
		until -= unsynced
	}
	lost := func(e entry) bool { return e.At > until-unsynced && e.At <= until }
	kept := slices.DeleteFunc(slices.Clone(log[durable:]), lost)
	mark := entry{Workload: restartMark, Event: history.Event{Type: history.Invoke, F: history.Delete, Key: restartMark}}
	return slices.Concat(log[:durable], kept, []entry{mark})
}

// term returns the term of a store that fails over, or 0 for any other.
func (s *store) term() uint64 {
	if s.behavior != failingOver {
		return 0
	}
	return uint64(1 + len(s.changes[restartMark]))
}

// serverOf returns the ID of the server that leads in a term, or "" for a store without terms.
func serverOf(term uint64) string {
	if term == 0 {
		return ""
	}
	return fmt.Sprint("server ", term)
}

// fromCopy lets n3 answer a request from its delayed copy.
func (s *store) fromCopy(e entry) (done history.Event, answered bool) {
	if s.behind == nil || e.Node != "n3" {
		return done, false
	}
	s.catchUp(e.At - staleness)
	pair, cas := e.Event.Value.(history.Pair)
	switch masters := s.behavior == multiMaster || s.behavior == diverging; {
	case !changes(e.Event):
		s.flickers = !s.flickers
		if s.behavior == flickering && s.flickers {
			return done, false
		}
		return s.behind.do(e), true
	case masters && e.Event.F == history.Add: // the copy gets it ahead of earlier changes
		s.behind.lists[e.Event.Key] = append(s.behind.lists[e.Event.Key], e.Event.Value)
	case masters && cas:
		done = e.Event
		if all := s.behind.changes[done.Key]; len(all) == 0 || all[len(all)-1].value != history.Value(history.Int(pair[0])) {
			done.Type, done.Error = history.Fail, history.ErrorMismatch
			return done, true
		}
		write := e
		write.Event.F, write.Event.Value = history.Write, history.Int(pair[1])
		s.log = append(s.log, write)
		s.register(write, &write.Event)
		done.Type = history.OK
		return done, true
	}
	return done, false
}

// catchUp applies the changes before a time to the delayed copy.
func (s *store) catchUp(until time.Duration) {
	for ; s.copied < len(s.log) && s.log[s.copied].At < until; s.copied++ {
		e := s.log[s.copied]
		early := e.Node == "n3" && e.Event.F == history.Add && (s.behavior == multiMaster || s.behavior == diverging)
		skipped := s.behavior == diverging && s.copied%20 == 0 || e.dropped
		if !early && !skipped {
			s.behind.do(e)
		}
	}
}
