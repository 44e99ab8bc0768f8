package raftstate

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
)

// Catches a leadership span that continues after the leader stepped down, and one that ends because of an unrelated
// change in the node's status.
func TestStandings(t *testing.T) {
	at := func(n int, node, role string, term uint64, failure string) record.Observation {
		return record.Observation{Time: time.Duration(n), Node: node, Role: role, Term: term, Error: failure}
	}
	require.Equal(t, []record.LeaderSpan{
		{Node: "n1", Leads: 1, Silent: false, From: 1, To: 4}, {Node: "n2", Leads: 0, Silent: false,
			From: 2, To: 6}, {Node: "n1", Leads: 0, Silent: true, From: 4, To: 5},
		{Node: "n1", Leads: 0, Silent: false, From: 5, To: record.Never},
		{Node: "n2", Leads: 2, Silent: false, From: 6, To: 7}, {Node: "n2", Leads: 3, Silent: false,
			From: 7, To: record.Never},
	}, record.LeaderSpans([]record.Observation{
		at(1, "n1", "leader", 1, ""), at(2, "n2", "follower", 1, ""), at(3, "n1", "leader", 1, ""),
		at(4, "n1", "", 0, "unreachable"),
		at(5, "n1", "follower", 1, ""), at(6, "n2", "leader", 2, ""), at(7, "n2", "leader", 3, ""),
	}))
}
