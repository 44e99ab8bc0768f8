package disk

import (
	"bytes"
	"io"
	"os"
	"strings"
)

// mostLog is the maximum number of log bytes in a cluster.Death. It is enough for the stack traces of many threads.
const mostLog = 4 << 20

// A Mark is a position in a log. It includes the preceding bytes, so that the position can be found again after
// Shorten.
type Mark struct {
	offset int64
	before []byte
}

// End returns the current end of a log. The file need not exist.
func End(path string) Mark {
	text, from := tail(path, 256)
	return Mark{from + int64(len(text)), text}
}

// Lines returns the lines that follow a mark, limited to the last mostLog bytes of the log. It ignores read errors.
func Lines(path string, after Mark) []string {
	text, from := tail(path, mostLog)
	if at := int(after.offset - from); at <= len(text) &&
		(at <= 0 || bytes.HasSuffix(text[:at], after.before[max(0, len(after.before)-at):])) {
		text = text[max(0, at):]
	} else if _, rest, found := bytes.Cut(text, after.before); found {
		text = rest
	}
	return strings.Split(strings.TrimSpace(string(text)), "\n")
}

// tail returns up to most bytes from the end of a file, and their offset.
func tail(path string, most int64) (text []byte, from int64) {
	f, err := os.Open(path)
	if err != nil {
		return nil, 0
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil {
		from = max(0, info.Size()-most)
	}
	text, _ = io.ReadAll(io.NewSectionReader(f, from, most))
	return text, from
}

// Shorten trims a log that exceeds most bytes to its last most/2 bytes. A node may keep appending to it meanwhile.
func Shorten(path string, most int64) error {
	file, err := os.OpenFile(path, os.O_RDWR|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil || info.Size() <= most {
		return err
	}
	text, err := io.ReadAll(io.NewSectionReader(file, info.Size()-most/2, most))
	if err != nil {
		return err
	}
	_, text, _ = bytes.Cut(text, []byte("\n")) // drop the partial first line
	if err := file.Truncate(0); err != nil {
		return err
	}
	_, err = file.Write(text)
	return err
}
