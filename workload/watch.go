package workload

import (
	"slices"
	"strings"
	"time"

	"coup/history"
)

// watchWorkload is the watch workload: some clients write registers while others watch them.
var watchWorkload = Definition{
	Name: "watch", Checker: "watch", Traits: Traits{Registers: true},
	Summary: "change keys and watch them: watchers must receive each change once, in order",
	Load: func(o Options) Load {
		g := &watches{Registers: NewRegisters(o.basic()), changed: make(map[string]uint64), byValue: o.Varied}
		g.watchers = g.addWatchers(reportsPerSecond)
		g.watchers.slots.stays = true
		g.watching = make([]watching, g.watchers.options.Concurrency)
		g.generate = g.chooseBesideWatchers
		return g
	},
}

// addWatchers returns the pace of half as many clients again, each of which invokes rate operations per second.
func (p *pace) addWatchers(rate float64) pace {
	o := p.options
	o.Concurrency = (o.Concurrency + 1) / 2
	o.Rate, o.FullRate = rate*float64(o.Concurrency), 0
	watchers := newPace(o, "watch")
	watchers.slots.first = len(p.slots.process)
	for i := range watchers.slots.process {
		watchers.slots.process[i] += len(p.slots.process)
	}
	p.slots.stride += o.Concurrency
	watchers.slots.stride = p.slots.stride
	return watchers
}

// reportsPerSecond is how often each watcher polls for changes.
const reportsPerSecond = 5

// watches is the Load of the watch workload: a register load plus watchers.
type watches struct {
	*Registers
	watchers pace
	watching []watching        // by watcher
	changed  map[string]uint64 // highest acknowledged revision of each key
	byValue  bool              // changes that are acknowledged without a revision are tracked by their values
	refused  refusedWatches
}

func (g *watches) chooseBesideWatchers(process int) Op {
	if key, due := g.refused.change(); due {
		return g.operation(g.byKey[key], history.Write)
	}
	return g.choose(process)
}

// Confirming implements Confirmer.
func (g *watches) Confirming() bool { return g.refused.confirming(g.options.MaxWait) }

// Forgotten is the prefix of the error of a watch whose node no longer has all changes since the requested revision.
// The watcher then starts over.
const Forgotten = "compacted"

// watching is the state of one watcher. A watcher may stay on a key that is no longer written, to check that it
// receives no old changes.
type watching struct {
	key   string
	from  uint64 // first revision that it has not received; 0 means any
	until time.Duration
	// unreported holds the values of writes that were invoked while it was watching the key, and that it has not received.
	// A value maps to true once its write is acknowledged without a revision.
	unreported map[history.Value]bool
}

// awaitsWrite reports whether the watcher has yet to receive a write that was acknowledged without a revision.
func (w *watching) awaitsWrite() bool {
	for _, acknowledged := range w.unreported {
		if acknowledged {
			return true
		}
	}
	return false
}

// storedValue returns the value that a write or a cas stores.
func storedValue(value history.Value) history.Value {
	if pair, cas := value.(history.Pair); cas {
		return history.Int(pair[1])
	}
	return value
}

// The range of times for which a watcher stays on one key.
const (
	shortestWatch = 10 * time.Second
	longestWatch  = 40 * time.Second
)

// Next implements Generator.
func (g *watches) Next(now time.Duration) Next {
	watch := g.watchers.turn(now, func(process int) Op { return g.watch(process, now) })
	if watch.Kind != Wait {
		return watch
	}
	next := g.Registers.Next(now)
	if next.Kind == Wait {
		next.At = min(next.At, watch.At)
	}
	if next.Kind == Invoke && next.Op.F != history.Read && g.byValue {
		for i := range g.watching {
			if w := &g.watching[i]; w.key == next.Op.Key && w.from > 0 {
				w.unreported[storedValue(next.Op.Value)] = false
			}
		}
	}
	return next
}

// watch returns a watcher's next poll, after moving it to another key if that is due.
func (g *watches) watch(process int, now time.Duration) Op {
	slot := g.watchers.slots.slot(process)
	w := &g.watching[slot]
	if key, retries := g.refused.current(); retries {
		if !g.isBehind(w) && !slices.ContainsFunc(g.watching, func(other watching) bool { return other.key == key }) {
			*w = watching{key: key, unreported: map[history.Value]bool{}}
		}
		if w.key == key {
			return w.op()
		}
	}
	// Every second watcher leaves a retired key early, so that some watcher always has changes to receive.
	idle := g.byValue && slot%2 == 0 && !slices.Contains(g.active, g.byKey[w.key]) && w.from > g.changed[w.key]
	if (now >= w.until || idle) && !w.awaitsWrite() {
		*w = watching{
			unreported: map[history.Value]bool{},
			key:        g.active[g.watchers.random.IntN(len(g.active))].key,
			until:      now + shortestWatch + time.Duration(g.watchers.random.Int64N(int64(longestWatch-shortestWatch))),
		}
	}
	return w.op()
}

// isBehind reports whether a watcher has not received the last change to its key.
func (g *watches) isBehind(w *watching) bool {
	return w.from > 0 && w.from <= g.changed[w.key] || w.awaitsWrite()
}

func (w *watching) op() Op {
	op := Op{F: history.Watch, Key: w.key}
	if w.from > 0 {
		op.Value = history.Int(w.from)
	}
	return op
}

// Ask implements Generator.
func (g *watches) Ask(nodes []string) {
	g.Registers.Ask(nodes)
	g.watchers.Ask(nodes)
}

// Completed implements Generator.
func (g *watches) Completed(e history.Event) {
	if e.F != history.Watch {
		if e.F != history.Read && e.Type == history.OK {
			g.changed[e.Key] = max(g.changed[e.Key], e.Revision)
		}
		g.settle(e)
		g.Registers.Completed(e)
		return
	}
	slots := g.watchers.slots
	if !slots.release(e) {
		return
	}
	if w := &g.watching[slots.slot(e.Process)]; e.Type == history.OK && e.Revision > 0 {
		w.from = e.Revision + 1
	}
	changes, _ := e.Value.(history.List)
	worked := e.Type == history.OK && (e.Revision > 0 || len(changes.Elements()) > 0)
	g.refused.note(e, worked, !worked && g.byValue)
	if e.Type == history.OK && g.byValue {
		for _, change := range changes.Elements() {
			if pair, ok := change.(history.List); ok && len(pair.Elements()) == 2 {
				delete(g.watching[slots.slot(e.Process)].unreported, pair.Elements()[1])
			}
		}
	}
	if e.Type != history.OK {
		slots.move(e.Process)
	}
	if strings.HasPrefix(e.Error, Forgotten) {
		g.watching[slots.slot(e.Process)].from = 0
		clear(g.watching[slots.slot(e.Process)].unreported)
	}
}

// settle records the outcome of a write for the watchers that have not received it.
func (g *watches) settle(e history.Event) {
	for i := range g.watching {
		w, value := &g.watching[i], storedValue(e.Value)
		if _, unreported := w.unreported[value]; !unreported || e.F == history.Read || w.key != e.Key {
			continue
		}
		if w.unreported[value] = true; e.Type != history.OK || e.Revision > 0 {
			delete(w.unreported, value)
		}
	}
}

// Final implements Load. It reads all keys, and each watcher must receive the last change to its key.
func (g *watches) Final(o FinalReadOptions) Final {
	g.watchers.options.Until = o.Until
	o.Keys = g.Written()
	// Leave a gap, because the watchers continue and may need more process numbers.
	o.FirstProcess = max(g.UnusedProcess(), g.watchers.UnusedProcess()) + 100*g.slots.stride
	return &finalWatches{Final: g.basicFinalReads(o), load: g}
}

// finalWatches generates the final reads and polls of the watch workload.
type finalWatches struct {
	Final
	load *watches
}

// behind returns the watchers that have not received the last change to their key.
func (g *finalWatches) behind() (all []int) {
	for i, w := range g.load.watching {
		if g.load.isBehind(&w) {
			all = append(all, i)
		}
	}
	return all
}

// Next implements Generator.
func (g *finalWatches) Next(now time.Duration) Next {
	next := g.Final.Next(now)
	if next.Kind != Done || len(g.behind()) == 0 {
		return next
	}
	return g.load.watchers.turn(now, func(process int) Op {
		if w := &g.load.watching[g.load.watchers.slots.slot(process)]; w.key != "" {
			return w.op()
		}
		return g.load.watch(process, now) // this watcher has not polled before
	})
}

// Ask implements Generator.
func (g *finalWatches) Ask(nodes []string) {
	g.Final.Ask(nodes)
	g.load.Ask(nodes)
}

// Completed implements Generator.
func (g *finalWatches) Completed(e history.Event) {
	if e.F == history.Watch {
		g.load.Completed(e)
		return
	}
	g.Final.Completed(e)
}

// Missing implements Final.
func (g *finalWatches) Missing() []string {
	all := g.Final.Missing()
	for _, i := range g.behind() {
		all = append(all, g.load.watching[i].key)
	}
	return all
}

// Wanted implements Final.
func (g *finalWatches) Wanted() int { return g.Final.Wanted() + len(g.load.watching) }
