package report

import (
	"fmt"
	"strings"

	"coup/checker/record"
	"coup/internal/format"
)

// checkedOf says how much was found linearizable, and through how many changes of the cluster.
func checkedOf(s *record.Scope) []string {
	var parts, changes []string
	if s.Keys > 0 {
		keys := fmt.Sprintf("%s, %s with Porcupine", format.Of(s.Keys, "key"), format.Count(s.PorcupineKeys))
		if s.LinearizableOps > 0 {
			if s.SuspectKeys > 0 {
				keys = format.Count(s.Keys-s.SuspectKeys) + " of " + keys
			}
			keys = format.Of(s.LinearizableOps, "operation") + " linearizable on " + keys
		}
		parts = append(parts, keys)
	}
	if s.Leaders > 0 {
		changes = append(changes, format.Of(s.Leaders, "leader"))
	}
	if s.MembershipChanges > 0 {
		changes = append(changes, format.Of(s.MembershipChanges, "membership change"))
	}
	if len(changes) > 0 {
		parts = append(parts, "through "+strings.Join(changes, " and "))
	}
	return parts
}
