package runlog

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/segmentio/encoding/json"

	"coup/history"
	"coup/raftnode/actionlog"
)

// A cursor reads the action log of one node, which may still be growing.
type cursor struct {
	path  string
	clock time.Time // the zero of the run's clock; if it is the zero time, the times of actions stay unchanged

	offset int64
	lines  int
	ahead  time.Duration // converts the times of the latest process to the run's clock
}

// advance passes each new action to take, with its time on the run's clock. It leaves an incomplete last line for the
// next call.
func (c *cursor) advance(take func(actionlog.Action)) error {
	file, err := os.Open(c.path)
	if err != nil {
		return err
	}
	defer file.Close()
	if _, err := file.Seek(c.offset, io.SeekStart); err != nil {
		return err
	}
	lines := bufio.NewScanner(file)
	lines.Buffer(make([]byte, 1<<16), history.MaxEventSize)
	var length int // of the latest line, with its end
	lines.Split(func(data []byte, _ bool) (advance int, line []byte, err error) {
		length, line, err = bufio.ScanLines(data, false)
		return length, line, err
	})
	for lines.Scan() {
		a, err := parse(lines.Bytes())
		if err != nil {
			return fmt.Errorf("%s, line %d: %w", c.path, c.lines+1, err)
		}
		c.offset += int64(length)
		c.lines++
		if a.Began != 0 && !c.clock.IsZero() {
			c.ahead = time.Unix(0, a.Began).Sub(c.clock)
		}
		a.Time += c.ahead
		take(a)
	}
	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		return fmt.Errorf("%s, line %d: it is longer than the limit of %d MiB", c.path, c.lines+1,
			history.MaxEventSize>>20)
	}
	return lines.Err()
}

// parse is like Action.UnmarshalJSON with a faster decoder, since a cluster logs thousands of actions per second.
func parse(line []byte) (a actionlog.Action, err error) {
	type fields actionlog.Action // without that method
	rest, err := json.Parse(line, (*fields)(&a), json.DisallowUnknownFields)
	if err != nil {
		return a, err
	}
	if len(rest) > 0 {
		return a, errors.New("text follows the action")
	}
	return a, a.Validate()
}
