package faults

import (
	"slices"
	"sync"
	"time"

	"coup/history/membership"
	"coup/nemesis"
	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
)

// A requestLog records the membership commands and listings of a fault for the membership checker. It is safe for
// concurrent use, and a nil one records nothing.
type requestLog struct {
	origin time.Time // the zero of the run's clock

	mu      sync.Mutex
	history *membership.History // nil until the first listing
}

func newRequestLog(s *nemesis.Scene) *requestLog {
	return &requestLog{origin: time.Now().Add(-s.Elapsed())}
}

// checkedOps holds the changes that the checker knows. It takes a read-only peer for a node that is no member.
var checkedOps = map[confchange.Op]membership.Op{confchange.Add: membership.Add,
	confchange.AddLearner: membership.AddLearner, confchange.Promote: membership.Promote,
	confchange.Demote: membership.Demote, confchange.Remove: membership.Remove}

// listed records a final configuration that a quorum has confirmed.
func (l *requestLog) listed(node string, invoked time.Time, c raft.Configuration) {
	if l == nil {
		return
	}
	config := membership.Config{Voters: names(c.Voters), Learners: names(c.Learners)}
	l.add(invoked, membership.Request{Op: membership.List, Node: node, Result: membership.OK, Listed: &config,
		Consistency: membership.Linearizable})
}

// changed records a command of an admin client, which has ended with err.
func (l *requestLog) changed(client int, node string, invoked time.Time, changes []confchange.Change, err error) {
	if l == nil {
		return
	}
	request := membership.Request{Client: client, Node: node, Result: membership.Unknown,
		Error:    nemesis.SummarizeError(err),
		Deferred: slices.ContainsFunc(changes, func(c confchange.Change) bool { return c.Op == confchange.Add })}
	if err == nil {
		request.Result = membership.OK
	} else if definite(err) {
		request.Result = membership.Refused
	}
	var parts []membership.Request
	for _, c := range changes {
		if request.Op, request.Member = checkedOps[c.Op], string(c.Node); request.Op != "" {
			parts = append(parts, request)
			request.Continued = true
		}
	}
	l.add(invoked, parts...)
}

// add appends the parts of a request that has just returned. Of a series of equal polls or retries, it keeps only the
// first and the last.
func (l *requestLog) add(invoked time.Time, parts ...membership.Request) {
	returned := time.Since(l.origin)
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(parts) == 0 {
		return
	}
	if l.history == nil && parts[0].Listed != nil {
		l.history = &membership.History{Version: membership.Version, Initial: *parts[0].Listed}
	}
	if l.history == nil {
		return
	}
	earlier := l.history.Requests
	from := len(earlier) - 2*len(parts)
	if from >= 0 && slices.EqualFunc(earlier[from:], slices.Repeat(parts, 2), repeats) {
		l.history.Requests = earlier[:from+len(parts)]
	}
	for _, r := range parts {
		r.Invoke, r.Return = invoked.Sub(l.origin), returned
		l.history.Requests = append(l.history.Requests, r)
	}
}

// repeats reports whether two requests are equal listings, or refusals of the same change.
func repeats(a, b membership.Request) bool {
	if a.Listed != nil && b.Listed != nil {
		return a.Listed.Equal(*b.Listed)
	}
	return a.Result == membership.Refused && b.Result == a.Result && a.Client == b.Client && a.Op == b.Op &&
		a.Member == b.Member
}

// soFar returns the history, or nil if it has no change.
func (l *requestLog) soFar() *membership.History {
	l.mu.Lock()
	defer l.mu.Unlock()
	isChange := func(r membership.Request) bool { return r.Op.Changes() }
	if l.history == nil || !slices.ContainsFunc(l.history.Requests, isChange) {
		return nil
	}
	h := *l.history
	h.Requests = slices.Clone(h.Requests)
	return &h
}
