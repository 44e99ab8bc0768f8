package runner

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"coup/checker"
	"coup/checker/doubt"
	"coup/checker/record"
	"coup/cluster"
	"coup/cluster/footprint"
	"coup/internal/format"
	"coup/internal/process"
)

const (
	// starvationEvery is how often the nodes' waits for a CPU are sampled.
	starvationEvery = time.Second
	// starvationLag is how much the samples may still add to the latest period.
	starvationLag = 2 * starvationEvery
	// minStarvation is the shortest loss in one sample that is recorded.
	minStarvation = starvationEvery / 10
)

// A starvationWatch records the time that nodes on this machine lose by waiting for a CPU. A stallDetector does not see
// that, because the scheduler prefers a process that mostly sleeps.
type starvationWatch struct {
	mu    sync.Mutex
	spans []record.Span
}

// run samples until ctx is done. now is the run's clock.
func (s *starvationWatch) run(ctx context.Context, c cluster.Cluster, now func() time.Duration) {
	local, ok := c.(footprint.Cluster)
	if !ok {
		return
	}
	var waits footprint.Waits
	for sampled := now(); ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(starvationEvery):
		}
		processes := processesOf(ctx, local, slices.Concat(names(c), cluster.TraitsOf(c).Services))
		previous := sampled
		sampled = now()
		s.add(sampled, waits.Lost(processes, sampled-previous))
	}
}

// processesOf returns the directories in /proc of the processes of some nodes.
func processesOf(ctx context.Context, c footprint.Cluster, nodes []string) []string {
	var roots []int
	for _, id := range nodes {
		node, _ := c.Footprint(ctx, id, false) // it may have just been removed
		roots = append(append(roots, node.PID), node.Others...)
	}
	return process.Descendants(roots...)
}

// add records a loss that ended at a time.
func (s *starvationWatch) add(at, lost time.Duration) {
	if lost < minStarvation {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	span := record.Span{From: max(0, at-lost), To: at}
	for len(s.spans) > 0 && s.spans[len(s.spans)-1].To >= span.From {
		span.From = min(span.From, s.spans[len(s.spans)-1].From)
		s.spans = s.spans[:len(s.spans)-1]
	}
	s.spans = append(s.spans, span)
}

func (s *starvationWatch) seen() []record.Span {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.spans)
}

// total returns how much the nodes have lost so far.
func (s *starvationWatch) total() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return record.Overlap(s.spans, record.Span{To: record.Never})
}

// expected is like seen, but adds what later samples may reveal about the time until now. A failure that it confirms
// stays confirmed.
func (s *starvationWatch) expected(now time.Duration) []record.Span {
	spans := s.seen()
	if len(spans) == 0 || spans[len(spans)-1].To < now-checker.MaxGap {
		return spans
	}
	return append(spans, record.Span{From: now - starvationLag, To: now})
}

// since returns how much the nodes have lost since a time, with an allowance for the samples to come.
func (s *starvationWatch) since(from time.Duration) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if lost := record.Overlap(s.spans, record.Span{From: from, To: record.Never}); lost > 0 {
		return lost + starvationLag
	}
	return 0
}

// An overrun is a wait that has exceeded its limit, and goes on because the nodes were starved.
type overrun struct{ limit, starved time.Duration }

// overrunFindings returns a doubt for each wait that ended in its extension. The failure was not confirmed, but the
// system has not shown that it meets the limit either. An early end of the run has a reason of its own.
func (l *loop) overrunFindings() (found []record.Reason) {
	if l.broken() || len(l.missed) > 0 {
		return nil
	}
	for _, begun := range slices.Sorted(maps.Keys(l.overruns)) {
		o := l.overruns[begun]
		found = append(found, record.Reason{Verdict: record.Inconclusive, Checker: NameRun, Doubt: doubt.Starved,
			Text: fmt.Sprintf("From %s, coup waited for the cluster for more than the limit of %v. However, nodes waited "+
				"for a CPU for about %v meanwhile, so the failure is not confirmed. Repeat the run on a less busy machine.",
				format.Time(begun), o.limit.Round(time.Second), o.starved.Round(time.Second))})
	}
	return found
}
