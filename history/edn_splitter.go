package history

import (
	"bufio"
	"errors"
	"io"
	"strings"
)

// A splitter splits an EDN stream into pieces that can be parsed independently. Each piece ends after a top-level
// collection or, if the whole history is one vector or list, after a collection directly inside it.
type splitter struct {
	in    *bufio.Reader
	line  int  // line number of the next byte, from 1
	end   byte // closing bracket of the enclosing vector; 0 if not inside one
	begun int  // line on which that vector begins
	piece []byte
}

// first skips white space and comments and returns the first character, or 0 at the end of the input. If that character
// opens a vector or list, first consumes it.
func (c *splitter) first() (byte, error) {
	for {
		at, err := c.in.ReadByte()
		switch {
		case errors.Is(err, io.EOF):
			return 0, nil
		case err != nil:
			return 0, err
		case at == '\n':
			c.line++
		case at == ';':
			for err = bufio.ErrBufferFull; err == bufio.ErrBufferFull; {
				_, err = c.in.ReadSlice('\n')
			}
			if errors.Is(err, io.EOF) {
				return 0, nil
			} else if err != nil {
				return 0, err
			}
			c.line++
		case at == '[' || at == '(':
			c.end, c.begun = closing[at], c.line
			return at, nil
		case at > ' ' && at != ',':
			return at, c.in.UnreadByte()
		}
	}
}

// next returns the next piece and the line on which it begins. The text is empty at the end of the input.
func (c *splitter) next() (text string, line int, err error) {
	c.piece, line = c.piece[:0], c.line
	depth, within := 0, byte(0) // within is the opening character of the current string or comment, if any
	escaped := false            // the previous character was a backslash
	for {
		_, err := c.in.Peek(1)
		if errors.Is(err, io.EOF) {
			if c.end != 0 && len(strings.TrimSpace(string(c.piece))) == 0 {
				return "", 0, &FormatError{Line: c.begun, What: "the collection that begins here has no closing " + string(c.end)}
			}
			return string(c.piece), line, nil
		}
		if err != nil {
			return "", 0, readError("", err)
		}
		ahead, _ := c.in.Peek(c.in.Buffered())
		whole := false
		for i, at := range ahead {
			if !marks[at] && !escaped {
				continue
			}
			if at == '\n' {
				c.line++
			}
			switch {
			case escaped:
				escaped = false
			case at == '\\' && within != ';':
				escaped = true
			case within != 0:
				if at == '"' && within == '"' || at == '\n' && within == ';' {
					within = 0
				}
			case at == '"' || at == ';':
				within = at
			case at == '(' || at == '[' || at == '{':
				depth++
			case at == ')' || at == ']' || at == '}':
				if depth == 0 && at == c.end {
					c.end = 0
					ahead[i] = ' '
					continue
				}
				depth--
				whole = depth <= 0
			}
			if whole {
				ahead = ahead[:i+1]
				break
			}
		}
		if c.piece = append(c.piece, ahead...); len(c.piece) > MaxEventSize {
			return "", 0, &FormatError{Line: line, What: errTooLong.Error()}
		}
		_, _ = c.in.Discard(len(ahead))
		if whole {
			return string(c.piece), line, nil
		}
	}
}
