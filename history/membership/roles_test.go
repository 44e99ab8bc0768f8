package membership_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/history/membership"
)

func TestDemotionsAndTransfers(t *testing.T) {
	voting := membership.Config{Voters: []string{"n1", "n2", "n3"}}
	demoted := membership.Config{Voters: []string{"n1", "n2"}, Learners: []string{"n3"}}
	removed := membership.Config{Voters: []string{"n1", "n2"}}
	for _, c := range []struct {
		op       membership.Op
		result   membership.Result
		listed   membership.Config
		possible bool
	}{
		{membership.Demote, membership.OK, demoted, true},
		{membership.Demote, membership.OK, voting, false},
		{membership.Demote, membership.OK, removed, false},
		{membership.Demote, membership.Refused, demoted, false},
		{membership.Demote, membership.Unknown, demoted, true},
		{membership.Demote, membership.Unknown, voting, true},
		{membership.Transfer, membership.OK, voting, true},
		{membership.Transfer, membership.OK, removed, false},
		{membership.Transfer, membership.Unknown, removed, false},
	} {
		h := membership.History{Version: membership.Version, Initial: voting, Requests: []membership.Request{
			{Op: c.op, Member: "n3", Node: "n1", Invoke: 1, Return: 2, Result: c.result},
			{Op: membership.List, Node: "n1", Invoke: 3, Return: 4, Result: membership.OK, Listed: &c.listed,
				Consistency: membership.Linearizable},
		}}
		if c.possible {
			require.NoError(t, h.Check(), "%+v", c)
		} else {
			require.ErrorAs(t, h.Check(), new(*membership.Violation), "%+v", c)
		}
	}
}
