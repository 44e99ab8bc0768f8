// Package backup reads and writes backup files. A backup holds a node's state at one log index, compressed and with
// checksums. It is written and read as a stream. Truncated and corrupt files are rejected.
package backup

import (
	"bufio"
	"compress/gzip"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"coup/raftnode/raft"
)

// magic starts the uncompressed content, and includes the format version.
const magic = "raftnode backup 1\n"

// maxChunk limits the size of a chunk, in bytes. No writer produces one this large.
const maxChunk = 16 << 20

// errDamaged means that a file is not a complete, valid backup.
var errDamaged = errors.New("backup: damaged or truncated")

// A Header describes a backup.
type Header struct {
	Base raft.Base `json:"base"` // the last entry that it covers, and the configuration at that entry
	Node string    `json:"node"` // the node that made it
}

// A Writer writes a backup: the header, the content in chunks, and a trailer.
type Writer struct {
	out      *gzip.Writer
	chunks   uint64
	checksum uint32
}

// NewWriter begins a backup.
func NewWriter(w io.Writer, h Header) (*Writer, error) {
	out, err := gzip.NewWriterLevel(w, gzip.BestSpeed)
	if err != nil {
		return nil, err
	}
	header, err := json.Marshal(h)
	if err != nil {
		return nil, err
	}
	_, err = fmt.Fprintf(out, "%s%s\n", magic, header)
	return &Writer{out: out}, err
}

// Chunk writes the next piece of the state. data must not be empty.
func (w *Writer) Chunk(data []byte) error {
	w.chunks++
	w.checksum = raft.NextContentChecksum(w.checksum, data)
	if _, err := w.out.Write(binary.AppendUvarint(nil, uint64(len(data)))); err != nil {
		return err
	}
	_, err := w.out.Write(data)
	return err
}

// Close writes the trailer. Without it, Read rejects the backup.
func (w *Writer) Close() error {
	end := binary.AppendUvarint([]byte{0}, w.chunks)
	if _, err := w.out.Write(binary.LittleEndian.AppendUint32(end, w.checksum)); err != nil {
		return err
	}
	return w.out.Close()
}

// Read calls use for each chunk of a backup, and returns the header and the backup's metadata as a snapshot. use must
// not retain the chunk's data. The chunks are not verified until Read returns nil, so read a file once before acting on
// it. Errors wrap errDamaged or come from use.
func Read(r io.Reader, use func(Header, raft.Chunk) error) (h Header, s raft.Snapshot, err error) {
	damaged := func(err error) (Header, raft.Snapshot, error) {
		return Header{}, raft.Snapshot{}, fmt.Errorf("%w: %w", errDamaged, err)
	}
	unpacked, err := gzip.NewReader(r)
	if err != nil {
		return damaged(err)
	}
	in := bufio.NewReaderSize(unpacked, 64<<10)
	start := make([]byte, len(magic))
	if _, err := io.ReadFull(in, start); err != nil || string(start) != magic {
		return damaged(errors.New("the backup header is missing"))
	}
	line, err := in.ReadSlice('\n')
	if err == nil {
		err = json.Unmarshal(line, &h)
	}
	if err != nil {
		return damaged(err)
	}
	s.Base = h.Base
	var data []byte
	for {
		size, err := binary.ReadUvarint(in)
		switch {
		case err != nil:
			return damaged(err)
		case size > maxChunk:
			return damaged(errors.New("a chunk is too large"))
		}
		if size == 0 {
			break
		}
		if uint64(cap(data)) < size {
			data = make([]byte, size)
		}
		data = data[:size]
		if _, err := io.ReadFull(in, data); err != nil {
			return damaged(err)
		}
		s.ContentChecksum = raft.NextContentChecksum(s.ContentChecksum, data)
		if err := use(h, raft.Chunk{Number: s.Chunks, Data: data, Checksum: s.ContentChecksum}); err != nil {
			return h, s, err
		}
		s.Chunks++
	}
	chunks, err := binary.ReadUvarint(in)
	if err != nil {
		return damaged(err)
	}
	var checksum [4]byte
	if _, err := io.ReadFull(in, checksum[:]); err != nil {
		return damaged(err)
	}
	if chunks != s.Chunks || chunks == 0 || binary.LittleEndian.Uint32(checksum[:]) != s.ContentChecksum {
		return damaged(errors.New("its checksum is wrong"))
	}
	if _, err := in.ReadByte(); err != io.EOF { // this also verifies the gzip trailer
		return damaged(errors.New("unexpected data after the end"))
	}
	return h, s, nil
}
