package diagnosis

import (
	"fmt"
	"slices"

	"coup/checker/record"
	"coup/checker/register"
	"coup/internal/format"
)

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
