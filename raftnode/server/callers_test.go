package server

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches a client whose requests leave no room for those of others, and clients that stay counted after they leave.
func TestNoClientTakesAllRequests(t *testing.T) {
	s, _ := serving(t, &scripted{}, func(o *Options) { o.MaxRequests = 100 })
	greedy, same, modest := s.callers.join("greedy"), s.callers.join("greedy"), s.callers.join("modest")
	begun := 0
	for ; s.begin(greedy) == nil; begun++ {
	}
	s.end(greedy)
	require.Equal(t, 90, begun)
	require.Contains(t, s.begin(same).Message, "greedy is using nearly all of the 100 requests", "by another stream")
	s.end(same)
	require.Nil(t, s.begin(modest))
	s.end(modest)
	for range begun {
		s.end(greedy)
	}
	require.Zero(t, s.underWay.Load())
	require.Nil(t, s.begin(same))
	s.end(same)
	for _, c := range []*caller{greedy, same, modest} {
		s.callers.part(c)
	}
	require.Empty(t, s.callers.of)
}
