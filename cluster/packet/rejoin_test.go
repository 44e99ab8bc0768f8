package packet

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
)

// honest is a recorder that receives nothing while it has any peer cut off.
type honest struct{ *recorder }

func (h honest) Received(ctx context.Context, nonces []uint64, wait time.Duration) (Arrived, error) {
	h.mu.Lock()
	cut := len(h.cut) > 0
	h.mu.Unlock()
	if cut {
		return Arrived{}, nil
	}
	return h.recorder.Received(ctx, nonces, wait)
}

// Catches a cut that is lost when its node restarts, one that hits the new owner of the node's old address, and one
// that leaves a second network open.
func TestCutsFollowANodeThatReturns(t *testing.T) {
	address := netip.MustParseAddr
	a, b, later := newRecorder(), newRecorder(), newRecorder()
	front, back := address("10.0.0.2"), address("10.1.0.2")
	s := NewNetwork(map[string]Member{
		"n1": {Address: address("10.0.0.1"), Networks: map[string]netip.Addr{"x": address("10.0.0.1"),
			"y": address("10.1.0.1")}, Endpoint: honest{a}},
		"n2": {Address: front, Networks: map[string]netip.Addr{"x": front, "y": back}, Endpoint: honest{b}},
	})
	cuts := func(r *recorder) []string {
		var all []string
		for at := range maps.Keys(r.cut) {
			all = append(all, at.String())
		}
		slices.Sort(all)
		return all
	}
	into, out := cluster.Link{From: "n1", To: "n2"}, cluster.Link{From: "n2", To: "n1"}
	both := []cluster.Link{into, out}
	require.NoError(t, s.Cut(t.Context(), both))
	require.ErrorContains(t, s.Cut(t.Context(), both), "already cut")
	require.Equal(t, []string{"10.0.0.2", "10.1.0.2"}, cuts(a))
	require.Equal(t, []string{"10.0.0.1", "10.1.0.1"}, cuts(b))

	require.NoError(t, s.Lose(t.Context(), "n2"))
	require.Empty(t, cuts(a))
	probes, err := s.Probe(t.Context(), both)
	require.NoError(t, err)
	require.Equal(t, []int{0, 0}, []int{probes[0].Received, probes[1].Received})

	moved := Member{Address: address("10.0.0.9"), Networks: map[string]netip.Addr{"x": address("10.0.0.9")},
		Endpoint: honest{later}}
	require.NoError(t, s.Return(t.Context(), "n2", moved, time.Minute))
	require.Equal(t, []string{"10.0.0.9"}, cuts(a))
	require.Equal(t, []string{"10.0.0.1", "10.1.0.1"}, cuts(later))

	require.NoError(t, s.Lose(t.Context(), "n2"))
	require.NoError(t, s.Restore(t.Context(), both), "what is healed meanwhile does not come back")
	again := newRecorder()
	require.NoError(t, s.Return(t.Context(), "n2", Member{Address: front, Endpoint: honest{again}}, time.Minute))
	require.Empty(t, cuts(again))
	require.Empty(t, cuts(a))
}

// Catches a re-added node that waits for links which a partition has cut, and so prevents the partition from being
// healed.
func TestANodeJoinsDuringAPartition(t *testing.T) {
	address := netip.MustParseAddr
	members := map[string]Member{
		"n1": {Address: address("10.0.0.1"), Endpoint: honest{newRecorder()}},
		"n2": {Address: address("10.0.0.2"), Endpoint: honest{newRecorder()}},
	}
	n := NewNetwork(maps.Clone(members))
	cut := []cluster.Link{{From: "n1", To: "n2"}}
	require.NoError(t, n.Cut(t.Context(), cut))
	n.Leave("n2")
	require.NoError(t, n.Join(t.Context(), "n2", members["n2"], 300*time.Millisecond))
	require.NoError(t, n.Restore(t.Context(), cut))
}

// unheard is an agent that applies a cut but whose response is lost.
type unheard struct{ *recorder }

func (u unheard) Disturb(ctx context.Context, peers []Peer, d cluster.Degradation) error {
	return errors.Join(u.recorder.Disturb(ctx, peers, d), errors.New("no answer"))
}

// Catches a cut that is never healed because the response that confirmed it was lost.
func TestACutThatSeemedToFailIsRestored(t *testing.T) {
	end := newRecorder()
	n := NewNetwork(map[string]Member{"n1": {Address: one, Endpoint: newRecorder()}, "n2": {Address: two, Endpoint: unheard{end}}})
	link := []cluster.Link{{From: "n1", To: "n2"}}
	require.ErrorContains(t, n.Cut(t.Context(), link), "no answer")
	require.NotEmpty(t, end.cut)
	require.NoError(t, n.Restore(t.Context(), link))
	require.Empty(t, end.cut)
}
