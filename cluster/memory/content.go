package memory

import (
	"maps"
	"math/rand/v2"
	"slices"

	"coup/cluster"
)

const (
	pageSize   = 4096 // the unit in which the page cache writes data back
	sectorSize = 512  // the unit that a power loss cannot tear
)

type page [pageSize]byte

// content holds the bytes of a sparse file. Missing pages, and all bytes past size, are zero.
type content struct {
	size  int64
	pages map[int64]*page
}

// page returns page number n, and allocates it if it is a hole.
func (c *content) page(n int64) *page {
	p := c.pages[n]
	if p == nil {
		if c.pages == nil {
			c.pages = map[int64]*page{}
		}
		p = new(page)
		c.pages[n] = p
	}
	return p
}

func (c *content) readAt(b []byte, offset int64) int {
	b = b[:max(0, min(int64(len(b)), c.size-offset))]
	for rest := b; len(rest) > 0; {
		n := min(len(rest), int(pageSize-offset%pageSize))
		if p := c.pages[offset/pageSize]; p != nil {
			copy(rest[:n], p[offset%pageSize:])
		} else {
			clear(rest[:n])
		}
		rest, offset = rest[n:], offset+int64(n)
	}
	return len(b)
}

func (c *content) writeAt(b []byte, offset int64) {
	for len(b) > 0 {
		n := copy(c.page(offset / pageSize)[offset%pageSize:], b)
		b, offset = b[n:], offset+int64(n)
		c.size = max(c.size, offset)
	}
}

func (c *content) truncate(size int64) {
	if size < c.size {
		maps.DeleteFunc(c.pages, func(n int64, _ *page) bool { return n*pageSize >= size })
		if p := c.pages[size/pageSize]; p != nil {
			clear(p[size%pageSize:])
		}
	}
	c.size = size
}

func (c *content) bytes() []byte {
	b := make([]byte, c.size)
	c.readAt(b, 0)
	return b
}

func (c *content) clone() content {
	clone := content{size: c.size}
	for n, p := range c.pages {
		*clone.page(n) = *p
	}
	return clone
}

// write changes the cached content of a file.
func (i *inode) write(b []byte, offset int64) {
	if len(b) == 0 {
		return
	}
	if i.dirty == nil {
		i.dirty = map[int64]bool{}
	}
	for n := offset / pageSize; n*pageSize < offset+int64(len(b)); n++ {
		i.dirty[n] = true
	}
	i.cached.writeAt(b, offset)
}

// writeBack makes the size and the dirty pages of a file durable. Its truncations must have been committed.
func (i *inode) writeBack() {
	for n := range i.dirty {
		*i.stored.page(n) = *i.cached.page(n)
	}
	clear(i.dirty)
	i.stored.size = i.cached.size
}

// survive adds a random part of the unsynced writes of a file to kept, which starts as its durable content. Appended
// data survives as a prefix that ends at a sector boundary, and each overwritten page survives or does not. Nothing
// survives if random is nil.
func (i *inode) survive(kept *content, random *rand.Rand, lost *cluster.LostData) {
	old, size := kept.size, kept.size
	if grown := i.cached.size - old; grown > 0 && random != nil {
		switch random.IntN(3) {
		case 0:
			size = i.cached.size
		case 1:
			size = max(old, (old+random.Int64N(grown))/sectorSize*sectorSize)
		}
	}
	lost.Appended += max(0, i.cached.size-size)
	for _, n := range slices.Sorted(maps.Keys(i.dirty)) {
		start, cached := n*pageSize, i.cached.page(n)
		overwritten := min(max(0, old-start), pageSize)
		if overwritten > 0 && !slices.Equal(cached[:overwritten], kept.page(n)[:overwritten]) {
			if random != nil && random.IntN(2) == 0 {
				copy(kept.page(n)[:overwritten], cached[:])
			} else {
				lost.Pages++
			}
		}
		if end := min(size-start, pageSize); end > overwritten {
			copy(kept.page(n)[overwritten:end], cached[overwritten:])
		}
	}
	kept.size = size
}
