//go:build linux

package powerfs

import "golang.org/x/sys/unix"

// spaceFor returns the free space that writing a range of a file takes.
func (c *content) spaceFor(fd int, from, to int64) int64 {
	return max(c.unreserved(c.size, to), c.unreserved(firstHole(fd, from, to, c.size), pagesIn(to)*pageSize))
}

// unreserved returns the number of bytes in a range that fallocate has not reserved.
func (c *content) unreserved(from, to int64) int64 {
	bytes := max(0, to-from)
	for first, end := range c.reserved.within(from/pageSize, pagesIn(to)) {
		bytes -= max(0, min(to, end*pageSize)-max(from, first*pageSize))
	}
	return bytes
}

// firstHole returns the start of the first page of a range that is a hole in a file of that size, or endOfFile. Space
// from fallocate looks like a hole, so a file that has all its blocks has none.
func firstHole(fd int, from, to, size int64) int64 {
	var stat unix.Stat_t
	if unix.Fstat(fd, &stat) != nil || stat.Blocks*512 >= size {
		return endOfFile
	}
	hole, err := unix.Seek(fd, from, unix.SEEK_HOLE)
	if err != nil || hole >= min(to, size) {
		return endOfFile
	}
	return hole / pageSize * pageSize
}
