package main

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// TestLaggingVoter shows why the example needs anonymousVotes. The cluster {a, b, c} added d, and removed c, while b
// was partitioned. Then a failed. b and d are a majority of {a, b, d}, but b has never heard of d.
func TestLaggingVoter(t *testing.T) {
	for _, workaround := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			_, b := raft.NewInmemTransport("b")
			_, d := raft.NewInmemTransport("d")
			b.Connect("d", d)
			d.Connect("b", b)
			startVoter(t, b, workaround, "abc")
			candidate := startVoter(t, d, workaround, "abc", "abcd", "abd")
			time.Sleep(5 * time.Minute)
			if leader, _ := candidate.LeaderWithID(); (leader != "") != workaround {
				t.Errorf("workaround: %v, leader: %q", workaround, leader)
			}
		})
	}
}

// startVoter starts a node whose log holds the given configurations, each with one letter per voter.
func startVoter(t *testing.T, transport raft.Transport, workaround bool, configurations ...string) *raft.Raft {
	store := raft.NewInmemStore()
	for i, voters := range configurations {
		var c raft.Configuration
		for _, id := range voters {
			c.Servers = append(c.Servers, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(id)})
		}
		entry := &raft.Log{Index: uint64(i + 1), Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(c)}
		if err := store.StoreLog(entry); err != nil {
			t.Fatal(err)
		}
	}
	config := raft.DefaultConfig()
	config.LocalID, config.LogOutput = raft.ServerID(transport.LocalAddr()), io.Discard
	if workaround {
		config.PreVoteDisabled, transport = true, anonymousVotes{transport}
	}
	r, err := raft.NewRaft(config, new(node), store, store, raft.NewInmemSnapshotStore(), transport)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = r.Shutdown().Error()
		time.Sleep(time.Minute) // lets requests in flight time out
	})
	return r
}
