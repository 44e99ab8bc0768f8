package nodes

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/cluster/packet"
)

// bare is a Host that runs nothing.
type bare struct {
	Host   // nil, because no other method is called
	refuse error
	stuck  error // returned for a pause
	state  string
	began  []cluster.Launch
}

func (*bare) Reached() cluster.Node        { return cluster.Node{Address: "here"} }
func (*bare) Member() packet.Member        { return packet.Member{} }
func (*bare) Folders() (data, kept string) { return "data", "kept" }

func (b *bare) Start(_ context.Context, l cluster.Launch) error {
	b.began = append(b.began, l)
	b.state = "running"
	return b.refuse
}

func (b *bare) State(context.Context) (cluster.ProcessState, error) {
	return cluster.ProcessState{State: b.state}, nil
}

func (b *bare) Kill(context.Context) error {
	if b.state == "dead" {
		return os.ErrProcessDone
	}
	b.state = "dead"
	return nil
}

func (b *bare) Pause(context.Context) error { return b.stuck }

func (*bare) SetBack(context.Context, map[string][]byte) error { return nil }

// Catches a missing image that is reported once per node, and an error that hides another.
func TestEachReasonIsReportedOnce(t *testing.T) {
	c := New[*bare]("trial", cluster.Options{Nodes: 5})
	missing, broken := errors.New("no such image"), errors.New("no such disk")
	c.Place([]*bare{{refuse: missing}, {refuse: missing}, {refuse: broken}, {}, {refuse: missing}})
	err := c.Launch(t.Context())
	require.ErrorIs(t, err, missing)
	require.ErrorIs(t, err, broken)
	require.Equal(t, 2, strings.Count(err.Error(), "start n"), err)
}

// Catches files that are changed while their node runs, and a node that mistakes older files for a fresh start, which
// for NATS means a different name.
func TestDiskChangesNeedADeadNode(t *testing.T) {
	c, n := New[*bare]("trial", cluster.Options{Nodes: 1}), &bare{}
	c.Place([]*bare{n})
	require.NoError(t, c.Launch(t.Context()))
	require.EqualError(t, c.SetBack(t.Context(), "n1", nil), "trial: set back n1: it runs")
	require.EqualError(t, c.Restart(t.Context(), "n1"), "trial: restart n1: it runs")
	require.NoError(t, c.Kill(t.Context(), "n1"))
	require.ErrorIs(t, c.Kill(t.Context(), "n1"), os.ErrProcessDone)
	require.NoError(t, c.SetBack(t.Context(), "n1", nil))
	require.NoError(t, c.Restart(t.Context(), "n1"))
	require.Zero(t, n.began[1].Wiped)
	require.Equal(t, 1, c.Nodes()[0].Wiped)
	require.Equal(t, []cluster.Member{{ID: "n1", Address: "here"}}, n.began[1].Peers)
	require.ErrorContains(t, c.Kill(t.Context(), "n2"), "no such node")
}

// Catches a node that stays frozen after the run because the Docker daemon does not know that it is frozen.
func TestFrozenNodeIsRestarted(t *testing.T) {
	c, n := New[*bare]("trial", cluster.Options{Nodes: 1}), &bare{}
	c.Place([]*bare{n})
	require.NoError(t, c.Launch(t.Context()))
	n.stuck = errors.New("the engine is gone")
	require.Error(t, c.Pause(t.Context(), "n1"))
	require.Len(t, n.began, 1)
	n.stuck = fmt.Errorf("%w: late", ErrFrozen)
	require.ErrorIs(t, c.Pause(t.Context(), "n1"), ErrFrozen)
	require.Len(t, n.began, 2)
	require.Equal(t, "running", n.state)
}

// withService is software with two services.
type withService struct{ cluster.Software }

func (withService) Traits() cluster.Traits {
	return cluster.Traits{Services: []string{"gate", "store"}}
}

// Catches an action that is applied to a different service than the one named.
func TestServicesAreNotNodes(t *testing.T) {
	c := New[*bare]("trial", cluster.Options{Nodes: 2, Software: withService{}})
	hosts := []*bare{{}, {}, {}, {}}
	c.Place(hosts)
	require.NoError(t, c.Launch(t.Context()))
	for i, id := range []string{"n1", "n2", "gate", "store"} {
		require.NoError(t, c.Kill(t.Context(), id))
		for j, h := range hosts {
			require.Equal(t, j <= i, h.state == "dead", "%s after %s", c.Names()[j], id)
		}
	}
}
