package bus

import (
	"google.golang.org/grpc"

	"coup/raftnode/raft"
	"coup/raftnode/wire"
	"coup/raftnode/wire/record"
)

// exchange is the gRPC stream between two nodes, which carries protobuf frames. A node opens one to each peer that it
// sends requests to. The caller's frames hold requests, and the callee's frames hold replies, in any order and possibly
// with some missing. The caller puts its own ID in the metadata key "coup-from", and the intended callee's in
// "coup-to". Either side sends its cluster ID, if it knows it, in "coup-cluster".
var exchange = grpc.StreamDesc{StreamName: "Exchange", ServerStreams: true, ClientStreams: true}

const service = "coup.raftnode.bus.Bus"

// A frame is the batch of one or more messages in a single write to a stream.
type frame struct {
	messages []raft.Message
	size     int   // estimated encoded size
	damage   error // the decoding error of a received frame
}

var frames = record.Of(func(c *record.Coder, f *frame) { wire.Message.List(c, 1, &f.messages) },
	func(frame) error { return nil })

func (f *frame) Size() int { return f.size }

func (f *frame) Append(b []byte) []byte { return frames.Append(b, f) }

// Read implements record.Frame. It stores a decoding error in f.damage instead of returning it, so that the receiver
// can log the error before closing the stream.
func (f *frame) Read(b []byte) error {
	*f, f.damage = frames.Read(b)
	return nil
}

// sizeOf returns an upper estimate of a message's encoded size.
func sizeOf(m *raft.Message) int {
	const message, entry, member = 160, 40, 8
	size := message + len(m.From) + len(m.To) + len(m.Chunk.Data)
	for i := range m.Entries {
		size += entry + len(m.Entries[i].Data)
	}
	if m.Snapshot != nil {
		for _, id := range m.Snapshot.Configuration.Members() {
			size += member + 3*len(id) + len(m.Snapshot.Configuration.Addresses[id])
		}
	}
	return size
}
