package historyfile

import (
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
)

// openPlain opens a file, and decompresses it if it is a gzip file. The result can be rewound.
func openPlain(path string) (io.ReadSeekCloser, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	var magic [2]byte
	if _, err := file.ReadAt(magic[:], 0); err != nil || magic != [2]byte{0x1f, 0x8b} {
		return file, nil
	}
	g := &gzipFile{file: file}
	if _, err := g.Seek(0, io.SeekStart); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return g, nil
}

// A gzipFile reads the decompressed content of a file. It can only seek to the start.
type gzipFile struct {
	file   *os.File
	reader gzip.Reader
	err    error // sticky, so that a reader that peeks does not lose it
}

func (g *gzipFile) Read(p []byte) (n int, err error) {
	if g.err != nil {
		return 0, g.err
	}
	if n, err = g.reader.Read(p); err != nil && err != io.EOF {
		// The error is not wrapped, because io.ErrUnexpectedEOF would look like the regular end of the history.
		g.err = fmt.Errorf("the gzip data is damaged or incomplete: %v", err)
		return n, g.err
	}
	return n, err
}

func (g *gzipFile) Seek(offset int64, whence int) (int64, error) {
	if offset != 0 || whence != io.SeekStart {
		return 0, errors.ErrUnsupported
	}
	if _, err := g.file.Seek(0, io.SeekStart); err != nil {
		return 0, err
	}
	if err := g.reader.Reset(g.file); err != nil {
		return 0, fmt.Errorf("%s: the gzip header is damaged: %v", g.file.Name(), err)
	}
	return 0, nil
}

func (g *gzipFile) Close() error { return g.file.Close() }
