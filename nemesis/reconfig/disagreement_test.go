package reconfig

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/history/membership"
	"coup/nemesis"
)

// ownLists is software in which each node lists the voters that it knows, until all agree at some time.
type ownLists struct {
	unchanging
	lists map[string]string // by node; a node without one does not respond
	agree time.Time
}

func (o ownLists) Administer([]cluster.Node) cluster.Administrator { return o }
func (ownLists) Features() cluster.MembershipFeatures              { return cluster.MembershipFeatures{} }

func (o ownLists) List(_ context.Context, node string) (cluster.Members, error) {
	if time.Now().After(o.agree) {
		return cluster.Members{Voters: []string{"n1", "n2", "n3"}}, nil
	}
	if o.lists[node] == "" {
		return cluster.Members{}, errors.New("no response")
	}
	return cluster.Members{Voters: strings.Fields(o.lists[node])}, nil
}

func TestVotersThatKeepListingDifferentMembersAreRecorded(t *testing.T) {
	const three, four = "n1 n2 n3", "n1 n2 n3 n4"
	missedAnAddition := map[string]string{"n1": four, "n2": three, "n3": four, "n4": four}
	for name, test := range map[string]struct {
		lists    map[string]string
		lasts    time.Duration
		recorded bool
	}{
		"for good":          {missedAnAddition, time.Hour, true},
		"for a long time":   {missedAnAddition, 12 * time.Second, true},
		"for a short time":  {missedAnAddition, 9 * time.Second, false},
		"a new node lags":   {map[string]string{"n1": four, "n2": four, "n3": four, "n4": three}, time.Hour, false},
		"removed nodes lag": {map[string]string{"n1": "n1 n2", "n3": three, "n4": four}, time.Hour, false},
		"only they respond": {map[string]string{"n3": "n1 n3 n4", "n4": four}, time.Hour, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				software := ownLists{lists: test.lists, agree: time.Now().Add(test.lasts)}
				a := newAdminClients(&nemesis.Scene{Cluster: staticCluster{software: software}})
				a.history.Initial = membership.Config{Voters: strings.Fields(three)}
				_ = a.settle(t.Context()) // it fails unless the nodes agree in time
				r := &reconfiguration{adminClients: a}
				installed := r.outcome(nemesis.ResultInstalled).Membership
				found := installed.Append(r.outcome(nemesis.ResultHealed).Membership).Disagreements
				if !test.recorded {
					require.Empty(t, found)
					return
				}
				require.Len(t, found, 1)
				require.Equal(t, [2]string{"n1", "n2"}, found[0].Nodes)
				require.Equal(t, "voters "+three, found[0].Listed[1].String())
				require.InDelta(t, min(test.lasts, listingWait), found[0].To-found[0].From, float64(time.Second))
			})
		})
	}
}
