// Package growth finds the measurements of a soak that keep growing, such as the memory of a node that leaks.
//
// A [Monitor] collects the measurements in bounded memory, and detect decides whether one [Series] has a trend.
package growth

import (
	"cmp"
	"slices"
	"time"
)

// A Series holds one measurement over time, in buckets of equal width. It doubles their width as needed, so that its
// size is bounded. The zero value is empty.
type Series struct {
	Width   time.Duration `json:"width_ns"`
	Buckets []Bucket      `json:"buckets"` // in time order, without empty ones
}

// A Bucket summarizes the values from the time At, for the width of its Series.
type Bucket struct {
	At    time.Duration `json:"at_ns"`
	Low   float64       `json:"low"`
	High  float64       `json:"high"`
	Sum   float64       `json:"sum"`
	Count int           `json:"count"`
}

const (
	firstWidth = 125 * time.Millisecond
	maxBuckets = 240
)

// Mean returns the mean of the bucket's values.
func (b Bucket) Mean() float64 { return b.Sum / float64(max(1, b.Count)) }

// Add adds a value. Values may come in any order.
func (s *Series) Add(at time.Duration, value float64) {
	s.Width = max(s.Width, firstWidth)
	s.merge(Bucket{At: max(0, at), Low: value, High: value, Sum: value, Count: 1})
	for len(s.Buckets) > maxBuckets {
		narrow := s.Buckets
		s.Width, s.Buckets = 2*s.Width, nil
		for _, b := range narrow {
			s.merge(b)
		}
	}
}

func (s *Series) merge(b Bucket) {
	b.At -= b.At % s.Width
	i, found := slices.BinarySearchFunc(s.Buckets, b.At, func(o Bucket, at time.Duration) int {
		return cmp.Compare(o.At, at)
	})
	if !found {
		s.Buckets = slices.Insert(s.Buckets, i, b)
		return
	}
	sum := &s.Buckets[i]
	sum.Low = min(sum.Low, b.Low)
	sum.High = max(sum.High, b.High)
	sum.Sum += b.Sum
	sum.Count += b.Count
}

// Truncate removes the buckets that begin at or after end.
func (s *Series) Truncate(end time.Duration) {
	s.Buckets = slices.DeleteFunc(s.Buckets, func(b Bucket) bool { return b.At >= end })
}
