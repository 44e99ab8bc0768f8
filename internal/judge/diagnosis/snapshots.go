package diagnosis

import "coup/checker/record"

// A SnapshotWatch recognizes the installation of a snapshot by its effect: a node gets past entries that it lacked and
// that the leader had discarded, and its own log begins after them. It needs every round of status requests, because
// those that differ only in their indexes are not recorded. The zero value is ready to use.
type SnapshotWatch struct {
	// Installed is true once a node has caught up from a snapshot.
	Installed bool

	last        map[string]record.Observation // the latest status of each node
	leaderFirst uint64                        // the first index of the leader's log in an earlier round
}

// Observe processes one round of status responses.
func (w *SnapshotWatch) Observe(round []record.Observation) {
	if w.last == nil {
		w.last = map[string]record.Observation{}
	}
	var leader record.Observation
	for _, o := range round {
		if o.Error != "" || o.FirstIndex == 0 {
			continue
		}
		before, known := w.last[o.Node]
		needed := before.LastIndex + 1
		if before.Wiped != o.Wiped {
			needed = 1
		}
		if known && w.leaderFirst > needed && o.FirstIndex > needed && o.LastIndex >= needed {
			w.Installed = true
		}
		w.last[o.Node] = o
		if o.Role == roleLeader && o.Term >= leader.Term {
			leader = o
		}
	}
	if leader.FirstIndex > 0 {
		w.leaderFirst = leader.FirstIndex
	}
}
