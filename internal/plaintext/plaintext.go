// Package plaintext reads text files as editors and spreadsheets save them. It converts UTF-8 and UTF-16 with any line
// endings to clean UTF-8. It also provides helpful errors for TOML files and misspelled words.
package plaintext

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"unicode"
	"unicode/utf8"

	utf "golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// An Error reports a line that cannot be decoded.
type Error struct {
	Line int // from 1
}

func (e *Error) Error() string {
	return fmt.Sprintf("line %d has bytes that are not UTF-8: save the file as UTF-8", e.Line)
}

// Limits on the size of files that are read whole, in bytes.
const (
	maxFileSize   = 256 << 20
	maxConfigSize = 16 << 20
)

// ReadFile reads and decodes a text file of up to 256 MiB; see NewReader.
func ReadFile(path string) ([]byte, error) { return readFile(path, maxFileSize) }

// ReadConfig is like ReadFile, but for handwritten files of up to 16 MiB.
func ReadConfig(path string) ([]byte, error) { return readFile(path, maxConfigSize) }

func readFile(path string, limit int64) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return read(file, path, limit)
}

// ReadOpen is like ReadFile for a file that is already open. name is used in errors.
func ReadOpen(file fs.File, name string) ([]byte, error) { return read(file, name, maxFileSize) }

func read(file fs.File, path string, limit int64) ([]byte, error) {
	tooLarge := fmt.Errorf("%s is larger than the limit of %d MiB", path, limit>>20)
	if info, err := file.Stat(); err == nil && info.Size() > limit {
		return nil, tooLarge
	}
	limited := &io.LimitedReader{R: file, N: limit + 1} // pipes and devices have no size
	text, err := io.ReadAll(NewReader(limited))
	if limited.N == 0 {
		return nil, tooLarge
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}

// Decode is like NewReader, but for text in memory.
func Decode(data []byte) ([]byte, error) { return io.ReadAll(NewReader(bytes.NewReader(data))) }

// NewReader decodes UTF-8, or UTF-16 with a byte-order mark, to UTF-8 without a byte-order mark. It converts "\r\n" and
// "\r" to "\n".
//
// Any other encoding causes an error, because guessing could silently change names. The exception is a truncated last
// character, as a killed writer leaves it, which is passed through unchanged.
func NewReader(r io.Reader) io.Reader {
	return transform.NewReader(r, transform.Chain(utf.BOMOverride(transform.Nop), &cleaner{line: 1}))
}

var errUnmarked = errors.New("line 1 has a zero byte, like UTF-16 without a byte-order mark: save the file as UTF-8")

// A cleaner validates UTF-8 and normalizes line endings.
type cleaner struct {
	line    int
	started bool
}

func (c *cleaner) Reset() { *c = cleaner{line: 1} }

func (c *cleaner) Transform(dst, src []byte, atEOF bool) (written, read int, err error) {
	if !c.started && len(src) >= 2 && (src[0] == 0) != (src[1] == 0) {
		return 0, 0, errUnmarked // which is valid UTF-8, so a parser would report something else
	}
	c.started = c.started || len(src) > 0
	for read < len(src) {
		if written == len(dst) {
			return written, read, transform.ErrShortDst
		}
		switch b := src[read]; {
		case b == '\r' && read+1 == len(src) && !atEOF:
			return written, read, transform.ErrShortSrc
		case b == '\r' && read+1 < len(src) && src[read+1] == '\n':
			read++ // the next iteration copies the newline
		case b == '\r', b == '\n':
			dst[written] = '\n'
			written, read, c.line = written+1, read+1, c.line+1
		case b < utf8.RuneSelf:
			dst[written] = b
			written, read = written+1, read+1
		default:
			_, size := utf8.DecodeRune(src[read:])
			if size == 1 && !utf8.FullRune(src[read:]) {
				if !atEOF {
					return written, read, transform.ErrShortSrc
				}
				size = len(src) - read
			} else if size == 1 {
				return written, read, &Error{Line: c.line}
			}
			if written+size > len(dst) {
				return written, read, transform.ErrShortDst
			}
			written, read = written+copy(dst[written:], src[read:read+size]), read+size
		}
	}
	return written, read, nil
}

// IsSpace reports whether a character is invisible and separates words. That includes the non-breaking and zero-width
// spaces that come with text copied from a web page.
func IsSpace(r rune) bool {
	// zero-width space, word joiner, byte-order mark
	return unicode.IsSpace(r) || r == '\u200b' || r == '\u2060' || r == '\ufeff'
}

// IsQuotationMark reports whether a character is a typographic quotation mark, which word processors substitute for
// plain ones.
func IsQuotationMark(r rune) bool {
	return strings.ContainsRune("“”„‟‘’‚‛«»‹›", r)
}

// Typographic returns a message about the first typographic quotation mark or non-ASCII space in a line, with a remedy.
// It returns "" if there is none.
func Typographic(line string) string {
	for _, r := range line {
		switch {
		case IsQuotationMark(r):
			return fmt.Sprintf(`%c is a typographic quotation mark: use "`, r)
		case r >= utf8.RuneSelf && IsSpace(r):
			return fmt.Sprintf("found a special space character (%U): replace it with a plain space", r)
		}
	}
	return ""
}
