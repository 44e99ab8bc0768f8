package faults

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/nemesis"
	"coup/nemesis/catalogue"
)

// refusing is a View in which every claim fails.
type refusing struct {
	asking
	asked []nemesis.Resource
}

func (r *refusing) Claim(things ...nemesis.Resource) error {
	r.asked = append(r.asked, things...)
	return errors.New("it is taken")
}
func (r *refusing) Serving() []string { return []string{"n1", "n2", "n3"} }

// Catches a fault that acts before its claim succeeded.
func TestClaimedResourcesAreLeftAlone(t *testing.T) {
	all, err := catalogue.Parse("all,aimed,-reboot,-concurrent-reconfig")
	require.NoError(t, err)
	for _, f := range all {
		if f.Class == nemesis.ClassOperator {
			continue // its admin commands are allowed whatever faults are active
		}
		e := elect(t, 5)
		view := &refusing{asking: asking{leaders{"n1"}, memberOperator{e}}}
		nodes := &watched{memberCluster: e}
		require.NoError(t, f.Check(nodes), f.Name)
		in, out := f.Install(t.Context(), nodes, view, random(1))
		require.Nil(t, in, f.Name)
		require.Equal(t, nemesis.ResultSkipped, out.Result, f.Name)
		require.Equal(t, "it is taken", out.Reason, f.Name)
		require.NotEmpty(t, view.asked, f.Name)
		require.True(t, e.Whole(), "%s left something behind", f.Name)
		require.Zero(t, e.orders, f.Name)
		require.Len(t, e.Nodes(), 5, f.Name)
	}
}

type watched struct{ *memberCluster }

// Catches a membership change that is requested without a majority.
func TestNoAdminCommandWithoutAMajority(t *testing.T) {
	e := elect(t, 5)
	_, out := named("shrink").Install(t.Context(), e, minority{leaders{"n1"}}, random(1))
	require.Equal(t, nemesis.ResultSkipped, out.Result)
	require.Contains(t, out.Reason, "no majority")
	require.Zero(t, e.orders)
}

// minority is a View of a cluster without a majority.
type minority struct{ leaders }

func (minority) Claim(...nemesis.Resource) error { return nil }
func (minority) Serving() []string               { return nil }
