package disk

import (
	"bytes"
	"errors"
	"io"
	"os"
)

// blockSize is the granularity at which holes are kept.
const blockSize = 4096

var zeroBlock [blockSize]byte

func isZero(block []byte) bool { return bytes.Equal(block, zeroBlock[:len(block)]) }

// eachBlock reads to the end of r, calls do for each block, and returns the number of bytes read.
func eachBlock(r io.Reader, do func(block []byte, offset int64) error) (size int64, err error) {
	buffer := make([]byte, 32*blockSize)
	for {
		n := 0
		for n < len(buffer) && err == nil { // io.ReadFull would hide an unexpected end of an archive
			var more int
			more, err = r.Read(buffer[n:])
			n += more
		}
		for at := 0; at < n; at += blockSize {
			if err := do(buffer[at:min(at+blockSize, n)], size+int64(at)); err != nil {
				return size, err
			}
		}
		if size += int64(n); err == io.EOF {
			return size, nil
		} else if err != nil {
			return size, err
		}
	}
}

// copySparse copies r into an empty file, leaving holes in place of blocks of zeros.
func copySparse(to *os.File, r io.Reader) error {
	size, err := eachBlock(r, func(block []byte, offset int64) (err error) {
		if !isZero(block) {
			_, err = to.WriteAt(block, offset)
		}
		return err
	})
	return errors.Join(err, to.Truncate(size))
}

// readSparse is like os.ReadFile, but does not touch the memory for blocks of zeros, so that they take up none.
func readSparse(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	content := make([]byte, info.Size())
	size, err := eachBlock(io.LimitReader(file, info.Size()), func(block []byte, offset int64) error {
		if !isZero(block) {
			copy(content[offset:], block)
		}
		return nil
	})
	return content[:size], err
}

// update gives a file new content by writing only the blocks that differ, so that its holes stay holes.
func update(file *os.File, content []byte) error {
	if err := file.Truncate(int64(len(content))); err != nil {
		return err
	}
	_, err := eachBlock(io.NewSectionReader(file, 0, int64(len(content))), func(old []byte, offset int64) (err error) {
		if block := content[offset:][:len(old)]; !bytes.Equal(block, old) {
			_, err = file.WriteAt(block, offset)
		}
		return err
	})
	return err
}
