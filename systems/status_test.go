package systems_test

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/raftstate"
	"coup/checker/record"
	"coup/cluster"
	"coup/systems"
)

func TestServerReportsItsStatus(t *testing.T) {
	statuses := map[string]systems.Status{}
	server := &systems.Server{Status: func(_ context.Context, node cluster.Node) (systems.Status, error) {
		if s, up := statuses[node.ID]; up {
			return s, nil
		}
		return systems.Status{}, errors.New("unreachable")
	}}
	require.True(t, server.Traits().Leader)
	connection, err := server.Connect(systems.Settings{}, nil)
	require.NoError(t, err)
	observe := func(id string) record.Observation {
		return connection.Observe(t.Context(), cluster.Node{ID: id, ClientURL: "fake://" + id})
	}

	statuses["n1"] = systems.Status{Leader: true, Term: 2, Applied: 7, StateHash: "11"}
	statuses["n2"] = systems.Status{Leader: true, Term: 1}
	statuses["n3"] = systems.Status{Term: 2, TermDurable: true, Applied: 7, StateHash: "12"}
	first, deposed, follower := observe("n1"), observe("n2"), observe("n3")
	require.Equal(t, "leader", deposed.Role)
	require.Equal(t, record.Observation{Node: "n3", Role: "follower", Leader: "n1", Term: 2, Commit: 7, Applied: 7,
		State: "12"}, follower, "a leader of an older term does not replace the current one")
	require.NotEmpty(t, raftstate.States([]record.Observation{first, follower}).Broken)

	statuses["n2"] = systems.Status{Leader: true, Term: 2}
	require.NotEmpty(t, raftstate.Leaders(record.Evidence{Observations: []record.Observation{first, observe("n2")}}).Broken)

	delete(statuses, "n2")
	require.Equal(t, "status: unreachable", observe("n2").Error)
	require.Empty(t, observe("n3").Leader)
}

// A listing that is not linearizable counts as agreed only if a majority of its voters report it.
func TestStaleListingNeedsAMajority(t *testing.T) {
	var nodes []cluster.Node
	for _, id := range []string{"n1", "n2", "n3"} {
		nodes = append(nodes, cluster.Node{ID: id, ClientURL: "fake://" + id})
	}
	admin := (&systems.Membership{List: func(_ context.Context, at cluster.Node) (voters, learners []string, err error) {
		if at.ID == "n3" {
			return []string{"n1", "n2", "n3"}, nil, nil
		}
		return []string{"n2", "n1"}, nil, nil
	}}).Administer(nodes)
	voters, err := admin.Members(t.Context(), "n1", true)
	require.NoError(t, err)
	require.Equal(t, []string{"n1", "n2"}, voters)
	_, err = admin.Members(t.Context(), "n3", true)
	require.ErrorContains(t, err, "only 1 of the voters")
}
