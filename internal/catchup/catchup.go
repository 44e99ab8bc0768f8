// Package catchup has the rule for when a member has caught up: once it has applied an index that the cluster had
// reached earlier. Members need never report the same index at the same time, because a log may grow without clients,
// and a node may refresh the index that it reports only now and then.
package catchup

import "fmt"

// A Target is the highest log index that the cluster was known to have committed at some time. Every member has reached
// the zero value, which is the target in a system that reports no indexes.
type Target uint64

// Raise includes the indexes that a node has reported.
func (t *Target) Raise(commit, applied uint64) { *t = max(*t, Target(commit), Target(applied)) }

// Reached reports whether a member with the given applied index has caught up.
func (t Target) Reached(applied uint64) bool { return Target(applied) >= t }

// Lag describes how far a member is behind, or returns nil if it has caught up.
func (t Target) Lag(node string, applied uint64) error {
	if t.Reached(applied) {
		return nil
	}
	return fmt.Errorf("%s has applied %d of %d entries", node, applied, t)
}
