package nodelog

import (
	"bytes"
	"encoding/binary"
	"slices"
	"unicode/utf16"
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

// utf16Order returns the byte order of a file in UTF-16, given its first bytes, or nil for any other file. Without a
// byte-order mark, the file must begin with ASCII.
func utf16Order(head []byte) binary.ByteOrder {
	for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
		if len(head) >= 2 && order.Uint16(head) == byteOrderMark {
			return order
		}
		ascii := len(head) == headBytes
		for i := 0; ascii && i < headBytes; i += 2 {
			unit := order.Uint16(head[i:])
			ascii = unit <= '~' && !isControl(byte(unit))
		}
		if ascii {
			return order
		}
	}
	return nil
}

const byteOrderMark = 0xfeff

// decode returns a part of a file in UTF-8, given the file's first bytes. used is the length of the raw bytes without
// a last character that is incomplete.
func decode(head, raw []byte) (text []byte, used int) {
	order := utf16Order(head)
	if order == nil {
		return raw, len(raw)
	}
	var units []uint16
	for ; used+2 <= len(raw); used += 2 {
		unit := order.Uint16(raw[used:])
		if beginsPair := unit >= 0xd800 && unit < 0xdc00; beginsPair && used+4 > len(raw) {
			break
		}
		if unit != byteOrderMark {
			units = append(units, unit)
		}
	}
	return []byte(string(utf16.Decode(units))), used
}
