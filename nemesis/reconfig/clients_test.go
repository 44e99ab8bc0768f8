package reconfig

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/history/membership"
	"coup/nemesis"
)

// A staticCluster has three nodes and a spare one, and no processes.
type staticCluster struct {
	cluster.Cluster
	software cluster.Software
}

func (c staticCluster) Software() cluster.Software { return c.software }

func (staticCluster) Nodes() (nodes []cluster.Node) {
	for _, id := range []string{"n1", "n2", "n3", "n4"} {
		nodes = append(nodes, cluster.Node{ID: id, Address: id + ".test", ClientURL: "fake://" + id})
	}
	return nodes
}

// unchanging is software that acknowledges every change, and always lists the same voters.
type unchanging struct {
	cluster.Administered
	cluster.Replacer
	voters []string
	defers bool
}

func (u unchanging) Administer([]cluster.Node) cluster.Administrator                     { return u }
func (unchanging) Traits() cluster.Traits                                                { return cluster.Traits{} }
func (unchanging) Close()                                                                {}
func (unchanging) Remove(context.Context, string, string) error                          { return nil }
func (unchanging) Replace(context.Context, string, []cluster.Node, []cluster.Node) error { return nil }

func (u unchanging) Features() cluster.MembershipFeatures {
	return cluster.MembershipFeatures{LinearizableList: true, Replaces: true, Defers: u.defers}
}

func (u unchanging) List(context.Context, string) (cluster.Members, error) {
	return cluster.Members{Voters: u.voters}, nil
}

// Catches the accusation of a system that, like raftnode, keeps the old voter if its replacement is removed in time.
func TestACanceledReplacementIsAViolationOnlyIfItWasPromisedAsDone(t *testing.T) {
	voters := []string{"n1", "n2", "n3"}
	for _, defers := range []bool{true, false} {
		a := newAdminClients(&nemesis.Scene{Cluster: staticCluster{software: unchanging{voters: voters, defers: defers}}})
		a.history.Initial = membership.Config{Voters: voters}
		require.NoError(t, a.send(t.Context(), 1, "n1", change{membership.Add, "n4"}, change{membership.Remove, "n3"}))
		require.NoError(t, a.send(t.Context(), 2, "n1", change{membership.Remove, "n4"}))
		require.NoError(t, a.settle(t.Context()))
		if defers {
			require.NoError(t, a.violation)
		} else {
			require.ErrorContains(t, a.violation, "why n3 is a voter")
		}
	}
}
