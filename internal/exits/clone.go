package exits

import (
	"maps"
	"slices"
)

// Clone returns a copy that another goroutine may read while the run goes on.
func (l Lives) Clone() Lives {
	l.answered, l.skews = cloneLists(l.answered), cloneLists(l.skews)
	l.hit, l.damaged, l.refused = maps.Clone(l.hit), maps.Clone(l.damaged), maps.Clone(l.refused)
	l.recovery = maps.Clone(l.recovery)
	l.faultlessLog, l.reportedLog = cloneLists(l.faultlessLog), maps.Clone(l.reportedLog)
	return l
}

func cloneLists[T any](lists map[string][]T) map[string][]T {
	clone := maps.Clone(lists)
	for key, list := range clone {
		clone[key] = slices.Clone(list)
	}
	return clone
}
