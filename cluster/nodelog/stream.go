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

// StreamFile holds all text of a node in the order in which coup read it. A record has the fields of an [Entry],
// separated by tabs, with the time in Unix microseconds. A "+" after the start means that the next record of the same
// source continues the line. The number in the name is that of this format.
const StreamFile = "stream.1.tsv"

// MaxLine is the most text in one record, and the number of bytes of a line that are shown.
const MaxLine = 64 << 10

// An Entry is a line of a node.
type Entry struct {
	At         time.Time // when it arrived; zero if it is in no stream
	Start      int       // which start of the node wrote it, from 1; 0 if that is unknown
	Source     string    // the path of its plain log in the node's directory
	Text       string
	Unfinished bool  // its line break has not arrived
	Offset     int64 // where it begins in the file from which it was read
}

// Written reports whether the node has written the line itself.
func (e Entry) Written() bool { return e.Source != Dir+"/"+KernelFile && e.Source != LostFile }

// Further reports whether the line's source is in [Dir].
func (e Entry) Further() bool { return strings.HasPrefix(e.Source, Dir+"/") }

func (e Entry) appendTo(stream []byte) []byte {
	start := strconv.Itoa(e.Start)
	if e.Unfinished {
		start += "+"
	}
	return fmt.Appendf(stream, "%d\t%s\t%s\t%s\n", e.At.UnixMicro(), start, e.Source, e.Text)
}

func parseEntry(record string) (e Entry, ok bool) {
	fields := strings.SplitN(record, "\t", 4)
	if len(fields) < 4 {
		return Entry{}, false
	}
	micros, badTime := strconv.ParseInt(fields[0], 10, 64)
	number, unfinished := strings.CutSuffix(fields[1], "+")
	start, badStart := strconv.Atoi(number)
	e = Entry{At: time.UnixMicro(micros), Start: start, Source: fields[2], Text: fields[3], Unfinished: unfinished}
	return e, badTime == nil && badStart == nil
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
	for e := range NewReader(stream, StreamFile, 0).Lines() {
		switch {
		case e.At.Before(since):
		case e.Source == source:
			output = append(output, e.Text)
		case strings.HasPrefix(e.Source, copyPrefix):
			lines[e.Source] = append(lines[e.Source], e.Text)
			latest[e.Source] = e.At
		}
	}
	names := slices.Sorted(maps.Keys(lines))
	slices.SortStableFunc(names, func(a, b string) int { return latest[b].Compare(latest[a]) })
	for _, name := range names {
		files = append(files, lines[name])
	}
	return strings.Split(strings.TrimSpace(strings.Join(output, "\n")), "\n"), files
}

// copyPrefix begins the source of each copy of a log file.
const copyPrefix = Dir + "/file"

var colors = regexp.MustCompile("\x1b\\[[0-9;:]*m")

// WithoutColors removes the escape sequences that color a line. Some loggers write them to files and pipes too.
func WithoutColors(line string) string {
	if !strings.Contains(line, "\x1b") {
		return line
	}
	return colors.ReplaceAllString(line, "")
}

var words = regexp.MustCompile(`[A-Za-z]{2,}[:,]? [A-Za-z]{2,}[:,]? [A-Za-z]{2,}`)

// IsMessage reports whether text seems to be meant for people. Some stores keep their data in a text file that is named
// like a log.
func IsMessage(text string) bool { return words.MatchString(text) }
