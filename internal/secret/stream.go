package secret

import (
	"errors"
	"io"
	"os"
	"slices"
	"strings"

	"coup/internal/atomicfile"
)

const (
	// contextBytes is how much of an unfinished line a Stream remembers.
	contextBytes = 512
	// minHeld is the length from which the beginning of a secret is held back. Ordinary text often ends in a shorter one.
	minHeld = 4
)

// A Stream applies [Redact] to text that arrives in pieces, which may split a secret. The zero value is ready to use.
type Stream struct {
	passed string // the end of the unfinished line, as far as it has been returned
	held   string // the text after that, which may be the beginning of a secret
	masked bool   // a secret was found
}

// Next takes a piece, and returns the redacted text that can be written now.
func (s *Stream) Next(piece []byte) []byte {
	known := current()
	text := s.passed + s.held + string(piece)
	from, to := len(s.passed), max(len(s.passed), len(text)-known.unfinished(text))
	var found []span
	for _, at := range known.find(text) {
		if at.to > from {
			found = append(found, span{max(0, at.from-from), at.to - from})
			to = max(to, at.to)
			s.masked = true
		}
	}
	line := max(strings.LastIndexByte(text[:to], '\n')+1, to-contextBytes)
	s.passed, s.held = strings.Clone(text[line:to]), strings.Clone(text[to:])
	return []byte(replace(text[from:to], found, func(string) string { return Mask }))
}

// Flush ends the line, and returns the text that was held back.
func (s *Stream) Flush() []byte {
	held := s.held
	s.passed, s.held = "", ""
	return []byte(held)
}

// unfinished returns the length of the longest end of text with which a secret begins.
func (s *set) unfinished(text string) (longest int) {
	line := text[strings.LastIndexByte(text, '\n')+1:]
	if slices.ContainsFunc(s.kept, func(phrase string) bool { return strings.HasSuffix(line, phrase) }) {
		return 0
	}
	for _, v := range s.values {
		for n := min(len(line), len(v.text)-1); v.distinctive && n >= minHeld && n > longest; n-- {
			if strings.HasSuffix(line, v.text[:n]) {
				longest = n
			}
		}
	}
	return longest
}

// copyRedacted copies text without its secrets, and reports whether it had any.
func copyRedacted(to io.Writer, from io.Reader) (masked bool, err error) {
	var s Stream
	buffer := make([]byte, 64<<10)
	for {
		n, unread := from.Read(buffer)
		text := s.Next(buffer[:n])
		if unread == io.EOF {
			_, err := to.Write(append(text, s.Flush()...))
			return s.masked, err
		}
		if _, err := to.Write(text); err != nil || unread != nil {
			return s.masked, errors.Join(unread, err)
		}
	}
}

// RedactFile replaces a text file that has secrets by a redacted copy, and reports whether it has done so. Nothing may
// be writing to the file.
func RedactFile(path string) (replaced bool, err error) {
	file, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer file.Close()
	if masked, err := copyRedacted(io.Discard, file); !masked || err != nil {
		return false, err
	}
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return false, err
	}
	err = atomicfile.Write(path, 0o644, func(redacted *os.File) error {
		_, err := copyRedacted(redacted, file)
		return err
	})
	return err == nil, err
}
