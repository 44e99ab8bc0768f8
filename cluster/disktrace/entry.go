// Package disktrace stores the file operations of nodes, so that the state of a disk at any earlier moment can be
// rebuilt. It also has the interfaces between package crashimage, which explores those states, and the environment that
// records them and runs nodes on them.
//
// A trace is a temporary file that only the process that wrote it reads.
package disktrace

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"time"

	"coup/cluster/crashpoint"
)

// A Kind is the type of an Entry.
type Kind uint8

// The kinds of entries, with the fields that they use besides Inode.
const (
	Base   Kind = iota + 1 // the directory now has the content of the directory Name, and all of it is durable
	Mount                  // a process starts; Inode is the root
	Lookup                 // Inode is the file that Dir has under Name

	Create      // Dir, Name, Mode; Offset is a device, Length the owner, and ToName the target of a symbolic link
	Link        // Dir, Name
	Remove      // Dir, Name
	Rename      // Dir, Name, ToDir, ToName; Mode has the flags
	Write       // Offset, and Data or else Length zeros; Mode is 1 for a direct write
	Truncate    // Length
	Allocate    // Offset, Length, Mode
	Touch       // a change of the content has failed
	Attributes  // Data
	SetXattr    // Name, Data; Mode has the flags
	RemoveXattr // Name
	Sync        // of everything if Inode is 0; Mode is 1 for fdatasync, and 2 for force unit access
	FailedSync

	Flush     // a file that was truncated is closed
	WriteBack // the kernel writes old data by itself
	Commit    // the first Length records of the journal become durable
	Drop      // nothing refers to a deleted file anymore
	Restart   // the process has exited without a power loss
	Loss      // a power loss; see package powerfs
	Reset     // everything becomes durable
)

// An Entry is one change of a disk. Files and directories are identified by numbers that are never reused.
type Entry struct {
	Kind Kind
	// At is after the change has taken effect, and before the call has returned.
	At                time.Time
	Inode, Dir, ToDir uint64
	Offset, Length    int64
	Mode              uint32
	Name, ToName      string
	// Call describes the entry as a crash point. Its Op is empty if it is none.
	Call crashpoint.Call
	Data []byte
}

// origin is the zero of stored times. They are read from the monotonic clock, like those of a history.
var origin = time.Now()

// prefixSize is the size of the two lengths that begin an entry: one for its fields, and one for its data.
const prefixSize = 8

func (e *Entry) appendTo(buffer []byte) []byte {
	start, savesNames := len(buffer), uint64(0)
	if e.Call.SavesNames {
		savesNames = 1
	}
	buffer = append(buffer, make([]byte, prefixSize)...)
	for _, number := range [...]uint64{uint64(e.Kind), uint64(e.At.Sub(origin)), e.Inode, e.Dir, e.ToDir,
		uint64(e.Offset), uint64(e.Length), uint64(e.Mode), savesNames} {
		buffer = binary.AppendUvarint(buffer, number)
	}
	for _, text := range [...]string{e.Name, e.ToName, string(e.Call.Op), e.Call.Path, e.Call.To} {
		buffer = append(binary.AppendUvarint(buffer, uint64(len(text))), text...)
	}
	binary.LittleEndian.PutUint32(buffer[start:], uint32(len(buffer)-start-prefixSize))
	binary.LittleEndian.PutUint32(buffer[start+4:], uint32(len(e.Data)))
	return append(buffer, e.Data...)
}

var errDamaged = errors.New("the trace is damaged")

func decode(fields []byte) (e Entry, err error) {
	number := func() uint64 {
		n, size := binary.Uvarint(fields)
		if size <= 0 {
			err = errDamaged
			return 0
		}
		fields = fields[size:]
		return n
	}
	text := func() (s string) {
		if n := number(); n > uint64(len(fields)) {
			err = errDamaged
		} else {
			s, fields = string(fields[:n]), fields[n:]
		}
		return s
	}
	e.Kind, e.At = Kind(number()), origin.Add(time.Duration(number()))
	e.Inode, e.Dir, e.ToDir = number(), number(), number()
	e.Offset, e.Length, e.Mode, e.Call.SavesNames = int64(number()), int64(number()), uint32(number()), number() == 1
	e.Name, e.ToName, e.Call.Op, e.Call.Path, e.Call.To = text(), text(), crashpoint.Op(text()), text(), text()
	return e, err
}

// A Reader reads the entries of a trace in order.
type Reader struct {
	// Position is where the next entry starts.
	Position int64

	in     *bufio.Reader
	buffer []byte
}

// Next returns the next entry, or io.EOF. Its Data is valid until the next call.
func (r *Reader) Next() (Entry, error) {
	var prefix [prefixSize]byte
	if _, err := io.ReadFull(r.in, prefix[:]); err != nil {
		return Entry{}, err
	}
	fields := int(binary.LittleEndian.Uint32(prefix[:]))
	size := fields + int(binary.LittleEndian.Uint32(prefix[4:]))
	if cap(r.buffer) < size {
		r.buffer = make([]byte, size)
	}
	if _, err := io.ReadFull(r.in, r.buffer[:size]); err != nil {
		return Entry{}, errDamaged
	}
	e, err := decode(r.buffer[:fields])
	e.Data = r.buffer[fields:size]
	r.Position += int64(prefixSize + size)
	return e, err
}
