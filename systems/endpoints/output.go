package endpoints

import (
	"fmt"
	"hash/crc64"
	"strings"
)

// maxOutput is how many bytes of a command's output are kept.
const maxOutput = 64 << 10

// An output collects what a command writes, however much that is.
type output struct {
	head     []byte
	size     int64
	checksum uint64
}

func (o *output) Write(p []byte) (int, error) {
	o.head = append(o.head, p[:min(len(p), maxOutput-len(o.head))]...)
	o.size, o.checksum = o.size+int64(len(p)), crc64.Update(o.checksum, crc64.MakeTable(crc64.ECMA), p)
	return len(p), nil
}

// String returns the output, or else its first lines and a checksum, so that a change anywhere still shows. It cuts no
// line, because a part of a secret could not be recognized.
func (o *output) String() string {
	text := string(o.head)
	if o.size <= maxOutput {
		return text
	}
	return fmt.Sprintf("%s... (%d bytes, checksum %016x)", text[:strings.LastIndexByte(text, '\n')+1], o.size, o.checksum)
}
