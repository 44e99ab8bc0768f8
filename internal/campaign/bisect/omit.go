package bisect

import (
	"slices"

	"coup/nemesis"
)

// omissions returns the candidates that use fewer kinds of statements than c: none, then without a half, a quarter, and
// finally one of them.
func (s *Search) omissions(c Candidate) (all []Candidate) {
	used := nemesis.Without(s.Statements, c.Omit...)
	for size := len(used); size > 0; size /= 2 {
		for omitted := range slices.Chunk(used, size) {
			fewer := c
			fewer.Omit = slices.Sorted(slices.Values(slices.Concat(c.Omit, omitted)))
			fewer.simplified += len(omitted)
			all = append(all, fewer)
		}
	}
	return all
}
