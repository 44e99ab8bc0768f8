package nodelog

import (
	"bytes"
	"slices"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
)

// headBytes is how much of the start of a file or a line shows its kind. A binary record begins with a length or a
// checksum.
const headBytes = 8

// chunkBytes is how much of a file is read and classified at a time.
const chunkBytes = 64 << 10

func isControl(b byte) bool { return b < ' ' && b != '\n' && b != '\r' && b != '\t' && b != '\x1b' }

func isUnprintable(b byte) bool { return isControl(b) || b > '~' }

// holdsText tells messages from binary records, given a part of a file and the file's first bytes.
func holdsText(head, content []byte) bool {
	return isText(content) && !isFramed(content) || quotesBinary(head, content)
}

// isText reports whether content is text, apart from a few raw bytes that a message may quote.
func isText(content []byte) bool {
	const bytesPerControl = 25
	controls := 0
	for _, b := range content {
		if isControl(b) {
			controls++
		}
	}
	return controls*bytesPerControl < len(content)
}

// isFramed reports whether content is a journal whose records have text in a binary frame: most of its lines begin with
// raw bytes, or it has raw bytes and no line break.
func isFramed(content []byte) bool {
	if !bytes.Contains(content, []byte("\n")) {
		return slices.ContainsFunc(content, isControl)
	}
	lines, framed := 0, 0
	for line := range bytes.Lines(content) {
		lines++
		if slices.ContainsFunc(line[:min(len(line), headBytes)], isControl) {
			framed++
		}
	}
	return 2*framed > lines
}

// quotesBinary reports whether content consists of messages despite many raw bytes: it ends with a line break, and
// both it and the file begin with text.
func quotesBinary(head, content []byte) bool {
	return len(content) > headBytes && bytes.HasSuffix(content, []byte("\n")) &&
		!slices.ContainsFunc(head, isUnprintable) && !slices.ContainsFunc(content[:headBytes], isUnprintable)
}

const byteOrderMark = "\ufeff"

// utf16Of returns the encoding of a file in UTF-16, given its first bytes, or nil for any other file. Without a
// byte-order mark, the file must begin with ASCII. Such a log would otherwise pass for binary, and not be searched.
func utf16Of(head []byte) encoding.Encoding {
	for _, order := range []unicode.Endianness{unicode.LittleEndian, unicode.BigEndian} {
		utf16 := unicode.UTF16(order, unicode.IgnoreBOM)
		text, _ := utf16.NewDecoder().Bytes(head) // invalid input becomes U+FFFD
		ascii := len(head) == headBytes && !slices.ContainsFunc(text, isUnprintable)
		if ascii || bytes.HasPrefix(text, []byte(byteOrderMark)) {
			return utf16
		}
	}
	return nil
}

// decode returns a part of a file in UTF-8, given the file's first bytes. used is the length of the raw bytes without
// a last character that is incomplete.
func decode(head, raw []byte) (text []byte, used int) {
	utf16 := utf16Of(head)
	if utf16 == nil {
		return raw, len(raw)
	}
	text = make([]byte, 2*len(raw))
	size, used, _ := utf16.NewDecoder().Transform(text, raw, false) // it fails only at an incomplete character
	return bytes.ReplaceAll(text[:size], []byte(byteOrderMark), nil), used
}
