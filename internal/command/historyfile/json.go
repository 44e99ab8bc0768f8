package historyfile

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"

	"coup/history"
)

// eventLines converts a JSON history to one event per line. The input may already have that form, or be an array of
// events, or have pretty-printed events that span several lines.
func eventLines(text io.Reader) io.ReadCloser {
	all := bufio.NewReader(text)
	head, _ := all.Peek(64) // the first read reports any error
	first, _, _ := bytes.Cut(bytes.TrimSpace(head), []byte("\n"))
	first = bytes.TrimSpace(first)
	array := bytes.HasPrefix(first, []byte("["))
	if !array && string(first) != "{" {
		return io.NopCloser(all)
	}
	lines, out := io.Pipe()
	go func() { out.CloseWithError(splitEvents(out, all, array)) }()
	return lines
}

func splitEvents(out io.Writer, text io.Reader, array bool) error {
	limited := &io.LimitedReader{R: text, N: history.MaxEventSize}
	from := json.NewDecoder(limited)
	if array {
		if _, err := from.Token(); err != nil {
			return err
		}
	}
	for events := 0; from.More(); events++ {
		var event json.RawMessage
		if err := from.Decode(&event); err != nil && (limited.N == 0 || array && isDrained(from)) {
			break
		} else if err != nil {
			return fmt.Errorf("event %d: %w", events+1, err)
		}
		limited.N = history.MaxEventSize
		var line bytes.Buffer
		if err := json.Compact(&line, event); err != nil {
			return err
		}
		if _, err := out.Write(append(line.Bytes(), '\n')); err != nil {
			return err
		}
	}
	if limited.N == 0 {
		return fmt.Errorf("an event is larger than the limit of %d MiB", history.MaxEventSize>>20)
	}
	if _, err := from.Token(); array && err != nil {
		return fmt.Errorf("the array is not closed: %w", err)
	} else if err != nil && err != io.EOF {
		return err
	}
	return nil
}

// isDrained reports whether a decoder has consumed all but the white space of what it has read.
func isDrained(d *json.Decoder) bool {
	rest, _ := io.ReadAll(d.Buffered()) // it reads from memory
	return len(bytes.TrimSpace(rest)) == 0
}
