package history

import (
	"bytes"
	"io"
	"math"
	"os"
	"time"
)

// An OpsFile is a history file that has been read as operations.
type OpsFile struct {
	Ops     []Op
	Events  int  // how many the file has
	Untimed bool // they have no timestamps
	Torn    bool // the last line was truncated, and has been dropped
}

// ReadOps is like [ReadFile] followed by [Ops], but needs memory only for the operations. If the events can be decoded
// and are inconsistent, the result lacks only the operations.
func ReadOps(path string) (OpsFile, error) { return ReadOpsBetween(path, math.MinInt64, Never) }

// ReadOpsBetween is like [ReadOps], but keeps only the operations that were invoked between two times.
func ReadOpsBetween(path string, from, to time.Duration) (OpsFile, error) {
	file, err := os.Open(path)
	if err != nil {
		return OpsFile{}, err
	}
	defer file.Close()
	var f OpsFile
	var inconsistent error
	all := newPairing(0)
	if to == Never {
		all = newPairing(countInvocations(file))
	}
	all.from, all.to = from, to
	f.Torn, err = Scan(file, path, func(events []Event) error {
		if f.Events+len(events) > MaxEventsInMemory {
			return readError(path, tooManyEvents(MaxEventsInMemory))
		}
		for i := range events {
			f.Events++
			f.Untimed = events[i].Untimed
			if inconsistent != nil {
				continue
			}
			if err := all.add(&events[i]); err != nil {
				inconsistent = &FormatError{Path: path, Line: f.Events, What: err.Error()}
			}
		}
		return nil
	})
	if err != nil {
		return OpsFile{}, err
	}
	if inconsistent == nil {
		f.Ops = all.ops
	}
	return f, inconsistent
}

// countInvocations estimates the number of operations in a file, without moving its offset. Growing their list instead
// would more than double the memory that it needs.
func countInvocations(file *os.File) (count int) {
	info, err := file.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return 0
	}
	const field = `"type":"invoke"`
	buffer := make([]byte, chunk+len(field)-1) // the chunks overlap, so that each field is whole in one
	for offset := int64(0); offset < info.Size() && err != io.EOF; offset += chunk {
		var n int
		n, err = file.ReadAt(buffer, offset)
		count += bytes.Count(buffer[:n], []byte(field))
	}
	const slack = 100 // a run in progress appends meanwhile
	return min(count, int(info.Size()/shortLine), MaxEventsInMemory/2) + slack
}
