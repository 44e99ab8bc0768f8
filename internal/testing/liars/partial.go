package main

import (
	"regexp"
	"slices"
	"time"

	"coup/checker/record"
	"coup/checker/txn"
	"coup/history"
)

// partial are faulty stores that do most of their work correctly.
var partial = []guarantee{
	{"freezes-old-keys", "refuses to change keys that were written before a restart", record.Unavailable, kills,
		"registers set log append bank queue counter", "they do not return to old keys"},
	{"single-operations", "refuses every transaction of more than one operation", record.Unavailable, none, "append",
		"they have no multi-operation transactions, or only those"},
	{"no-revisions", "is correct, and reports no revisions for writes", record.Pass, kills + "," + cuts, "watch",
		"they have no watchers"},
	{"falls-silent", "reports no revisions for writes, and stops reporting changes to watchers", record.Unavailable, cuts,
		"watch", "they have no watchers"},
	{"lingers", "keeps a session for 20 s after its holder fell silent", record.Unavailable, cuts, "ephemeral",
		"they have no sessions"},
	{"forgets-and-doubts", "loses everything at a restart, and then reports unknown outcomes for a second",
		record.Violation, kills, "bank counter", "unknown outcomes cannot hide a loss there"},
	{"one-byte", "keeps only the lowest 8 bits of a value", record.Violation, cuts, "registers", "their numbers are small"},
	{"one-replica", "loses the first keys on one node once they are no longer written", record.Violation, cuts,
		"registers", "the bug affects no other data"},
}

const (
	lingering   = 20 * time.Second
	doubting    = time.Second
	idleKey     = 2 * time.Second // time without a write after which one-replica loses a key
	silentAfter = 200             // number of changes that falls-silent reports
)

// firstKeys matches the first three keys of a run, or of a window of a soak. The workload may delete one of them.
var firstKeys = regexp.MustCompile(`[k-][123]$`)

// changedKeys returns the keys that a request may change.
func changedKeys(e history.Event) (keys []string) {
	if e.F != history.Txn && e.F.Changes() {
		return []string{e.Key}
	}
	if e.F == history.Txn {
		txn.Keys(e.Value, func(key string, changes bool) {
			if changes {
				keys = append(keys, key)
			}
		})
	}
	return keys
}

// inherit records the keys that were changed before a restart.
func (s *store) inherit(log []entry) {
	s.inherited = map[string]bool{}
	for _, e := range log {
		for _, key := range changedKeys(e.Event) {
			s.inherited[key] = true
		}
	}
}

// declines reports whether the store rejects a request without executing it, and if so returns the response.
func (s *store) declines(e entry) (history.Event, bool) {
	done := e.Event
	done.Type, done.Error = history.Fail, "refused"
	switch s.lie {
	case "freezes-old-keys":
		for _, key := range changedKeys(done) {
			if s.inherited[key] {
				return done, true
			}
		}
	case "single-operations":
		list, _ := done.Value.(history.List)
		return done, len(list.Elements()) > 1
	case "forgets-and-doubts":
		if s.firstAsked == 0 {
			s.firstAsked = e.At
		}
		done.Type, done.Error = history.Info, "unknown"
		return done, len(s.inherited) > 0 && e.At < s.firstAsked+doubting && changes(done)
	}
	return done, false
}

// distort changes the response to a request that the store has executed.
func (s *store) distort(e entry, done *history.Event) {
	switch value, number := done.Value.(history.Int); {
	case (s.lie == "falls-silent" || s.lie == "no-revisions") && done.F != history.Watch:
		done.Revision = 0
	case s.lie == "falls-silent":
		changes, _ := done.Value.(history.List)
		done.Value = history.ListOf(slices.DeleteFunc(changes.Elements(), func(change history.Value) bool {
			return change.(history.List).Elements()[0].(history.Int) > silentAfter
		})...)
	case s.lie == "one-byte" && done.F == history.Read && number:
		done.Value = value % 256
	case s.lie == "one-replica" && done.F == history.Read && number && e.Node == "n3" && firstKeys.MatchString(done.Key):
		if all := s.changes[done.Key]; e.At > all[len(all)-1].at+idleKey {
			done.Value, done.Revision = nil, 0
		}
	}
}
