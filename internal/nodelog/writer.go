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
)

// shortening keeps writers out while a log is rewritten.
var shortening sync.RWMutex

// A Writer appends one source of a node to its plain log and to the node's stream. It is safe for concurrent use.
type Writer struct {
	mu          sync.Mutex
	log, stream *os.File
	line        Entry // the incomplete last line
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
	var entries []byte
	for line := range bytes.Lines(text) {
		part, complete := bytes.CutSuffix(line, []byte("\n"))
		w.line.At = at
		w.line.Text += string(part[:min(len(part), MaxLine-len(w.line.Text))])
		if complete {
			entries = w.line.appendTo(entries)
			w.line.Text = ""
		}
	}
	return w.write(text, entries)
}

func (w *Writer) write(text, entries []byte) error {
	shortening.RLock()
	_, logError := w.log.Write(text)
	_, streamError := w.stream.Write(entries)
	shortening.RUnlock()
	if logError != nil && !errors.Is(logError, os.ErrClosed) && !w.failed && w.line.Source != LostFile {
		w.failed = true
		Lost(w.dir, "%v", logError)
	}
	return errors.Join(logError, streamError)
}

// EndLine adds an incomplete last line to the stream. Call it when the process has exited.
func (w *Writer) EndLine() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.line.Text != "" {
		_ = w.write(nil, w.line.appendTo(nil)) // the plain log has it
		w.line.Text = ""
	}
}

// SetStart sets the start to which the following lines belong.
func (w *Writer) SetStart(start int) {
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
