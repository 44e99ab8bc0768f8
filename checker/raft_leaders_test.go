package checker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Catches a reign that is drawn on after it ended, and one that ends because the node said something else of itself.
func TestStandings(t *testing.T) {
	at := func(n int, node, role string, term uint64, failure string) Observation {
		return Observation{Time: time.Duration(n), Node: node, Role: role, Term: term, Error: failure}
	}
	require.Equal(t, []LeaderSpan{
		{"n1", 1, false, Span{1, 4}}, {"n2", 0, false, Span{2, 6}}, {"n1", 0, true, Span{4, 5}},
		{"n1", 0, false, Span{5, Never}},
		{"n2", 2, false, Span{6, 7}}, {"n2", 3, false, Span{7, Never}},
	}, LeaderSpans([]Observation{
		at(1, "n1", "leader", 1, ""), at(2, "n2", "follower", 1, ""), at(3, "n1", "leader", 1, ""),
		at(4, "n1", "", 0, "unreachable"),
		at(5, "n1", "follower", 1, ""), at(6, "n2", "leader", 2, ""), at(7, "n2", "leader", 3, ""),
	}))
}
