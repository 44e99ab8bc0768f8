package workload

import (
	"slices"
	"time"

	"coup/history"
)

// refusedWatches makes a load return, after the last fault, to the keys whose latest watch was refused, one at a time.
// An idle key may have nothing to report, so the load changes it after each attempt.
type refusedWatches struct {
	keys    []string // oldest first
	changed bool     // the first key has been written since its latest watch
	confirmation
}

// note takes the completion of a watch, which may have neither worked nor been refused.
func (r *refusedWatches) note(e history.Event, worked, refused bool) {
	i := slices.Index(r.keys, e.Key)
	r.now, r.changed = e.Time, r.changed && i != 0
	switch {
	case i >= 0 && worked:
		r.keys = slices.Delete(r.keys, i, i+1)
	case i < 0 && refused && !r.begun:
		r.keys = append(r.keys[max(0, len(r.keys)+1-maxSuspects):], e.Key)
	}
}

// current returns the key to watch now, if there is one.
func (r *refusedWatches) current() (key string, ok bool) {
	if !r.begun || len(r.keys) == 0 || r.now >= r.until {
		return "", false
	}
	return r.keys[0], true
}

// change returns the key that the caller must write next, if that is due.
func (r *refusedWatches) change() (key string, due bool) {
	if key, due = r.current(); !due || r.changed {
		return "", false
	}
	r.changed = true
	return key, true
}

// confirming reports whether keys are left. Its first call begins the attempts.
func (r *refusedWatches) confirming(failover time.Duration) bool {
	return r.hasTime(failover) && len(r.keys) > 0
}
