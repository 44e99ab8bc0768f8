package history

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"reflect"
	"slices"
	"strings"
	"time"

	"coup/internal/plaintext"
)

// A FormatError reports where and why a history is malformed.
type FormatError struct {
	Path string // empty if the history was not read from a file
	Line int    // from 1; Validate and Ops give the number of the event instead (see LineOf)
	What string
	// Foreign is true if the file is well-formed but is not a history: it contains no operation.
	Foreign bool
}

func (e *FormatError) Error() string {
	if e.Path == "" {
		return fmt.Sprintf("history, line %d: %s", e.Line, e.What)
	}
	return fmt.Sprintf("%s, line %d: %s", e.Path, e.Line, e.What)
}

// These thresholds limit how much of the history is lost if the writing process is killed.
const (
	flushSize     = 32 << 10
	flushInterval = 100 * time.Millisecond
)

// A Writer writes a history as JSON Lines, one event per line. It is not safe for concurrent use.
//
// A Writer has no timer or goroutine. Append flushes when the buffer reaches 32 KiB, or when the event's Time is at
// least 100 ms after the previous automatic flush. Call Flush before going idle.
type Writer struct {
	out     io.Writer
	buffer  bytes.Buffer
	next    int64
	flushed time.Duration
}

// NewWriter returns a Writer that writes a history to w, starting at index 0.
func NewWriter(w io.Writer) *Writer { return &Writer{out: w} }

// Append sets the event's Index and adds it to the history. After an error the output is incomplete, and the Writer
// should not be used again.
func (w *Writer) Append(e *Event) error {
	e.Index = w.next
	w.next++
	w.buffer.Write(append(e.appendJSON(w.buffer.AvailableBuffer()), '\n'))
	if w.buffer.Len() >= flushSize || e.Time-w.flushed >= flushInterval {
		w.flushed = e.Time
		return w.Flush()
	}
	return nil
}

// Flush writes all buffered events to the underlying writer.
func (w *Writer) Flush() error {
	if _, err := w.buffer.WriteTo(w.out); err != nil {
		return fmt.Errorf("writing the history: %w", err)
	}
	return nil
}

// Decode reads a history in JSON Lines format. It checks each line separately; use [Validate] or [Ops] to check that
// the events are consistent. Blank lines and events of the process "nemesis" are skipped.
//
// If the last line is truncated, as when the writer was killed, Decode drops it and sets torn. Any other malformed
// input results in a *FormatError.
func Decode(r io.Reader) (events []Event, torn bool, err error) {
	return decode(r, "", MaxEventsInMemory)
}

func decode(r io.Reader, path string, limit int) (events []Event, torn bool, err error) {
	count := 0
	var batches [][]Event // joined at the end, because append would copy a long history about five times
	torn, err = Scan(r, path, func(more []Event) error {
		if count += len(more); count > limit {
			return readError(path, tooManyEvents(limit))
		}
		batches = append(batches, slices.Clone(more))
		return nil
	})
	if err != nil {
		return nil, false, err
	}
	return slices.Concat(batches...), torn, nil
}

// ReadFile reads the history in a file; see Decode.
func ReadFile(path string) (events []Event, torn bool, err error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, false, err
	}
	defer file.Close()
	return decode(file, path, MaxEventsInMemory)
}

// DecodeLines reads one JSON value per line from r, and rejects unknown fields. path is used only in errors. If the
// last line is truncated, DecodeLines drops it and sets torn. Any other malformed input results in a *FormatError.
func DecodeLines[T any](r io.Reader, path string) (values []T, torn bool, err error) {
	data, err := io.ReadAll(&lineLimiter{r: plaintext.NewReader(plaintext.Limit(r, maxTextInMemory))})
	if err != nil {
		return nil, false, readError(path, err)
	}
	if text := bytes.TrimRight(data, " \t\n"); bytes.IndexByte(data[len(text):], '\n') >= 0 {
		data = append(text, '\n') // ignore trailing blank lines
	}
	for number := 1; len(data) > 0; number++ {
		text, rest, whole := bytes.Cut(data, []byte{'\n'})
		var value T
		if err := decodeStrictly(text, &value); err != nil {
			if !whole && isTruncated(text) {
				return values, true, nil
			}
			return nil, false, &FormatError{Path: path, Line: number, What: err.Error()}
		}
		values = append(values, value)
		data = rest
	}
	return values, false, nil
}

// readError wraps a read error. An invalid encoding becomes a *FormatError, and an I/O error does not.
func readError(path string, err error) error {
	if damage, is := errors.AsType[*FormatError](err); is {
		damage.Path = path
		return damage
	}
	if encoding, is := errors.AsType[*plaintext.Error](err); is {
		return &FormatError{Path: path, Line: encoding.Line, What: errEncoding.Error()}
	}
	return fmt.Errorf("reading %s: %w", cmp.Or(path, "the history"), err)
}

// decodeStrictly decodes one JSON value, and rejects unknown fields and trailing data.
func decodeStrictly(data []byte, value any) error {
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(value); err != nil {
		return rewordTypeError(err)
	}
	if _, err := decoder.Token(); !errors.Is(err, io.EOF) {
		return errors.New("unexpected text after the JSON value")
	}
	return nil
}

// rewordTypeError rewords a JSON type error so that it names the field and not a Go type.
func rewordTypeError(err error) error {
	if wrong, is := errors.AsType[*json.UnmarshalTypeError](err); is && wrong.Field != "" {
		return fmt.Errorf("%q must be %s, not a %s", strings.TrimPrefix(wrong.Field, "fields."), plain(wrong.Type),
			wrong.Value)
	} else if is && wrong.Type.Kind() == reflect.Struct {
		return fmt.Errorf("expected a JSON object, not a JSON %s", wrong.Value)
	}
	return err
}

// plain describes the JSON values that a field of type t accepts.
func plain(t reflect.Type) string {
	switch t.Kind() {
	case reflect.String:
		return "a string"
	case reflect.Bool:
		return "true or false"
	}
	return "a whole number"
}
