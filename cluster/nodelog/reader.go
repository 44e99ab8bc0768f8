package nodelog

import (
	"bufio"
	"cmp"
	"io"
	"io/fs"
	"iter"
	"maps"
	"path"
	"slices"
	"strings"
)

// A Reader reads the lines of a stream, or of a plain log that is in none.
type Reader struct {
	Offset int64 // of the first byte that it has not consumed
	Err    error // the read error that has ended it

	records *bufio.Reader
	plain   string               // the source, unless it reads a stream
	open    map[string]*openLine // by source
}

// An openLine is a line of which further parts may follow.
type openLine struct {
	Entry
	text []byte
}

// NewReader returns a Reader for the rest of a log, which is at the given offset. name is its path in a run.
func NewReader(log io.Reader, name string, offset int64) *Reader {
	r := &Reader{Offset: offset, records: bufio.NewReaderSize(log, 2*MaxLine), open: map[string]*openLine{}}
	if !IsStream(name) {
		r.plain = Source(name)
	}
	return r
}

// Continue passes on an unfinished line from an earlier Reader.
func (r *Reader) Continue(e Entry) { r.open[e.Source] = &openLine{e, []byte(e.Text)} }

// Lines yields the first MaxLine bytes of each line, and finally of those that are unfinished.
func (r *Reader) Lines() iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		for e := range r.WholeLines() {
			e.Text = e.Text[:min(len(e.Text), MaxLine)]
			if !yield(e) {
				return
			}
		}
	}
}

// SplitLine is the length in bytes from which a Reader takes the rest of a line for another one.
const SplitLine = 16 << 20

// WholeLines is like Lines, but omits nothing.
func (r *Reader) WholeLines() iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		for part, ok := r.next(); ok; part, ok = r.next() {
			if line, ended := r.join(part); ended && !yield(line) {
				return
			}
		}
		byOffset := func(a, b *openLine) int { return cmp.Compare(a.Offset, b.Offset) }
		for _, line := range slices.SortedFunc(maps.Values(r.open), byOffset) {
			line.Text = string(line.text)
			if !yield(line.Entry) {
				return
			}
		}
	}
}

// join adds a part to the open line of its source, and returns that line if it has ended.
func (r *Reader) join(part Entry) (line Entry, ended bool) {
	if open := r.open[part.Source]; open != nil {
		open.text = append(open.text, part.Text...)
		open.At = part.At
		if part.Unfinished && len(open.text) < SplitLine {
			return Entry{}, false
		}
		delete(r.open, part.Source)
		part = open.Entry
		part.Text = string(open.text)
	} else if part.Unfinished {
		r.Continue(part)
		return Entry{}, false
	}
	part.Text = strings.TrimRight(part.Text, "\r")
	part.Unfinished = false
	return part, true
}

// next returns the next part of a line. It skips malformed records, which a killed run may leave, and stops before one
// that is still being written.
func (r *Reader) next() (part Entry, ok bool) {
	for !ok {
		record, err := r.records.ReadSlice('\n')
		if err != nil && err != io.EOF && err != bufio.ErrBufferFull {
			r.Err = err
		}
		if r.Err != nil || len(record) == 0 || err == io.EOF && r.plain == "" {
			return Entry{}, false
		}
		text, finished := strings.CutSuffix(string(record), "\n")
		part, ok = Entry{Source: r.plain, Text: text, Unfinished: !finished}, true
		if r.plain == "" {
			part, ok = parseEntry(text)
		}
		part.Offset = r.Offset
		r.Offset += int64(len(record))
	}
	return part, true
}

// Read calls visit for the lines of a log in a run's directory from an offset on, until it returns false. A negative
// offset counts from the end. It ignores a file of a type that may block.
func Read(run fs.FS, name string, offset int64, visit func(Entry) bool) error {
	info, err := fs.Stat(run, name)
	if err != nil || !info.Mode().IsRegular() {
		return err
	}
	file, err := run.Open(name)
	if err != nil {
		return err
	}
	defer file.Close()
	if offset < 0 {
		offset = max(0, info.Size()+offset)
	}
	if seeker, ok := file.(io.Seeker); !ok {
		offset = 0
	} else if _, err := seeker.Seek(offset, io.SeekStart); err != nil {
		return err
	}
	r := NewReader(file, name, offset)
	r.Lines()(visit)
	return r.Err
}

// Logs returns the paths from which to read each line of a run once: the streams, and the plain logs that are in none.
// Those come from a service that coup did not start, or from a user's own environment.
func Logs(run fs.FS) []string {
	plain := NotEmpty(run, Written(run))
	streams := Streams(run)
	for _, stream := range streams {
		dir := path.Dir(stream) + "/"
		seen := map[string]bool{}
		_ = Read(run, stream, 0, func(e Entry) bool { // the plain logs then remain
			if seen[e.Source] {
				return true
			}
			seen[e.Source] = true
			plain = slices.DeleteFunc(plain, func(name string) bool { return name == dir+e.Source })
			return slices.ContainsFunc(plain, func(name string) bool { return strings.HasPrefix(name, dir) })
		})
	}
	return slices.Concat(streams, plain)
}

// NotEmpty returns the logs that have text. If a [Writer] has written it, it is in the stream by then.
func NotEmpty(run fs.FS, names []string) []string {
	return slices.DeleteFunc(names, func(name string) bool {
		info, err := fs.Stat(run, name)
		return err != nil || info.Size() == 0
	})
}

// IsStream reports whether a path is that of a stream.
func IsStream(name string) bool { return path.Base(name) == StreamFile }

// Source returns the [Entry.Source] for the path of a plain log in a run.
func Source(name string) string { return strings.SplitN(name, "/", 3)[2] }
