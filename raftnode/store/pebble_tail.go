package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"io/fs"
	"strconv"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// checkLogs detects corruption that Pebble would mistake for the torn end of a write-ahead log, and silently ignore. It
// relies on Save waiting for its sync. If the starts of two Save batches follow an unreadable region, then the first
// one, and everything before it, was synced before the second was written. Only the last two saves can therefore be
// corrupted undetected.
func (p *pebbleStore) checkLogs() error {
	names, err := p.fs.List(p.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, name := range names {
		number, is := strings.CutSuffix(name, ".log")
		log, err := strconv.ParseUint(number, 10, 64)
		if !is || err != nil {
			continue
		}
		file, err := p.fs.Open(p.fs.PathJoin(p.dir, name), vfs.SequentialReadsOption)
		if err != nil {
			return err
		}
		at, lost, err := unreadable(file, uint32(log))
		if err := errors.Join(err, file.Close()); err != nil {
			return err
		}
		if lost {
			return p.corrupt("the write-ahead log "+name, "the record at byte %d was durable, but cannot be read", at)
		}
	}
	return nil
}

// walBlock is the block size of a write-ahead log. A chunk never spans blocks, and a remainder too small for a header
// is zero-filled.
const walBlock = 32 << 10

// unreadable scans a write-ahead log for an unreadable region that must have been durable, and returns its offset.
func unreadable(file io.Reader, log uint32) (at int64, lost bool, err error) {
	block, saves := make([]byte, walBlock), 0
	at = -1
	for begin := int64(0); ; begin += walBlock {
		n, err := io.ReadFull(file, block)
		if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
			if errors.Is(err, io.EOF) {
				err = nil
			}
			return 0, false, err
		}
		for rest := block[:n]; len(rest) > 0; {
			c, whole := chunkOfLog(rest, log)
			switch {
			case whole:
				if at >= 0 && c.beginsSave() {
					saves++
				}
				if saves == 2 {
					return at, true, nil
				}
				rest = rest[c.size:]
			case at >= 0:
				rest = rest[1:] // resynchronize: a chunk can start at any offset
			case len(rest) < walSyncHeader && len(bytes.Trim(rest, "\x00")) == 0:
				rest = nil
			default:
				at = begin + int64(n-len(rest))
			}
		}
	}
}

// The sizes of chunk headers. A header holds a checksum, length, type and log number; the longer format adds the offset
// up to which the log was synced.
const (
	recyclableHeader = 4 + 2 + 1 + 4
	walSyncHeader    = recyclableHeader + 8
)

// A logChunk is a fragment of a write-ahead log record. Each record is one batch.
type logChunk struct {
	size    int // including the header
	first   bool
	payload []byte
}

// chunkOfLog parses the chunk at the start of b. whole is false if b does not start with a valid chunk of the given
// log.
func chunkOfLog(b []byte, log uint32) (c logChunk, whole bool) {
	if len(b) < recyclableHeader || binary.LittleEndian.Uint32(b[7:]) != log {
		return c, false
	}
	// Each header format has four chunk types: full, first, middle and last.
	kind, header := int(b[6])-5, recyclableHeader
	if kind >= 4 {
		kind, header = kind-4, walSyncHeader
	}
	c.size = header + int(binary.LittleEndian.Uint16(b[4:]))
	if kind < 0 || kind >= 4 || c.size > len(b) || logSum(b[6:c.size]) != binary.LittleEndian.Uint32(b) {
		return c, false
	}
	c.first, c.payload = kind < 2, b[header:c.size]
	return c, true
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// logSum computes the write-ahead log's checksum, which is LevelDB's masked CRC.
func logSum(b []byte) uint32 {
	sum := crc32.Checksum(b, castagnoli)
	return (sum>>15 | sum<<17) + 0xa282ead8
}

// beginsSave reports whether c starts a batch whose writer waited for the sync. Such a batch begins by setting the hard
// state or an entry.
func (c logChunk) beginsSave() bool {
	const head, set = 8 + 4, 1 // size of the batch header (sequence number and count); record type of Set
	if !c.first || len(c.payload) < head+2 || c.payload[head] != set {
		return false
	}
	length, n := binary.Uvarint(c.payload[head+1:])
	key := c.payload[head+1+max(n, 0):]
	if n <= 0 || length > uint64(len(key)) {
		return false
	}
	key = key[:length]
	return string(key) == keyHardState || bytes.HasPrefix(key, []byte(prefixEntry))
}
