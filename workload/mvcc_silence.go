package workload

import (
	"cmp"
	"slices"
	"time"

	"coup/history"
)

const (
	// suspiciousDelay is how long before the end of a stream a missing change must have been acknowledged.
	suspiciousDelay = 100 * time.Millisecond
	// defaultMaxWait is the default of Options.MaxWait.
	defaultMaxWait = 5 * time.Second
	// confirmationMargin is how much longer than Options.MaxWait a confirming stream lasts.
	confirmationMargin = 3 * time.Second
	// compactionDelay is how long a confirming stream has to establish its watch before the load compacts.
	compactionDelay = 500 * time.Millisecond
)

// The starts of a watch that a store treats differently.
const (
	fromCompacted = iota
	fromOld
	fromNew
	watchStarts
)

// silentWatches confirms that watches go silent. Ordinary streams are too short to tell a lost change from a late one.
// So if one ends without an acknowledged change, the load opens a similar one for longer than a notification may take,
// and keeps changing its key. It does so again after the last fault, and then also repeats a compaction.
type silentWatches struct {
	acknowledged map[int64]time.Duration // when, by revision
	reading      map[int]openStream      // by process
	// suspects holds the latest silent watch of each start. pending holds those that no long stream has followed.
	suspects, pending [watchStarts]*openStream
	long              []Op // the confirming streams that are open
	compactAt         time.Duration
	nextChange        time.Duration
	turn              int
	closed            bool // it takes no more suspects
}

type openStream struct {
	Op
	request history.StreamRequest
	start   int // one of the watchStarts
	ends    time.Duration
}

// opened notes a stream that is about to be sent.
func (g *multiVersion) opened(now time.Duration, op Op) {
	s := openStream{Op: op, start: fromOld}
	s.request, _ = history.ParseStreamRequest(op.Value)
	if s.ends = now + s.request.Pause + s.request.Duration; s.request.Starts[0] < g.floor.revision {
		s.start = fromCompacted
	} else if s.request.Starts[0] > g.latest.revision {
		s.start = fromNew
	}
	g.silence.reading[op.Process] = s
}

// closed makes a short stream a suspect if its first watch lacks a change.
func (g *multiVersion) closed(e history.Event) {
	w := &g.silence
	s := w.reading[e.Process]
	delete(w.reading, e.Process)
	w.long = slices.DeleteFunc(w.long, func(long Op) bool { return long.Process == e.Process })
	results, _ := e.Value.(history.List)
	watches := results.Elements()
	if e.Type != history.OK || len(watches) == 0 || s.ends == 0 {
		g.refused.note(e, false, false) // the run repeats a stream that fails
		return
	}
	through, canceled := s.request.Starts[0]-1, false
	messages, _ := watches[0].(history.List)
	for _, message := range messages.Elements() {
		message, _ := message.(history.List)
		first := append(message.Elements(), nil)[0]
		if revision, isChange := first.(history.Int); isChange {
			through = int64(revision)
		} else if first == history.MessageCompacted {
			canceled = true
		}
	}
	worked, early := through >= s.request.Starts[0], e.Time < s.ends-s.request.Duration/2
	g.refused.note(e, worked, !worked && !canceled && early && g.options.Varied)
	if canceled || w.closed || s.request.Duration > longestStream {
		return
	}
	if e.Time >= s.ends-suspiciousDelay && slices.ContainsFunc(g.changes[s.Key], func(revision int64) bool {
		return revision > through && w.acknowledged[revision] < s.ends-suspiciousDelay
	}) {
		if worked { // it had begun well
			s.start = fromNew
		}
		w.suspects[s.start], w.pending[s.start] = &s, &s
	}
}

// confirmingStream returns the next long stream, if one is due. Until the end, most watchers stay free for short ones.
func (g *multiVersion) confirmingStream(now time.Duration, process int) (op Op, due bool) {
	w := &g.silence
	i := slices.IndexFunc(w.pending[:], func(s *openStream) bool { return s != nil })
	if i < 0 || !w.closed && (g.recovered || len(w.long)+len(g.lag.open) > 0 || g.watchers.options.Concurrency < 3) {
		return op, false
	}
	s := w.pending[i]
	w.pending[i] = nil
	start := s.request.Starts[0]
	if i == fromOld {
		start = max(start, g.horizon.revision)
	} else if i == fromNew {
		start = g.latest.revision + 1
	}
	if w.closed && i != fromCompacted && g.floor.revision > 0 {
		w.compactAt = now + compactionDelay
	}
	op = Op{Process: process, F: history.WatchStream, Key: s.Key, Value: history.StreamRequest{Starts: []int64{start},
		Duration: cmp.Or(g.options.MaxWait, defaultMaxWait) + confirmationMargin}.Value()}
	if slices.Contains(g.slots.nodes, s.Node) {
		op.Node = s.Node
	}
	w.long = append(w.long, op)
	return op, true
}

// provoke returns the compaction or the change that the long streams need next, if one is due.
func (g *multiVersion) provoke(now time.Duration) (op Op, due bool) {
	w := &g.silence
	if len(w.long) == 0 || now < w.nextChange {
		return op, false
	}
	w.nextChange = now + longStreamChanges
	if w.compactAt > 0 && now >= w.compactAt && g.latest.revision > g.horizon.revision {
		w.compactAt = 0
		return Op{F: history.Compact, Key: g.latest.key, Value: history.Int(g.latest.revision), Patient: true}, true
	}
	w.turn++
	return g.write(g.byKey[w.long[w.turn%len(w.long)].Key]), true
}

// Confirming implements Confirmer. Its first call begins the last confirmation.
func (g *multiVersion) Confirming() bool {
	w := &g.silence
	if !w.closed {
		w.closed, w.pending = true, w.suspects
	}
	return g.refused.confirming(g.options.MaxWait) || len(w.long) > 0 || w.pending != [watchStarts]*openStream{}
}
