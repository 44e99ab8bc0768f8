package wire

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/raftnode/allocation"
	"coup/raftnode/raft"
	"coup/raftnode/wire/record"
)

// fuzzed returns a variety of bases as fuzz seeds.
func fuzzed() []raft.Base {
	return []raft.Base{
		{},
		{Index: 7, Term: 2, Checksum: 9, Configuration: raft.Configuration{
			Voters: []raft.NodeID{"n1", "n2", "n3"}, Outgoing: []raft.NodeID{"n1", "n4"}, LearnersNext: []raft.NodeID{"n4"},
		}},
		{Index: 300, Term: 70, Configuration: raft.Configuration{
			Voters: []raft.NodeID{"n1"}, Learners: []raft.NodeID{"n2"}, Promote: []raft.NodeID{"n2"},
			ReadOnly:  []raft.NodeID{"r1"},
			Addresses: map[raft.NodeID]string{"n1": "10.0.0.11:4200/4100/4300", "n2": "b"},
		}},
	}
}

// roundTrip checks the guarantees of every decoder. Its memory use is bounded by the size of the input, and it either
// fails with ErrMalformed or returns a value that can be encoded and decodes to the same value again.
func roundTrip[T any](t *testing.T, data []byte, r record.Record[T]) {
	var v T
	var err error
	took := allocation.Of(func() { v, err = r.Read(data) })
	require.LessOrEqual(t, took, uint64(100*len(data)+1<<20))
	if err != nil {
		require.ErrorIs(t, err, ErrMalformed)
		return
	}
	again, err := r.Write(nil, v)
	require.NoError(t, err)
	w, err := r.Read(again)
	require.NoError(t, err)
	require.Equal(t, v, w)
}

// Catches a corrupted store record that crashes the node, or is decoded as a different record.
func FuzzUnmarshalState(f *testing.F) {
	add := func(b []byte, err error) {
		require.NoError(f, err)
		f.Add(b)
	}
	add(HardState.Write(nil, raft.HardState{Term: 4, Vote: "n1", Joined: 9}))
	add(Chunk.Write(nil, raft.Chunk{Number: 3, Data: []byte("data"), Checksum: 8}))
	for _, b := range fuzzed() {
		add(Base.Write(nil, b))
		if b.Index > 0 {
			add(Snapshot.Write(nil, raft.Snapshot{Base: b, Chunks: 3, ContentChecksum: 5}))
		}
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		roundTrip(t, data, HardState)
		roundTrip(t, data, Chunk)
		roundTrip(t, data, Base)
		roundTrip(t, data, Snapshot)
	})
}

// Catches a configuration that an operator or a leader can add to the log but that a snapshot cannot encode. Every node
// would stop at its next snapshot.
func FuzzConfigurationOfAnEntry(f *testing.F) {
	for _, b := range fuzzed() {
		f.Add(raft.EncodeConfiguration(b.Configuration))
	}
	f.Add([]byte(`{"voters":["n1","n1"]}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		// Decode it as the core does.
		var c raft.Configuration
		if json.Unmarshal(data, &c) != nil || c.Validate() != nil {
			return
		}
		b, err := Base.Write(nil, raft.Base{Index: 1, Term: 1, Configuration: c})
		require.NoError(t, err)
		again, err := Base.Read(b)
		require.NoError(t, err)
		require.True(t, c.Equal(again.Configuration))
	})
}
