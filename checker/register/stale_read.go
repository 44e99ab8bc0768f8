package register

import (
	"slices"
	"time"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
)

// A StaleRead is a read that returned an old value, with what the history shows about the reason. A replica that lags
// and a write that takes effect twice look the same in that read alone.
type StaleRead struct {
	Read history.Op
	// Write is the only write that can have stored its value. It is zero if there is none, or several.
	Write history.Op
	// Returned is true if the value had been read and then overwritten before.
	Returned bool
	// Overlapped is true if Write was acknowledged, but had not been when its value was last overwritten.
	Overlapped bool
	// Same lists the nodes that returned the same value afterward, before any further change can have taken effect.
	Same []string
	// Newer lists the nodes that returned a value afterward whose write had been acknowledged before Read began.
	Newer []string
}

// Shared reports whether another node returned the old value too, and none a newer one.
func (s StaleRead) Shared() bool {
	return len(s.Newer) == 0 && slices.ContainsFunc(s.Same, func(node string) bool { return node != s.Read.Node })
}

// MayBeRepeated reports whether a second execution of a write with an unknown outcome explains the read.
func (s StaleRead) MayBeRepeated() bool { return s.Write.Outcome == history.Info && len(s.Newer) == 0 }

// Repeated is like MayBeRepeated, but also requires evidence of both executions, and against a single lagging replica.
func (s StaleRead) Repeated() bool { return s.MayBeRepeated() && s.Returned && s.Shared() }

// FindStaleRead examines the read of a key that returned at a time, which the caller knows to violate
// linearizability. found is false if there is no such read.
func FindStaleRead(all []history.Op, key string, at time.Duration) (s StaleRead, found bool) {
	var reads, changes []history.Op
	for i := range all {
		switch op := &all[i]; {
		case op.Key != key || op.Outcome == history.Fail:
		case op.F == history.Read && op.Outcome == history.OK:
			reads = append(reads, *op)
		case op.F.Changes():
			changes = append(changes, *op)
		}
	}
	i := slices.IndexFunc(reads, func(op history.Op) bool { return op.Return == at })
	if i < 0 || !isScalar(reads[i].Out) {
		return s, false
	}
	s.Read = reads[i]
	s.Write = onlyWrite(changes, s.Read.Out)
	s.compareEarlier(reads, changes)
	s.compareLater(reads, changes)
	return s, true
}

// isScalar reports whether a value is one that a register holds. Those of sets and lists cannot be compared.
func isScalar(v history.Value) bool {
	switch v.(type) {
	case nil, history.Int, history.Text:
		return true
	}
	return false
}

// onlyWrite returns the one change that stores a value, or zero.
func onlyWrite(changes []history.Op, value history.Value) (write history.Op) {
	count := 0
	for _, op := range changes {
		if op.F != history.Write && op.F != history.CAS {
			continue
		}
		if _, stored := hist.Arguments(&op); stored == value {
			write, count = op, count+1
		}
	}
	if count != 1 {
		return history.Op{}
	}
	return write
}

// compareEarlier sets Returned and Overlapped.
func (s *StaleRead) compareEarlier(reads, changes []history.Op) {
	firstSeen := record.Never
	for _, op := range reads {
		if op.Out == s.Read.Out {
			firstSeen = min(firstSeen, op.Return)
		}
	}
	overwrittenAfter := func(t time.Duration) bool {
		return slices.ContainsFunc(changes, func(op history.Op) bool { return op.Invoke > t && op.Return < s.Read.Invoke })
	}
	s.Returned = overwrittenAfter(firstSeen)
	s.Overlapped = s.Returned && s.Write.Outcome == history.OK && !overwrittenAfter(s.Write.Return)
}

// compareLater sets Same and Newer.
func (s *StaleRead) compareLater(reads, changes []history.Op) {
	nextChange := record.Never
	for _, op := range changes {
		if op.Outcome == history.OK && op.Return > s.Read.Invoke || op.Invoke > s.Read.Invoke {
			nextChange = min(nextChange, op.Invoke)
		}
	}
	var earlier []history.Op
	for _, op := range changes {
		if op.Outcome == history.OK && op.Return < s.Read.Invoke && op.Return > s.Write.Invoke {
			earlier = append(earlier, op)
		}
	}
	for _, op := range reads {
		if op.Invoke < s.Read.Return || op.Node == "" {
			continue
		}
		unchanged, acknowledged := op.Return < nextChange, onlyWrite(earlier, op.Out).Outcome == history.OK
		switch deleted := op.Out == nil; {
		case op.Out == s.Read.Out && unchanged:
			s.Same = append(s.Same, op.Node)
		case op.Out == s.Read.Out:
		case unchanged && (acknowledged || deleted), acknowledged && onlyWrite(changes, op.Out).Outcome == history.OK:
			s.Newer = append(s.Newer, op.Node)
		}
	}
	slices.Sort(s.Same)
	slices.Sort(s.Newer)
	s.Same, s.Newer = slices.Compact(s.Same), slices.Compact(s.Newer)
}
