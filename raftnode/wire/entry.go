package wire

import (
	"coup/raftnode/raft"
	"coup/raftnode/wire/record"
)

// Entry is the encoding of a log entry. Decoding does not verify the checksum, which requires the previous entry.
var Entry = record.Of(func(c *record.Coder, e *raft.Entry) {
	record.Int(c, 1, &e.Index)
	record.Int(c, 2, &e.Term)
	record.Int(c, 3, &e.Type)
	record.Bytes(c, 4, &e.Data)
	record.Fixed(c, 5, &e.Checksum)
}, checkEntry)

func checkEntry(e raft.Entry) error {
	if err := positive("entry index", e.Index); err != nil {
		return err
	}
	if err := positive("entry term", e.Term); err != nil {
		return err
	}
	switch e.Type {
	case raft.EntryCommand, raft.EntryConfiguration:
	case raft.EntryNoOp:
		if len(e.Data) > 0 {
			return malformed("no-op entry %d carries %d bytes", e.Index, len(e.Data))
		}
	default:
		return malformed("unknown entry type %d", e.Type)
	}
	return nil
}

func positive(what string, v uint64) error {
	if v == 0 {
		return malformed("%s is missing", what)
	}
	return believable(what, v)
}

func believable(what string, v uint64) error {
	if v > maxOrdinal {
		return malformed("%s %d is out of range", what, v)
	}
	return nil
}
