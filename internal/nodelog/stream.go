package nodelog

import (
	"bufio"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// StreamFile holds all lines of a node in the order in which coup read them. A line has the fields of an [Entry],
// separated by tabs, with the time in Unix microseconds. The number in the name is that of this format.
const StreamFile = "stream.1.tsv"

// MaxLine is the number of bytes of a line that the stream keeps. The plain log has the rest.
const MaxLine = 64 << 10

// An Entry is a line of a stream.
type Entry struct {
	At     time.Time // when it arrived
	Start  int       // which start of the node wrote it, from 1; 0 if that is unknown
	Source string    // the path of its plain log in the node's directory
	Text   string
}

func (e Entry) appendTo(stream []byte) []byte {
	return fmt.Appendf(stream, "%d\t%d\t%s\t%s\n", e.At.UnixMicro(), e.Start, e.Source, e.Text)
}

func parseEntry(line string) (Entry, bool) {
	fields := strings.SplitN(line, "\t", 4)
	if len(fields) < 4 {
		return Entry{}, false
	}
	micros, badTime := strconv.ParseInt(fields[0], 10, 64)
	start, badStart := strconv.Atoi(fields[1])
	return Entry{time.UnixMicro(micros), start, fields[2], fields[3]}, badTime == nil && badStart == nil
}

// ReadStream calls visit for each entry of a stream. It skips malformed lines, which a killed run may leave.
func ReadStream(stream io.Reader, visit func(Entry)) error {
	return ReadLines(stream, 2*MaxLine, func(line string) {
		if e, ok := parseEntry(line); ok {
			visit(e)
		}
	})
}

// ReadLines calls visit with at most the first limit bytes of each line.
func ReadLines(log io.Reader, limit int, visit func(string)) error {
	reader := bufio.NewReaderSize(log, limit)
	for continued := false; ; {
		text, more, err := reader.ReadLine()
		if err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		if !continued {
			visit(string(text))
		}
		continued = more
	}
}

// recentBytes is how much of a stream Recent reads. It is enough for the stack traces of many threads.
const recentBytes = 6 << 20

// Recent returns what the node with the directory dir has last written since a time: the lines of its output, which has
// the given source, and those of each log file, the latest file first. It ignores read errors.
func Recent(dir, source string, since time.Time) (output []string, files [][]string) {
	stream, err := os.Open(filepath.Join(dir, StreamFile))
	if err != nil {
		return nil, nil
	}
	defer stream.Close()
	_, _ = stream.Seek(-recentBytes, io.SeekEnd) // a shorter one is read from its beginning
	since = since.Truncate(time.Microsecond)
	lines := map[string][]string{}
	latest := map[string]time.Time{}
	_ = ReadStream(stream, func(e Entry) {
		switch {
		case e.At.Before(since):
		case e.Source == source:
			output = append(output, e.Text)
		case strings.HasPrefix(e.Source, copyPrefix):
			lines[e.Source] = append(lines[e.Source], e.Text)
			latest[e.Source] = e.At
		}
	})
	names := slices.Sorted(maps.Keys(lines))
	slices.SortStableFunc(names, func(a, b string) int { return latest[b].Compare(latest[a]) })
	for _, name := range names {
		files = append(files, lines[name])
	}
	return strings.Split(strings.TrimSpace(strings.Join(output, "\n")), "\n"), files
}

// copyPrefix begins the source of each copy of a log file.
const copyPrefix = Dir + "/file"

var words = regexp.MustCompile(`[A-Za-z]{2,}[:,]? [A-Za-z]{2,}[:,]? [A-Za-z]{2,}`)

// IsMessage reports whether text seems to be meant for people. Some stores keep their data in a text file that is named
// like a log.
func IsMessage(text string) bool { return words.MatchString(text) }
