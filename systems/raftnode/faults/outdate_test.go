package faults

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"coup/nemesis"
	"coup/raftnode/api"
	"coup/raftnode/raft"
)

// sender fakes the statuses of a leader n1 and of n2, to which it sends a snapshot.
type sender struct {
	operator
	covers    uint64 // the index of the leader's snapshot
	sends     bool
	ends      bool // sending stops with the next snapshot
	delivered uint64
}

func (s *sender) Status(_ context.Context, node string) (api.Status, error) {
	if node == "n2" {
		return api.Status{Snapshot: s.delivered}, nil
	}
	p := raft.PeerProgress{State: "replicate"}
	if s.sends {
		p.State = sent
	}
	return api.Status{Snapshot: s.covers, Progress: map[raft.NodeID]raft.PeerProgress{"n2": p}}, nil
}

func (s *sender) TakeSnapshot(context.Context, string) (api.SnapshotAnswer, error) {
	s.covers, s.sends = s.covers+10, s.sends && !s.ends
	return api.SnapshotAnswer{}, nil
}

// Catches a snapshot that counts as replaced although it was not being sent, or was already
// received.
func TestSnapshotsThatAreNotOutdated(t *testing.T) {
	for _, c := range []struct {
		name   string
		sender sender
		why    string
	}{
		{"replaced", sender{covers: 20, sends: true, delivered: 5}, ""},
		{"never sent", sender{covers: 20}, "is not sending"},
		{"sent before there is a newer one", sender{covers: 20, sends: true, ends: true}, "is not sending"},
		{"received, and the newer one is sent", sender{covers: 20, sends: true, delivered: 20}, "received the whole"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := &outdatedSnapshot{away: "n2"}
				err := o.overtake(t.Context(), &c.sender, "n1")
				if c.why != "" {
					require.ErrorContains(t, err, c.why)
					require.Empty(t, o.done)
					return
				}
				require.NoError(t, err)
				require.Equal(t, []nemesis.Order{{Node: "n1", What: "snapshot", Before: 20, After: 30}}, o.done)
			})
		})
	}
}
