package membership

import (
	"context"
	"time"

	"coup/raftnode/api"
	"coup/raftnode/fsm"
	"coup/raftnode/raft"
	"coup/raftnode/replica"
)

// mostBetweenRaises is the maximum interval between a leader's checks whether all members support a higher feature
// level.
const mostBetweenRaises = 5 * time.Second

// A Raiser is a replica whose feature level can be raised.
type Raiser interface {
	Status(ctx context.Context) (replica.Status, error)
	Raise(ctx context.Context, level uint64) error
}

// KeepLevel raises the feature level to the highest that all members support, whenever this node is the leader. It
// returns when the state has reached this version's latest level, or when ctx is done.
func (n *Node) KeepLevel(ctx context.Context, r Raiser) {
	for wait := n.o.Every / 5; ; wait = min(2*wait, mostBetweenRaises) {
		st, err := r.Status(ctx)
		if err == nil && st.Level >= fsm.LatestLevel {
			return
		}
		if err == nil && st.Role == raft.Leader {
			if level := n.commonLevel(ctx, st.Configuration); level > st.Level {
				if r.Raise(ctx, level) == nil {
					n.o.Logger.Info("all members support the latest feature level", "level", level)
				}
			}
		}
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return
		}
	}
}

// noteLevel records the highest level that a founder supports. A new cluster can then raise its level even if that
// founder fails immediately, since it has no entries from any other version.
func (n *Node) noteLevel(id raft.NodeID, level uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.levels == nil {
		n.levels = make(map[raft.NodeID]uint64)
	}
	n.levels[id] = level
}

func (n *Node) notedLevel(id raft.NodeID) uint64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.levels[id]
}

// commonLevel returns the highest level that all members support, or 0 if that is unknown for any member.
func (n *Node) commonLevel(ctx context.Context, c raft.Configuration) uint64 {
	common := uint64(fsm.LatestLevel)
	n.queryAll(ctx, c.Members(), func(id raft.NodeID, s api.Status, err error) {
		switch {
		case err != nil:
			s.LatestLevel = n.notedLevel(id)
		case s.ID != id || apart(c.Cluster, s.Cluster):
			s.LatestLevel = 0
		case n.notedLevel(id) != 0:
			n.noteLevel(id, s.LatestLevel) // it may have been restarted with another version
		}
		common = min(common, s.LatestLevel)
	})
	return common
}
