package workload

import (
	"cmp"
	"slices"
	"time"

	"coup/history"
)

var mvccWorkload = Definition{
	Name: "mvcc", Checker: "mvcc", Traits: Traits{Revisions: true},
	Summary:  "change keys, and read and watch them at any revision: each version must stay available until it is compacted",
	Load:     newMultiVersion,
	Optional: []string{string(history.ReadAtAndWrite), WatchProgress, ManyWatches},
}

// The classes of work that a correct store has no reason to refuse.
const (
	classReadAt         = "read at a revision" // that a later change has replaced
	classReadAtOldest   = "read at the oldest revision"
	classReadAtAndWrite = "write with a read at a revision"
	classOldChanges     = "watch of old changes"
	classNewChanges     = "watch of new changes"
)

const (
	streamsPerSecond = 3 // of each watcher
	shortestStream   = 250 * time.Millisecond
	longestStream    = 600 * time.Millisecond
	longestPause     = 300 * time.Millisecond // before a stream with many watches is read

	// A stream with many watches should overflow the server's queues. Its result is large, so it is rare.
	mostWatches         = 400
	manyWatchesInterval = 3 * time.Second

	// auditTime is how long after a restart half of the streams test the floor at that node.
	auditTime = 1500 * time.Millisecond

	recentChanges = 6  // how many of a key's changes count as recent
	futureBits    = 15 // a future revision is less than 2^futureBits ahead
)

// A keyRevision identifies an acknowledged change.
type keyRevision struct {
	key      string
	revision int64
}

// multiVersion is the Load of the mvcc workload. It names no revision below those that it has created, except just
// below its own compactions, so the compactions of earlier runs on the same data do not concern it.
type multiVersion struct {
	*rotating
	watchers pace
	changes  map[string][]int64 // acknowledged revisions, by key

	latest, lastDelete keyRevision
	watched            keyRevision // the latest start of a watch of old changes
	floor              keyRevision // of the highest acknowledged compaction
	horizon            keyRevision // the first change, or the highest compaction that did not fail

	nextMany   time.Duration // when the next stream may have many watches
	quietUntil time.Duration // until then, the only changes are deletes
	quiescing  bool          // the next compaction runs with the clients stopped
	rereads    []string      // keys to read next

	restarted  string        // the node that came back last
	auditUntil time.Duration // see auditTime
	lag        laggingNode
	silence    silentWatches
	refused    refusedWatches
}

func newMultiVersion(o Options) Load {
	g := &multiVersion{rotating: newRotating(o, "mvcc"), changes: map[string][]int64{}}
	g.silence = silentWatches{acknowledged: map[int64]time.Duration{}, reading: map[int]openStream{}}
	g.watchers = g.addWatchers(streamsPerSecond)
	g.others = g.watchers.slots
	g.rare = append(g.rare, func() (Op, bool) { return g.delete(g.pick()), true })
	if o.Capabilities.ReadAt {
		g.rare = append(g.rare, func() (Op, bool) {
			return g.readAt(keyRevision{g.latest.key, g.latest.revision - 1}), g.latest.revision > g.horizon.revision
		}, func() (Op, bool) { return g.readAt(g.horizon), g.horizon.revision > 0 })
	}
	if o.Capabilities.ReadAtAndWrite {
		g.rare = append(g.rare, func() (Op, bool) {
			return g.readAtAndWrite(g.pick(), g.latest.revision), g.latest.revision > 0
		})
	}
	return g
}

// Next implements Generator.
func (g *multiVersion) Next(now time.Duration) Next {
	watch := Next{Kind: Wait, At: Never}
	if g.options.Capabilities.WatchStream && g.latest.revision > 0 {
		var node string
		if watch = g.watchers.turn(now, func(process int) (op Op) {
			op = g.stream(now, process)
			node = op.Node
			return op
		}); watch.Kind != Wait {
			if watch.Op.Node = cmp.Or(node, watch.Op.Node); watch.Kind == Invoke {
				g.opened(now, watch.Op)
			}
			return watch
		}
	}
	next := g.turn(now, func(int) Op { return g.choose(now) })
	if next.Kind == Wait {
		next.At = min(next.At, watch.At)
	} else if next.Kind == Invoke {
		next.Op.Node = g.lag.divert(now, next.Op.Node, g.slots)
	}
	return next
}

func (g *multiVersion) choose(now time.Duration) Op {
	if n := len(g.rereads) - 1; n >= 0 {
		key := g.rereads[n]
		g.rereads = g.rereads[:n]
		return readOf(key)
	}
	if now >= g.quietUntil {
		if op, due := g.provoke(now); due {
			return op
		}
		if key, due := g.refused.change(); due {
			return g.write(g.byKey[key])
		}
	}
	o, can := g.pick(), g.options.Capabilities
	switch roll := g.random.IntN(100); {
	case now < g.quietUntil:
		return g.delete(o)
	case g.lag.wantsChange(now):
		return g.write(g.lag.watched)
	case roll < 35, g.burst && roll < 90:
		return g.write(o)
	case roll < 50:
		return g.delete(o)
	case roll < 65 && can.ReadAt && g.latest.revision > 0:
		return g.readAt(g.anyRevision(o.key))
	case roll >= 65 && roll < 70 && can.ReadAtAndWrite && g.latest.revision > 0:
		return g.readAtAndWrite(o, g.anyRevision(o.key).revision)
	}
	return readOf(o.key)
}

func (g *multiVersion) write(o *object) Op {
	g.count(o)
	return Op{F: history.Write, Key: o.key, Value: history.Int(o.elements)}
}

func (g *multiVersion) delete(o *object) Op {
	return Op{F: history.Delete, Key: o.key, Class: classDelete}
}

func (g *multiVersion) readAt(at keyRevision) Op {
	op := Op{F: history.ReadAt, Key: at.key, Value: history.Int(at.revision)}
	switch replaced := slices.ContainsFunc(g.changes[at.key], func(r int64) bool { return r > at.revision }); {
	case at == g.horizon && !g.options.Capabilities.AutoCompacts:
		op.Class = classReadAtOldest
	case replaced && g.isAvailable(at.revision):
		op.Class = classReadAt
	}
	return op
}

func (g *multiVersion) readAtAndWrite(o *object, revision int64) Op {
	g.count(o)
	op := Op{F: history.ReadAtAndWrite, Key: o.key, Value: history.ListOf(history.Int(revision), history.Int(o.elements))}
	if g.isAvailable(revision) {
		op.Class = classReadAtAndWrite
	}
	return op
}

func (g *multiVersion) isAvailable(revision int64) bool {
	return g.floor.revision <= revision && revision <= g.latest.revision
}

// anyRevision chooses a revision at which to read or watch a key. For the oldest revisions it chooses the key too.
func (g *multiVersion) anyRevision(key string) keyRevision {
	switch roll := g.random.IntN(10); {
	case roll == 0 && g.floor.revision > 0:
		return g.floor
	case roll == 1 && g.floor.revision > 1:
		return g.belowFloor()
	case roll == 2:
		key = g.key(1 + g.random.IntN(g.created))
		return g.changeOf(key, maxElements)
	case roll == 3:
		return keyRevision{key, g.latest.revision}
	case roll == 4:
		return keyRevision{key, g.latest.revision + 1}
	case roll == 5 || roll == 6:
		return keyRevision{key, g.latest.revision + 1<<g.random.IntN(futureBits)}
	}
	return g.changeOf(key, recentChanges)
}

// changeOf returns one of the last changes of a key, or the latest revision if the key has none.
func (g *multiVersion) changeOf(key string, last int) keyRevision {
	if all := g.changes[key]; len(all) > 0 {
		return keyRevision{key, all[len(all)-1-g.random.IntN(min(last, len(all)))]}
	}
	return keyRevision{key, g.latest.revision}
}

// belowFloor returns a revision that the highest compaction has discarded, and if possible that of a change.
func (g *multiVersion) belowFloor() keyRevision {
	below := keyRevision{g.floor.key, g.floor.revision - 1}
	for _, revision := range g.changes[g.floor.key] {
		if revision < g.floor.revision {
			below.revision = revision
		}
	}
	return below
}

// stream returns the next operation of a watcher. Its Node is empty unless it is meant for a particular one.
func (g *multiVersion) stream(now time.Duration, process int) Op {
	if op, due := g.lag.stream(now, process, g.latest.revision); due {
		return op
	}
	if op, due := g.confirmingStream(now, process); due {
		return op
	}
	if key, retries := g.refused.current(); retries && g.watchers.slots.slot(process) == 0 {
		request := history.StreamRequest{Starts: []int64{g.changeOf(key, 1).revision}, Duration: longestStream}
		return Op{F: history.WatchStream, Key: key, Value: request.Value(), Patient: true}
	}
	can, start := g.options.Capabilities, g.anyRevision(g.pick().key)
	request := history.StreamRequest{
		Duration: shortestStream + time.Duration(g.random.Int64N(int64(longestStream-shortestStream))),
		Progress: can.WatchProgress && g.random.IntN(3) == 0,
	}
	watches, node := 1, ""
	switch {
	case g.recovered && g.random.IntN(2) == 0: // the run ends once both classes of watches have received a change
		start, request.Duration = keyRevision{g.latest.key, g.latest.revision + g.random.Int64N(2)}, longestStream
	case now < g.auditUntil && g.floor.revision > 0 && slices.Contains(g.slots.nodes, g.restarted) &&
		g.random.IntN(2) == 0: // the restart may have interrupted the compaction
		start, node = g.floor, g.restarted
	case can.ManyWatches && now >= g.nextMany:
		g.nextMany, watches = now+manyWatchesInterval, mostWatches>>g.random.IntN(2)
		request.Pause = time.Duration(g.random.Int64N(int64(longestPause)))
		if start = g.changeOf(g.pick().key, recentChanges); g.floor.revision > 1 && g.random.IntN(2) == 0 {
			start = g.belowFloor()
		}
	}
	for i := range watches {
		if request.Starts = append(request.Starts, start.revision); i%8 == 7 {
			request.Starts[i] = g.latest.revision + 1 // so that the stream also has watches that are up to date
		}
	}
	op := Op{F: history.WatchStream, Key: start.key, Value: request.Value(), Node: node, Patient: true}
	switch {
	case g.isAvailable(start.revision):
		op.Class, g.watched = classOldChanges, start
	case start.revision == g.latest.revision+1:
		op.Class = classNewChanges
	}
	return op
}

// Completed implements Generator.
func (g *multiVersion) Completed(e history.Event) {
	if e.F == history.WatchStream {
		g.watchers.Completed(e)
		delete(g.lag.open, e.Process)
		g.closed(e)
		return
	}
	if g.rotating.Completed(e); e.F == history.Compact {
		g.Maintained(e)
		return
	}
	if e.F == history.ReadAtAndWrite && e.Type == history.Fail { // look for its value before it is overwritten
		g.rereads = append(g.rereads, e.Key, e.Key)
	}
	g.acknowledged(e)
}

// acknowledged records the revision of a successful change.
func (g *multiVersion) acknowledged(e history.Event) {
	if e.Type != history.OK || !e.F.Changes() || e.Revision == 0 {
		return
	}
	change := keyRevision{e.Key, int64(e.Revision)}
	g.silence.acknowledged[change.revision] = e.Time
	if g.changes[e.Key] = append(g.changes[e.Key], change.revision); change.revision > g.latest.revision {
		g.latest = change
	}
	if g.horizon = cmp.Or(g.horizon, change); e.F == history.Delete {
		g.lastDelete = change
	}
}

// quietTime is how long after a Quiescing notice the load only deletes, so that the store's last change is a deletion.
const quietTime = 100 * time.Millisecond

// Notify implements Listener.
func (g *multiVersion) Notify(now time.Duration, n Notice) {
	switch g.notifyBursts(now, n); n.Kind {
	case Quiescing:
		g.quietUntil, g.quiescing = now+quietTime, true
	case NodeUp:
		g.restarted, g.auditUntil = n.Nodes[0], now+auditTime
	case FallingBehind:
		g.lag.begin(now, n.Nodes[0], g.pick(), g.watchers.options.Concurrency)
	case FaultHealed, Recovered:
		g.lag.until = 0
	}
}

// Maintain implements Maintainer. It compacts at a deletion, just past the start of a watch, or at the latest revision.
// With the clients stopped it always chooses the latest, so that the store has nothing left above the floor.
func (g *multiVersion) Maintain(_ time.Duration, f history.F) (Op, bool) {
	at := []keyRevision{g.lastDelete, g.lastDelete, {g.watched.key, g.watched.revision + 1}, g.latest}[g.random.IntN(4)]
	if g.quiescing || at.key == "" || at.revision <= g.floor.revision || at.revision > g.latest.revision {
		at, g.quiescing = g.latest, false
	}
	if f != history.Compact || at.revision <= g.floor.revision {
		return Op{}, false
	}
	return Op{F: f, Key: at.key, Value: history.Int(at.revision)}, true
}

// Maintained implements Maintainer.
func (g *multiVersion) Maintained(e history.Event) {
	revision, _ := history.RevisionArgument(e.Value)
	if e.Type == history.OK && revision > g.floor.revision {
		g.floor = keyRevision{e.Key, revision}
	}
	if e.Type != history.Fail && revision > g.horizon.revision {
		g.horizon = keyRevision{e.Key, revision}
	}
}

// Ask implements Generator.
func (g *multiVersion) Ask(nodes []string) {
	g.rotating.Ask(nodes)
	g.watchers.Ask(nodes)
}
