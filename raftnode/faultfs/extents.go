package faultfs

import "slices"

// An extent is a range of bytes at an offset in a file.
type extent struct {
	offset int64
	data   []byte
}

func (e extent) end() int64 { return e.offset + int64(len(e.data)) }

// extents is a sorted list of non-overlapping extents.
type extents []extent

// end returns the offset after the last byte, or 0 if x is empty.
func (x extents) end() int64 {
	if len(x) == 0 {
		return 0
	}
	return x[len(x)-1].end()
}

// write stores a copy of p at offset, overwriting any existing data.
func (x extents) write(p []byte, offset int64) extents {
	if len(p) == 0 {
		return x
	}
	// Fast path: almost all writes are appends.
	if len(x) > 0 && x.end() == offset {
		last := &x[len(x)-1]
		last.data = append(last.data, p...)
		return x
	}
	before, after := x.around(offset, offset+int64(len(p)))
	return slices.Concat(before, extents{{offset, slices.Clone(p)}}, after)
}

// around returns the parts of x before offset and from end on.
func (x extents) around(offset, end int64) (before, after extents) {
	for _, e := range x {
		if e.offset < offset {
			before = append(before, extent{e.offset, e.data[:min(e.end(), offset)-e.offset]})
		}
		if e.end() > end {
			from := max(e.offset, end)
			after = append(after, extent{from, e.data[from-e.offset:]})
		}
	}
	return before, after
}

// overlay copies the bytes that x has for the range at offset into p.
func (x extents) overlay(p []byte, offset int64) {
	for _, e := range x {
		from, to := max(e.offset, offset), min(e.end(), offset+int64(len(p)))
		if from < to {
			copy(p[from-offset:], e.data[from-e.offset:to-e.offset])
		}
	}
}
