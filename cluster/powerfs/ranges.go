//go:build linux

package powerfs

import (
	"iter"
	"slices"
	"sort"
)

// A pageRange is the pages from first up to, but not including, end.
type pageRange struct{ first, end int64 }

// A pageSet is a set of page indexes, as sorted ranges that do not touch. Its cost does not depend on their lengths,
// because programs preallocate far more space than they write.
type pageSet []pageRange

// from returns the index of the first range that has a page or a later one.
func (s pageSet) from(page int64) int {
	return sort.Search(len(s), func(i int) bool { return s[i].end > page })
}

func (s pageSet) has(page int64) bool {
	i := s.from(page)
	return i < len(s) && s[i].first <= page
}

// within yields the ranges of the set's pages from first up to end.
func (s pageSet) within(first, end int64) iter.Seq2[int64, int64] {
	return func(yield func(first, end int64) bool) {
		for _, r := range s[s.from(first):] {
			if max(r.first, first) >= end || !yield(max(r.first, first), min(r.end, end)) {
				return
			}
		}
	}
}

// gaps yields the ranges of the pages from first up to end that the set lacks.
func (s pageSet) gaps(first, end int64) iter.Seq2[int64, int64] {
	return func(yield func(first, end int64) bool) {
		next := first
		for from, to := range s.within(first, end) {
			if next < from && !yield(next, from) {
				return
			}
			next = to
		}
		if next < end {
			yield(next, end)
		}
	}
}

func (s *pageSet) add(first, end int64) {
	if first >= end {
		return
	}
	i := s.from(first - 1)
	j := i
	for ; j < len(*s) && (*s)[j].first <= end; j++ {
		first, end = min(first, (*s)[j].first), max(end, (*s)[j].end)
	}
	*s = slices.Replace(*s, i, j, pageRange{first, end})
}

func (s *pageSet) remove(first, end int64) {
	i := s.from(first)
	j := i
	for j < len(*s) && (*s)[j].first < end {
		j++
	}
	if first >= end || i == j {
		return
	}
	rest := make([]pageRange, 0, 2)
	if before := (*s)[i].first; before < first {
		rest = append(rest, pageRange{before, first})
	}
	if after := (*s)[j-1].end; after > end {
		rest = append(rest, pageRange{end, after})
	}
	*s = slices.Replace(*s, i, j, rest...)
}
