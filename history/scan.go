package history

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"runtime"
	"slices"
	"sync"

	"coup/internal/plaintext"
)

// chunk is the number of bytes that are read at a time for one decoding goroutine. Its events fit the CPU's cache.
const chunk = 128 << 10

// A part is a chunk of a file that consists of whole lines.
type part struct {
	text   []byte
	last   bool // it is the end of the file
	events []Event
	skips  []skip // the lines that hold no event, in order
	err    error  // error in the line that follows the events and skips
	done   chan struct{}
	parser parser
}

// A skip is a blank line or a nemesis event.
type skip struct {
	before  int  // the position in part.events of the next event
	indexed bool // it takes up an index in the file
}

// Scan is a streaming form of [Decode]. It passes the events to yield in order and in batches. A batch is valid only
// until yield returns, and an error from yield stops the scan. path is used only in errors.
//
// Scan decodes on all CPUs, and uses a few MiB of memory regardless of the length of the history.
func Scan(r io.Reader, path string, yield func([]Event) error) (torn bool, err error) {
	r = &lineLimiter{r: clean(r)}
	order, stop := make(chan *part, runtime.GOMAXPROCS(0)), make(chan struct{}) // the buffer limits read-ahead
	defer close(stop)
	used := sync.Pool{New: func() any { return new(part) }}
	var readErr error // read error; set before order is closed
	go func() {
		defer close(order)
		readErr = cut(r, &used, func(piece *part) bool {
			select {
			case order <- piece:
				go piece.decode()
				return true
			case <-stop:
				return false
			}
		})
	}()
	var numbers numbering
	line := 0 // lines so far
	for piece := range order {
		<-piece.done
		damage := func(err error) error { return &FormatError{Path: path, Line: line, What: err.Error()} }
		for i, skips := 0, piece.skips; i < len(piece.events) || len(skips) > 0; {
			if line++; len(skips) > 0 && skips[0].before == i {
				if skips[0].indexed {
					numbers.skipped++
				}
				skips = skips[1:]
			} else if err := numbers.number(&piece.events[i]); err != nil {
				return false, damage(err)
			} else {
				i++
			}
		}
		if err := yield(piece.events); err != nil {
			return false, err
		}
		if errors.Is(piece.err, errTorn) {
			return true, nil
		}
		if piece.err != nil {
			line++
			return false, damage(piece.err)
		}
		used.Put(piece)
	}
	if readErr != nil {
		return false, readError(path, readErr)
	}
	return false, nil
}

var (
	errTorn = errors.New("cut off")

	errEncoding = errors.New("it has bytes that are not UTF-8: save the file as UTF-8")
)

// clean returns a reader that normalizes the text encoding of r, unless the input starts like Writer's output.
func clean(r io.Reader) io.Reader {
	all := bufio.NewReaderSize(r, 4096)
	head, _ := all.Peek(4096) // any error recurs on the first read
	if bytes.HasPrefix(head, []byte(`{"`)) && !bytes.ContainsRune(head, '\r') {
		return all
	}
	return plaintext.NewReader(all)
}

// cut splits r into parts at line boundaries and passes them to yield, until yield returns false. It reuses parts from
// the pool.
func cut(r io.Reader, used *sync.Pool, yield func(*part) bool) error {
	var rest []byte // incomplete line that continues in the next part
	for {
		piece := used.Get().(*part)
		*piece = part{text: append(piece.text[:0], rest...), events: piece.events[:0], done: make(chan struct{}),
			skips: piece.skips[:0], parser: piece.parser}
		end := -1
		for end < 0 && !piece.last {
			from := len(piece.text)
			piece.text = slices.Grow(piece.text, chunk)[:from+chunk]
			n, err := io.ReadFull(r, piece.text[from:])
			piece.text = piece.text[:from+n]
			if err == io.EOF || err == io.ErrUnexpectedEOF {
				piece.last = true
			} else if err != nil {
				return err
			}
			if end = bytes.LastIndexByte(piece.text[from:], '\n'); end >= 0 {
				end += from + 1
			}
		}
		if !piece.last {
			rest = append(rest[:0], piece.text[end:]...)
			piece.text = piece.text[:end]
		}
		if !yield(piece) || piece.last {
			return nil
		}
	}
}

// shortLine is about the length of the shortest event. It bounds the memory that a run of blank lines can claim.
const shortLine = 50

// decode parses the part's events, and stops at the first invalid line.
func (p *part) decode() {
	defer close(p.done)
	text := p.text
	p.events = slices.Grow(p.events, min(bytes.Count(text, []byte{'\n'}), len(text)/shortLine)+1)
	for len(text) > 0 {
		line, rest, whole := bytes.Cut(text, []byte{'\n'})
		if text = rest; len(bytes.TrimSpace(line)) == 0 {
			p.skips = append(p.skips, skip{before: len(p.events)})
			continue
		}
		p.events = append(p.events, Event{})
		err := p.parser.event(line, &p.events[len(p.events)-1])
		if err == nil {
			continue
		}
		p.events = p.events[:len(p.events)-1]
		if nemesis, indexed := nemesisLine(line); nemesis {
			p.skips = append(p.skips, skip{len(p.events), indexed})
			continue
		}
		if p.err = err; !whole && p.last && isTruncated(line) {
			p.err = errTorn
		}
		return
	}
}
