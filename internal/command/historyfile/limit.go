package historyfile

import (
	"fmt"
	"io"
	"os"

	"coup/internal/plaintext"
)

// maxSize is the size of the largest history, in bytes after decompression. It holds about a billion operations. It can
// far exceed the memory, because histories of registers are checked as they are read.
const maxSize = 256 << 30

// openHistory opens a history file of up to maxSize bytes; see openPlain.
func openHistory(path string) (io.ReadSeekCloser, error) { return openLimited(path, maxSize) }

func openLimited(path string, limit int64) (io.ReadSeekCloser, error) {
	if info, err := os.Stat(path); err == nil && info.Size() > limit {
		return nil, fmt.Errorf("%s: %w: split the history by key", path, &plaintext.SizeError{Limit: limit})
	}
	file, err := openPlain(path)
	if err != nil {
		return nil, err
	}
	return &limitedFile{ReadSeekCloser: file, limit: limit, text: plaintext.Limit(file, limit)}, nil
}

// A limitedFile limits each pass over a file whose size is not known in advance, such as a pipe or a gzip file.
type limitedFile struct {
	io.ReadSeekCloser
	limit int64
	text  io.Reader
}

func (f *limitedFile) Read(p []byte) (int, error) { return f.text.Read(p) }

func (f *limitedFile) Seek(offset int64, whence int) (int64, error) {
	f.text = plaintext.Limit(f.ReadSeekCloser, f.limit)
	return f.ReadSeekCloser.Seek(offset, whence)
}
