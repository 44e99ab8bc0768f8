package wire

import (
	"coup/raftnode/raft"
	"coup/raftnode/wire/record"
)

// Snapshot is the encoding of a snapshot's metadata, without its content.
var Snapshot = record.Of(func(c *record.Coder, s *raft.Snapshot) {
	Base.In(c, 1, &s.Base, true)
	record.Int(c, 2, &s.Chunks)
	record.Fixed(c, 3, &s.ContentChecksum)
}, func(s raft.Snapshot) error {
	if err := positive("snapshot index", s.Index); err != nil {
		return err
	}
	if err := positive("snapshot's number of chunks", s.Chunks); err != nil {
		return err
	}
	return Base.Check(s.Base)
})

// Chunk is the encoding of a snapshot chunk. Decoding does not verify the checksum, which requires the previous chunk.
var Chunk = record.Of(func(c *record.Coder, k *raft.Chunk) {
	record.Int(c, 1, &k.Number)
	record.Bytes(c, 2, &k.Data)
	record.Fixed(c, 3, &k.Checksum)
}, func(k raft.Chunk) error { return believable("chunk number", k.Number) })
