package consistency

import (
	"slices"
	"time"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
)

// A failover or power loss early in one run of a soak, or late in the one before, may lose writes of the earlier run.
// Its history is gone by then, so its final reads carry the times of their writes, and the rules for a loss are applied
// to those: it must be a suffix, stay within the bound, and leave a value that was written.

// Annotate adds to the final reads of a run what the next run needs in order to judge a loss. clock is when the run
// began, on the clock of the reads.
func Annotate(reads []*record.Stored, e record.Evidence, windows []Window, clock time.Duration) {
	exposed, lastLoss := false, hist.Earliest
	for _, w := range windows {
		if w.To >= e.Timeline.Final {
			exposed = true
		}
		if w.From < e.Timeline.Final {
			lastLoss = w.To
		}
	}
	synced := lastTotalLoss(attempted(e), e.Observations, e.Timeline.Final)
	writes := map[string][]record.StoredWrite{}
	for i := range e.Ops {
		op := &e.Ops[i]
		if op.F == history.Read || op.Outcome == history.Fail {
			continue
		}
		_, value := hist.Arguments(op)
		writes[op.Key] = append(writes[op.Key], record.StoredWrite{Value: hist.Value(value), Invoke: op.Invoke + clock,
			Return: plus(op.Return, clock), Doubtful: op.Invoke <= lastLoss, Synced: op.Return < synced})
	}
	for _, s := range reads {
		s.Writes, s.Exposed = writes[s.Read.Key], exposed
	}
}

// A reach says how far a loss may go back before a run.
type reach struct {
	oldest time.Duration // the earliest time at which a lost write can have taken effect
	bound  time.Duration // as in a Window
}

func (r *reach) laxest(other reach) *reach {
	if r != nil {
		if other.oldest = min(other.oldest, r.oldest); other.bound > 0 && (r.bound == 0 || r.bound > other.bound) {
			other.bound = r.bound
		}
	}
	return &other
}

// earlierReach returns how far the windows of the run reach back before it, or nil if none does.
func (c *check) earlierReach() (found *reach) {
	seen := map[*limits]bool{}
	for _, o := range c.objects {
		if o.limits == nil || seen[o.limits] {
			continue
		}
		seen[o.limits] = true
		for i, l := range *o.limits {
			if l.oldest <= 0 {
				found = found.laxest(reach{l.oldest, c.Windows[i].Bound})
			}
		}
	}
	return found
}

// excuseEarlier returns the later reads of earlier runs, without the allowed losses in what they expect. It also
// returns the writes that were lost, by key.
func (c *check) excuseEarlier() (looks []record.Look, lost map[string][]record.StoredWrite) {
	looks, lost = slices.Clone(c.Looks), map[string][]record.StoredWrite{}
	var recent []*record.Look
	allowed := c.earlierReach()
	for i := range looks {
		if l := &looks[i]; len(l.Writes) > 0 && l.Again.Type == history.OK {
			if recent = append(recent, l); l.Exposed { // no fault is active then, so it was a failover
				allowed = allowed.laxest(reach{hist.Earliest, c.FailoverLoss.Bound})
			}
		}
	}
	if allowed == nil || len(recent) == 0 {
		return looks, nil
	}
	failover := slices.ContainsFunc(c.Windows, func(w Window) bool { return w.Failover })
	size := len(recent)
	if c.Sharded {
		size = 1
	}
	for shard := range slices.Chunk(recent, size) {
		oldest, changes := allowed.oldest+shard[0].Clock, make([]change, len(shard))
		for i, l := range shard {
			changes[i] = changeOf(l)
			oldest = max(oldest, changes[i].survivor)
			for _, w := range l.Writes {
				if allowed.bound > 0 && w.Return != history.Never {
					oldest = max(oldest, w.Invoke-allowed.bound)
				}
			}
		}
		for i, l := range shard {
			tooOld := func(w record.StoredWrite) bool { return w.Return < oldest || w.Synced && !failover && !l.Exposed }
			if ch := changes[i]; ch.loses && !slices.ContainsFunc(ch.lost, tooOld) {
				l.Read.Value, lost[l.Read.Key] = ch.rest, ch.lost
			}
		}
	}
	return looks, lost
}

// addEarlier adds the lost writes of an earlier run to the figures. They count toward the first window, if any.
func addEarlier(m *record.Consistency, lost map[string][]record.StoredWrite) {
	count, first, last := 0, history.Never, time.Duration(0)
	for _, writes := range lost {
		for _, w := range writes {
			count, first, last = count+1, min(first, w.Return), max(last, w.Invoke)
		}
	}
	if count == 0 {
		return
	}
	if len(m.Losses) == 0 {
		m.Losses = []record.Loss{{Failover: true}}
	}
	loss := &m.Losses[0]
	loss.Writes, loss.Period = loss.Writes+count, loss.Period+max(0, last-first)
	if loss.Writes > m.LargestLoss.Writes {
		m.LargestLoss = *loss
	}
	m.LostWrites, m.LongestLoss = m.LostWrites+count, max(m.LongestLoss, loss.Period)
}

// A change is what a later read of a key shows about its writes.
type change struct {
	loses    bool                 // it differs from the earlier read in a way that a loss can explain
	rest     history.Value        // what remains of the earlier value then
	lost     []record.StoredWrite // the acknowledged writes that are gone
	survivor time.Duration        // the latest invocation of an acknowledged write that is still there
}

func changeOf(l *record.Look) change {
	ch := change{survivor: hist.Earliest}
	byValue := make(map[string]record.StoredWrite, len(l.Writes))
	for _, w := range l.Writes {
		byValue[w.Value] = w
	}
	note := func(value history.Value, kept bool) {
		switch w, known := byValue[hist.Value(value)]; {
		case !kept:
			if ch.loses = true; known && w.Return != history.Never {
				ch.lost = append(ch.lost, w)
			}
		case known && w.Return != history.Never && value != nil: // an absent key does not show that its delete survived
			ch.survivor = max(ch.survivor, w.Invoke)
		}
	}
	was, now := l.Read.Value, l.Again.Value
	if _, set := was.(history.List); set {
		has := map[history.Value]bool{}
		for _, element := range hist.Elements(now) {
			has[element] = true
		}
		ch.rest = history.ListOf(slices.DeleteFunc(hist.Elements(was), func(element history.Value) bool {
			note(element, has[element])
			return !has[element]
		})...)
		return ch
	}
	note(now, true)
	current, written := byValue[hist.Value(now)]
	if !written && now == nil {
		current, written = record.StoredWrite{Return: hist.Earliest}, true
	}
	if was == now || !written {
		return ch
	}
	note(was, false)
	for _, w := range l.Writes {
		if w.Invoke > current.Return && !w.Doubtful && w.Return != history.Never && w.Value != hist.Value(was) {
			ch.lost = append(ch.lost, w)
		}
	}
	ch.rest = now
	return ch
}
