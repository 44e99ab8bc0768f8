package diagnosis

import (
	"cmp"
	"fmt"
	"slices"

	"coup/checker/record"
	"coup/checker/register"
	"coup/history"
	"coup/internal/format"
)

// WrongCAS returns a headline if the wrong response of a symptom is that of a cas, and otherwise "". Such a response
// need not come from a stale value: a cas that runs twice also reports a mismatch.
func (r Record) WrongCAS(s Symptom) string {
	i := slices.IndexFunc(r.Ops, func(op history.Op) bool { return op.Key == s.Key && op.Return == s.At })
	if i < 0 || r.Ops[i].F != history.CAS {
		return ""
	}
	node := cmp.Or(r.Ops[i].Node, "A node")
	if r.Ops[i].Outcome == history.OK {
		return node + " wrongly accepted a compare-and-set"
	}
	return node + " wrongly rejected a compare-and-set"
}

// repeatedWrite says that a value came back because its write was applied again.
func repeatedWrite(r Record, s Symptom) string {
	stale, found := register.FindStaleRead(r.Ops, s.Key, s.At)
	if !found || !stale.Repeated() {
		return ""
	}
	return fmt.Sprintf("The write of %v took effect twice: its outcome was unknown, and its value was read, "+
		"overwritten, and then read again.", stale.Read.Out)
}

// laterReads says whether the old value that a read returned was the state of one node or of several, and whether it
// lasted.
func laterReads(r Record, s Symptom) string {
	stale, found := register.FindStaleRead(r.Ops, s.Key, s.At)
	if !found || s.Kind != record.AnomalyMissedWrite && s.Kind != record.AnomalyLostWrite {
		return ""
	}
	node := stale.Read.Node
	switch {
	case slices.Contains(stale.Same, node) && len(stale.Newer) > 0 && !slices.Contains(stale.Newer, node):
		return fmt.Sprintf("Afterward, %s kept returning the old value, and %s returned a newer one.", node,
			format.List(stale.Newer))
	case len(stale.Newer) > 0:
		return fmt.Sprintf("A newer value still existed: %s returned it afterward.", format.List(stale.Newer))
	case stale.Shared():
		return fmt.Sprintf("Afterward, %s returned the old value too, and no node the newer one.", format.List(stale.Same))
	}
	return ""
}
