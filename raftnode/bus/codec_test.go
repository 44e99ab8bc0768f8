package bus

import (
	"bytes"
	"cmp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"

	"coup/raftnode/allocation"
	"coup/raftnode/raft"
	"coup/raftnode/wire"
	"coup/raftnode/wire/record"
)

// frameOf returns the encoded frame for messages.
func frameOf(t testing.TB, messages ...raft.Message) []byte {
	data, err := record.Codec{}.Marshal(&frame{messages: messages})
	require.NoError(t, err)
	return data.Materialize()
}

// messagesOf decodes a frame as a receiving node does.
func messagesOf(data []byte) ([]raft.Message, error) {
	var f frame
	err := record.Codec{}.Unmarshal(mem.BufferSlice{mem.SliceBuffer(data)}, &f)
	return f.messages, cmp.Or(err, f.damage)
}

// Catches a hostile frame that spends two bytes per message or entry and decodes to hundreds of times its size. The
// smallest messages and entries that a node sends must still be accepted.
func TestFrameTakesMemoryByItsSize(t *testing.T) {
	smallest := raft.Message{Type: raft.MsgFetch, From: "a", To: "b", ID: 1}
	many := make([]raft.Message, 1000)
	for i := range many {
		many[i] = smallest
	}
	messages, err := messagesOf(frameOf(t, many...))
	require.NoError(t, err)
	require.Equal(t, many, messages)
	append1 := raft.Message{
		Type: raft.MsgAppend, From: "a", To: "b", ID: 1, Term: 1,
		Entries: []raft.Entry{{Index: 1, Term: 1}, {Index: 2, Term: 1, Type: raft.EntryNoOp, Checksum: 1}},
	}
	messages, err = messagesOf(frameOf(t, append1))
	require.NoError(t, err)
	require.Equal(t, []raft.Message{append1}, messages)

	const size = 1 << 20
	entries := wire.Message.Append(nil, &raft.Message{Type: raft.MsgAppend, From: "a", To: "b", Term: 1, ID: 1})
	entries = append(entries, strings.Repeat("\x4a\x00", size/2)...)
	for name, data := range map[string][]byte{
		"empty messages": bytes.Repeat([]byte{0x0a, 0}, size/2),
		"empty entries":  protowire.AppendBytes([]byte{0x0a}, entries),
	} {
		t.Run(name, func(t *testing.T) {
			took := allocation.Of(func() { _, err = messagesOf(data) })
			require.ErrorIs(t, err, wire.ErrMalformed)
			require.Less(t, took, uint64(4*size))
		})
	}
}

// Catches untrusted bytes that crash a node, use memory out of proportion to their size, or change meaning when they
// are encoded again.
func FuzzFrame(f *testing.F) {
	f.Add([]byte{})
	f.Add(bytes.Repeat([]byte{0x0a, 0}, 100))
	f.Add(frameOf(f, raft.Message{Type: raft.MsgVote, From: "n1", To: "n2", Term: 3, ID: 1, Index: 2, LogTerm: 1}))
	f.Add(frameOf(f,
		raft.Message{Type: raft.MsgAppend, From: "n1", To: "n2", Term: 3, ID: 4, Entries: []raft.Entry{
			{Index: 1, Term: 3, Type: raft.EntryNoOp}, {Index: 2, Term: 3, Data: []byte("data"), Checksum: 9},
		}},
		raft.Message{Type: raft.MsgHeartbeatReply, From: "n2", To: "n1", Term: 3, ID: 4, ReadRound: 1, Epoch: 1},
	))
	f.Add(frameOf(f, raft.Message{
		Type: raft.MsgSnapshot, From: "n1", To: "n2", Term: 3, ID: 9, Epoch: 2,
		Chunk: raft.Chunk{Data: []byte("x"), Checksum: 5},
		Snapshot: &raft.Snapshot{
			Index: 4, Term: 2, Configuration: raft.Configuration{
				Voters: []raft.NodeID{"n1", "n2"}, Addresses: map[raft.NodeID]string{"n1": "10.0.0.1"},
			},
			Chunks: 1, ContentChecksum: 5,
		},
	}))
	f.Fuzz(func(t *testing.T, data []byte) {
		var messages []raft.Message
		var err error
		took := allocation.Of(func() { messages, err = messagesOf(data) })
		require.LessOrEqual(t, took, uint64(100*len(data)+1<<20))
		if err != nil {
			return
		}
		again, err := messagesOf(frameOf(t, messages...))
		require.NoError(t, err)
		require.Equal(t, messages, again)
	})
}
