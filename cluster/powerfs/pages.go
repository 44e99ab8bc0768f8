//go:build linux

package powerfs

import (
	"bytes"
	"errors"
	"os"
)

const (
	// sectorSize is the unit that a disk writes atomically.
	sectorSize = 512
	// pageSize is the unit in which the kernel tracks dirty data and allocates blocks.
	pageSize = 4096
	// memorySlots bounds the saved pages that a Disk keeps in memory, at 16 MiB.
	memorySlots = 4096
)

var zeroPage [pageSize]byte

func isZero(page []byte) bool { return bytes.Equal(page, zeroPage[:]) }

// pagesIn returns the number of pages that a size occupies.
func pagesIn(size int64) int64 { return (size + pageSize - 1) / pageSize }

// A block describes how a page of a file is stored on disk.
type block uint8

const (
	hole      block = iota
	unwritten       // allocated by fallocate, and reads as zeros
	inFlight        // its first write has begun, and it reads as zeros until the journal has the end of that
	written
)

// A savedPage is the on-disk content of a page that has since been modified.
type savedPage struct {
	slot  uint32 // in the pageStore; 0 for a page of zeros
	block block
	// failed means that an fsync of the page failed. Linux then marks it clean, so no later fsync writes it.
	failed bool
	// appended means that a write to the page has extended the file. exposed means that the journal has committed a size
	// which covers such a write, although its data has not been written.
	appended, exposed bool
}

// A pageMap holds saved pages by their index in the file.
type pageMap map[int64]savedPage

// A pageStore holds the content of saved pages: the first memorySlots in memory, the others in a temporary file.
type pageStore struct {
	dir    string
	memory [][]byte
	spill  *os.File
	slots  uint32   // the highest slot that was handed out
	unused []uint32 // slots below it that are free again
	// borrowed marks a copy of another store, from which pages may only be loaded.
	borrowed bool
}

// save stores consecutive pages and returns their slots.
func (s *pageStore) save(data []byte) ([]uint32, error) {
	slots := make([]uint32, len(data)/pageSize)
	for i := range slots {
		switch last := len(s.unused) - 1; {
		case isZero(data[i*pageSize:][:pageSize]):
		case last >= 0:
			slots[i], s.unused = s.unused[last], s.unused[:last]
		default:
			s.slots++
			slots[i] = s.slots
		}
	}
	for i := 0; i < len(slots); {
		slot, end := slots[i], i+1
		if slot > memorySlots {
			for end < len(slots) && slots[end] == slots[end-1]+1 {
				end++
			}
			if err := s.writeSpill(data[i*pageSize:end*pageSize], slot); err != nil {
				return nil, err
			}
		} else if slot > 0 {
			for len(s.memory) < int(slot) {
				s.memory = append(s.memory, make([]byte, pageSize))
			}
			copy(s.memory[slot-1], data[i*pageSize:])
		}
		i = end
	}
	return slots, nil
}

func spillOffset(slot uint32) int64 { return int64(slot-memorySlots-1) * pageSize }

func (s *pageStore) writeSpill(data []byte, slot uint32) error {
	if s.spill == nil {
		file, err := os.CreateTemp(s.dir, "pages-")
		if err != nil {
			return err
		}
		if err := os.Remove(file.Name()); err != nil {
			return errors.Join(err, file.Close())
		}
		s.spill = file
	}
	_, err := s.spill.WriteAt(data, spillOffset(slot))
	return err
}

// load copies a saved page into page.
func (s *pageStore) load(slot uint32, page []byte) (err error) {
	switch {
	case slot == 0:
		clear(page)
	case slot <= memorySlots:
		copy(page, s.memory[slot-1])
	default:
		_, err = s.spill.ReadAt(page, spillOffset(slot))
	}
	return err
}

func (s *pageStore) free(pages pageMap) {
	if s.borrowed {
		return
	}
	for _, p := range pages {
		if p.slot != 0 {
			s.unused = append(s.unused, p.slot)
		}
	}
	if len(s.unused) == int(s.slots) && s.spill != nil {
		s.close()
	}
}

// close discards all pages.
func (s *pageStore) close() {
	if s.spill != nil {
		_ = s.spill.Close() // its content is no longer needed
	}
	*s = pageStore{dir: s.dir}
}
