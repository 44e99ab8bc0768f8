package soak

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"coup/checker/record"
	"coup/history"
	"coup/workload"
)

// A rereader connects one window to the earlier ones: it reads their data again, and collects the results of the
// window's own final reads. It implements runner.Rereader.
type rereader struct {
	begun        time.Time       // start of the soak
	due          []record.Stored // the places to read again
	everyReplica bool            // the workload's final reads ask every node
	window       int             // its number
	generated    *idMemory

	clock time.Duration   // soak time at which the window's clock was zero
	last  *lastReads      // the window's final reads
	read  []record.Stored // their results, if all succeeded
}

// Begin implements runner.Rereader.
func (r *rereader) Begin(clock time.Time) { r.clock = clock.Sub(r.begun) }

// Compare implements runner.Rereader.
func (r *rereader) Compare(done history.Event) (record.Look, bool) {
	if done.F != history.Generate || done.Type != history.OK {
		return record.Look{}, false
	}
	return r.generated.add(done, r.window, r.clock)
}

// Watch implements runner.Rereader.
func (r *rereader) Watch(final workload.Final) workload.Final {
	r.last = &lastReads{final, make(map[int]bool), make(map[place]record.Stored)}
	return r.last
}

// Reread implements runner.Rereader. It reads the due places in the same way as the final reads that first observed
// them.
func (r *rereader) Reread(o workload.FinalReadOptions, found func(record.Look)) workload.Final {
	r.read = slices.SortedFunc(maps.Values(r.last.found), func(a, b record.Stored) int {
		return cmp.Or(cmp.Compare(a.Read.Time, b.Read.Time), cmp.Compare(a.Read.Process, b.Read.Process))
	})
	if len(r.due) == 0 {
		return nil
	}
	o.F, o.Everywhere, o.Values = r.due[0].Read.F, r.due[0].Here, make(map[string]history.Value)
	reads := &laterReads{due: make(map[string]record.Stored), found: func(look record.Look) {
		look.Clock = r.clock
		found(look)
	}}
	for _, s := range r.due {
		p := placeOf(s.Read)
		reads.due[p.name()], o.Values[p.name()] = s, p.asks
		o.Keys = append(o.Keys, p.name())
	}
	if r.everyReplica {
		reads.Final = workload.NewReplicaReads(o, nil)
	} else {
		reads.Final = workload.NewFinalReads(o)
	}
	return reads
}

// lastReads wraps the final reads and records the last result for each place.
type lastReads struct {
	workload.Final
	here  map[int]bool // by process: its current read is served by the node's local state
	found map[place]record.Stored
}

// Next implements workload.Generator.
func (g *lastReads) Next(now time.Duration) workload.Next {
	next := g.Final.Next(now)
	if next.Kind == workload.Invoke {
		g.here[next.Op.Process] = next.Op.FollowerRead
	}
	return next
}

// Completed implements workload.Generator.
func (g *lastReads) Completed(e history.Event) {
	// Neither a watch, an ID nor an audit, which has a class, returns stored data.
	if e.SQL = ""; e.Type == history.OK && e.F != history.Watch && e.F != history.Generate && e.Class == "" {
		g.found[placeOf(e)] = record.Stored{Read: e, Here: g.here[e.Process]}
	}
	g.Final.Completed(e)
}

// laterReads reads the data of earlier windows again.
type laterReads struct {
	workload.Final
	due   map[string]record.Stored
	found func(record.Look)
}

// Completed implements workload.Generator.
func (g *laterReads) Completed(e history.Event) {
	impossible := strings.HasPrefix(e.Error, history.ErrorImpossible)
	if s, known := g.due[placeOf(e).name()]; known && (e.Type == history.OK || impossible) {
		g.found(record.Look{Stored: s, Again: e})
	}
	g.Final.Completed(e)
}
