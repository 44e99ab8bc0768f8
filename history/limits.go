package history

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// MaxEventSize is the largest event that the readers in this package accept, in bytes. It applies to a line of a JSON
// history or a Jepsen log, and to one top-level element of an EDN history.
const MaxEventSize = 32 << 20

// MaxEventsInMemory is the largest number of events that are read in order to be held in memory together. That many
// take tens of GiB. It does not apply to [Scan] and [ScanEDN].
const MaxEventsInMemory = 200_000_000

// maxTextInMemory is the size of the largest input that is held in memory as text, in bytes.
const maxTextInMemory = 16 << 30

func tooManyEvents(limit int) error {
	return fmt.Errorf("the history has more than %d events, which is the limit for reading it into memory", limit)
}

var errTooLong = fmt.Errorf("the event is larger than the limit of %d MiB: the file is damaged or is not a history",
	MaxEventSize>>20)

// lineLimiter fails with a *FormatError as soon as a line exceeds MaxEventSize.
type lineLimiter struct {
	r     io.Reader
	lines int // complete lines read so far
	size  int // bytes read of the current line
}

func (l *lineLimiter) Read(p []byte) (int, error) {
	n, err := l.r.Read(p[:min(len(p), MaxEventSize)])
	if end := bytes.LastIndexByte(p[:n], '\n'); end < 0 {
		l.size += n
	} else if l.size += bytes.IndexByte(p[:n], '\n'); l.size <= MaxEventSize {
		l.lines, l.size = l.lines+bytes.Count(p[:n], []byte{'\n'}), n-end-1
	}
	if l.size > MaxEventSize {
		return 0, &FormatError{Line: l.lines + 1, What: errTooLong.Error()}
	}
	return n, err
}

// isTruncated reports whether line is only the beginning of a JSON value, as a killed writer leaves it. After a power
// loss, it may be followed by zeros.
func isTruncated(line []byte) bool {
	err := json.NewDecoder(bytes.NewReader(bytes.TrimRight(line, "\x00"))).Decode(new(json.RawMessage))
	return errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF)
}

// nemesisLine reports whether a JSON line is an event of Jepsen's nemesis, and whether it has an index.
func nemesisLine(line []byte) (nemesis, indexed bool) {
	var e struct {
		Process string
		Index   *int64
	}
	if !bytes.Contains(line, []byte("nemesis")) || json.Unmarshal(line, &e) != nil {
		return false, false
	}
	return e.Process == "nemesis" || e.Process == ":nemesis", e.Index != nil
}

// LineOf returns the line of a JSON history that holds its nth event, counting both from 1. The two differ if the
// history has blank lines or nemesis events, which readers skip. LineOf returns n if there is no such event.
func LineOf(r io.Reader, n int) int {
	lines := bufio.NewScanner(clean(r))
	lines.Buffer(nil, MaxEventSize+1)
	for line, events := 1, 0; lines.Scan(); line++ {
		if nemesis, _ := nemesisLine(lines.Bytes()); nemesis || len(bytes.TrimSpace(lines.Bytes())) == 0 {
			continue
		}
		if events++; events == n {
			return line
		}
	}
	return n
}
