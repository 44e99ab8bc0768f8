package nodelog

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"coup/cluster"
	"coup/cluster/disk"
	"coup/internal/secret"
)

// shortening keeps writers out while a log is rewritten.
var shortening sync.RWMutex

// A Writer appends one source of a node to its plain log and to the node's stream, without secrets. It is safe for
// concurrent use.
type Writer struct {
	mu          sync.Mutex
	log, stream *os.File
	line        Entry // the latest record
	secrets     secret.Stream
	dir         string
	failed      bool
}

// Open returns a Writer for a source in dir, the directory of a node. start is as in [Entry].
func Open(dir, source string, start int) (*Writer, error) {
	const flags = os.O_CREATE | os.O_APPEND | os.O_WRONLY
	name := filepath.Join(dir, source)
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return nil, err
	}
	log, err := os.OpenFile(name, flags, 0o644)
	if err != nil {
		return nil, err
	}
	stream, err := os.OpenFile(filepath.Join(dir, StreamFile), flags, 0o644)
	if err != nil {
		return nil, errors.Join(err, log.Close())
	}
	return &Writer{log: log, stream: stream, dir: dir, line: Entry{Start: start, Source: source}}, nil
}

// Name returns the path of the plain log.
func (w *Writer) Name() string { return w.log.Name() }

// Write appends text that has just arrived.
func (w *Writer) Write(text []byte) (int, error) { return len(text), w.Add(time.Now(), text) }

// Add appends text that arrived at the given time. The first failure is also recorded as a loss.
func (w *Writer) Add(at time.Time, text []byte) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.add(at, w.secrets.Next(text))
}

func (w *Writer) add(at time.Time, text []byte) error {
	var entries []byte
	for line := range bytes.Lines(text) {
		rest, complete := bytes.CutSuffix(line, []byte("\n"))
		for more := true; more; {
			n := min(len(rest), MaxLine)
			more = n < len(rest)
			w.line.At = at
			w.line.Text = string(rest[:n])
			w.line.Unfinished = more || !complete
			entries = w.line.appendTo(entries)
			rest = rest[n:]
		}
	}
	return w.write(text, entries)
}

// write writes the stream first; see [NotEmpty].
func (w *Writer) write(text, entries []byte) error {
	shortening.RLock()
	_, streamError := w.stream.Write(entries)
	_, logError := w.log.Write(text)
	shortening.RUnlock()
	err := errors.Join(streamError, logError)
	if err != nil && !errors.Is(err, os.ErrClosed) && !w.failed && w.line.Source != LostFile {
		w.failed = true
		Lost(w.dir, "%v", err)
	}
	return err
}

// EndLine ends an unfinished line in the stream, so that the next process does not continue it.
func (w *Writer) EndLine() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if held := w.secrets.Flush(); len(held) > 0 {
		_ = w.add(time.Now(), held) // it records a failure
	}
	if w.line.Unfinished {
		w.line.Text = ""
		w.line.Unfinished = false
		_ = w.write(nil, w.line.appendTo(nil)) // it records a failure
	}
}

// SetStart sets the start to which the following lines belong.
func (w *Writer) SetStart(start int) {
	w.EndLine()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.line.Start = start
}

// Close ends the last line, and closes the files.
func (w *Writer) Close() error {
	w.EndLine()
	return errors.Join(w.log.Close(), w.stream.Close())
}

// Append appends whole lines to a source; see [Open].
func Append(dir, source string, start int, text string) error {
	w, err := Open(dir, source, start)
	if err != nil {
		return err
	}
	return errors.Join(w.Add(time.Now(), []byte(text)), w.Close())
}

// LostFile is the source that has a line for each part of a node's logs that coup could not read.
const LostFile = "coup-lost.log"

// Lost records that a part of the logs of the node in dir is or may be missing. The text is a clause that says why.
func Lost(dir, format string, arguments ...any) {
	why := strings.Join(strings.Fields(fmt.Sprintf(format, arguments...)), " ")
	_ = Append(dir, LostFile, 0, cluster.UnreadableLog+why+"\n") // on a full disk, the run's own records fail too
}

// Shorten drops the older half of a log or a stream that exceeds most bytes. Writers wait meanwhile.
func Shorten(name string, most int64) error {
	shortening.Lock()
	defer shortening.Unlock()
	return disk.Shorten(name, most)
}

// Streams returns the paths of the streams in a run's directory.
func Streams(run fs.FS) []string {
	names, _ := fs.Glob(run, "nodes/*/"+StreamFile) // the pattern is well formed
	return names
}
