package memory

import "maps"

const (
	pageSize   = 4096 // the unit in which the page cache writes data back
	sectorSize = 512  // the unit that a power loss cannot tear
)

type page [pageSize]byte

// content holds the bytes of a sparse file. Missing pages are zero, and so are the bytes past size,
// except after dropPages.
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
	if p := c.pages[size/pageSize]; p != nil {
		clear(p[size%pageSize:])
	}
	c.dropPages(size)
}

// dropPages is like truncate, but leaves the bytes past size in the last page, as XFS does on its disk.
func (c *content) dropPages(size int64) {
	if size < c.size {
		maps.DeleteFunc(c.pages, func(n int64, _ *page) bool { return n*pageSize >= size })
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
