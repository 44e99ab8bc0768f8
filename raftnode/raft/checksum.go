package raft

import (
	"encoding/binary"
	"hash/crc32"
	"sync"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// heads pools the buffers for the fixed-size fields of a checksum. Passing a local array to package crc32 would
// allocate on every call.
var heads = sync.Pool{New: func() any { return new([21]byte) }}

// NextChecksum returns the cumulative checksum of e, given the checksum of the previous entry (or of the base, for the
// first entry). It covers the index, term, type and data, and ignores e.Checksum.
func NextChecksum(previous uint32, e Entry) uint32 {
	head := heads.Get().(*[21]byte)
	defer heads.Put(head)
	binary.BigEndian.PutUint32(head[0:], previous)
	binary.BigEndian.PutUint64(head[4:], e.Index)
	binary.BigEndian.PutUint64(head[12:], e.Term)
	head[20] = byte(e.Type)
	return crc32.Update(crc32.Update(0, castagnoli, head[:]), castagnoli, e.Data)
}

// NextContentChecksum returns the cumulative checksum of a snapshot's content after one more chunk.
func NextContentChecksum(previous uint32, data []byte) uint32 {
	return crc32.Update(previous, castagnoli, data)
}
