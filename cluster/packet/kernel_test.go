//go:build linux

package packet_test

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/userdata"
	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/cluster/netns"
	"coup/cluster/packet"
)

// TestMain runs the tests in a temporary network namespace if the machine permits it.
func TestMain(m *testing.M) {
	netns.Init()
	if !netns.Inside() && cluster.RequireCapabilities(netns.Capabilities(context.Background())) == nil {
		code, err := netns.Enter()
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			code = 1
		}
		os.Exit(code)
	}
	os.Exit(m.Run())
}

var cut = cluster.Degradation{Kind: packet.Cut}

func newAgent(t *testing.T) *packet.Agent {
	t.Helper()
	if !netns.Inside() {
		t.Skip("no network namespaces: ", cluster.RequireCapabilities(netns.Capabilities(t.Context())))
	}
	agent, err := packet.New()
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, agent.Close()) })
	return agent
}

// Catches healing that flushes rules it did not create, whether they are in other tables or in coup's own table with
// coup's tag.
func TestRestoreLeavesOthersAlone(t *testing.T) {
	agent := newAgent(t)
	conn, err := nftables.New()
	require.NoError(t, err)
	peer, other := netip.MustParseAddr("127.0.0.7"), netip.MustParseAddr("127.0.0.8")
	rule := func(table *nftables.Table, chain string) *nftables.Rule {
		return &nftables.Rule{
			Table: table,
			Chain: conn.AddChain(&nftables.Chain{
				Name: chain, Table: conn.AddTable(table), Type: nftables.ChainTypeFilter,
				Hooknum: nftables.ChainHookPrerouting, Priority: nftables.ChainPriorityRaw,
			}),
			Exprs:    []expr.Any{&expr.Counter{}},
			UserData: userdata.AppendString(nil, userdata.TypeComment, "coup cut "+peer.String()),
		}
	}
	ours := &nftables.Table{Name: "coup", Family: nftables.TableFamilyINet}
	theirs := &nftables.Table{Name: "theirs", Family: nftables.TableFamilyIPv4}
	conn.AddRule(rule(ours, "arriving"))
	conn.AddRule(rule(theirs, "arriving"))
	require.NoError(t, conn.Flush())
	t.Cleanup(func() {
		conn.DelTable(ours)
		conn.DelTable(theirs)
		require.NoError(t, conn.Flush())
	})

	ctx := t.Context()
	require.NoError(t, agent.Disturb(ctx, []packet.Peer{{peer}, {other}}, cut))
	list, err := agent.List(ctx)
	require.NoError(t, err)
	require.Len(t, list, 3, "ours, and the stranger with our tag")
	require.NoError(t, agent.Calm(ctx, []packet.Peer{{peer}}, packet.Cut))
	require.NoError(t, agent.Calm(ctx, []packet.Peer{{other}}, packet.Cut))
	for _, table := range []*nftables.Table{ours, theirs} {
		left, err := conn.GetRules(table, &nftables.Chain{Name: "arriving", Table: table})
		require.NoError(t, err)
		left = slices.DeleteFunc(left, func(r *nftables.Rule) bool { return len(r.UserData) == 0 }) // exemptions
		require.Len(t, left, 1, table.Name)
	}
}

// Catches cuts that drop nothing or too much, wrong drop counts, and probes that count as received although they never
// arrived.
func TestCutDropsByAddress(t *testing.T) {
	agent := newAgent(t)
	ctx := t.Context()
	self, stranger := netip.MustParseAddr("127.0.0.1"), netip.MustParseAddr("127.0.0.9")
	passes := func(nonces ...uint64) int {
		require.NoError(t, agent.Send(ctx, self, nonces))
		n, err := agent.Received(ctx, nonces, 200*time.Millisecond)
		require.NoError(t, err)
		return n.Count
	}
	require.Equal(t, 3, passes(1, 2, 3))
	n, err := agent.Received(ctx, []uint64{3, 4}, 0)
	require.NoError(t, err)
	require.Equal(t, 1, n.Count, "4 was never sent")

	require.NoError(t, agent.Disturb(ctx, []packet.Peer{{stranger}}, cut))
	require.Equal(t, 2, passes(5, 6), "another address is cut")
	require.NoError(t, agent.Disturb(ctx, []packet.Peer{{self}}, cut))
	require.Equal(t, 0, passes(7, 8))
	list, err := agent.List(ctx)
	require.NoError(t, err)
	require.Len(t, list, 2)
	require.Equal(t, packet.Dropped{From: stranger}, list[1])
	require.Equal(t, self, list[0].From)
	// This is a lower bound because a busy machine has counted two additional packets of unknown origin.
	require.GreaterOrEqual(t, list[0].Packets, uint64(3), "two, and the one behind which they queue up")

	require.ErrorContains(t, agent.Disturb(ctx, []packet.Peer{{self}}, cut), "already active")
	require.ErrorContains(t, agent.Calm(ctx, []packet.Peer{{self}, {netip.MustParseAddr("127.0.0.3")}}, packet.Cut), "not active")
	require.Equal(t, 0, passes(9), "a refused restore restores nothing")
	require.NoError(t, agent.Calm(ctx, []packet.Peer{{self}, {stranger}}, packet.Cut))
	require.Equal(t, 2, passes(10, 11))
	require.ErrorContains(t, agent.Calm(ctx, []packet.Peer{{self}}, packet.Cut), "not active")
}

// Catches a healthy link that cannot be proven healthy because its fault failed before any connection was established.
func TestLinkWithoutAConnectionIsHealthy(t *testing.T) {
	agent := newAgent(t)
	ctx, self := t.Context(), netip.MustParseAddr("127.0.0.1")
	for range 2 {
		standing, err := agent.Talk(ctx, self, false)
		require.NoError(t, err)
		require.Equal(t, cluster.Carries, standing)
	}
	refuse := cluster.Degradation{Kind: cluster.Refuse}
	other := netip.MustParseAddr("127.0.0.2")
	require.NoError(t, agent.Disturb(ctx, []packet.Peer{{self}, {other}}, refuse))
	standing, err := agent.Talk(ctx, other, false)
	require.NoError(t, err)
	require.Equal(t, cluster.Refused, standing, "a connection that never stood must not prove the fault")
	require.NoError(t, agent.Calm(ctx, []packet.Peer{{self}, {other}}, refuse.Kind))
}

// Catches rules for a large cluster that are only partly installed, or remain after healing. The kernel's responses to
// all of them do not fit in one buffer.
func TestTwoHundredPeers(t *testing.T) {
	agent := newAgent(t)
	ctx := t.Context()
	var peers []packet.Peer
	for i := range 200 {
		peers = append(peers, packet.Peer{netip.AddrFrom4([4]byte{127, 0, 7, byte(1 + i)})})
	}
	require.NoError(t, agent.Disturb(ctx, peers, cut))
	list, err := agent.List(ctx)
	require.NoError(t, err)
	require.Len(t, list, len(peers))
	for _, d := range []cluster.Degradation{{Kind: cluster.Silence}, {Kind: cluster.Refuse},
		{Kind: cluster.Limit, Rate: 100}, {Kind: cluster.Loss, Share: 0.5}} {
		require.NoError(t, agent.Disturb(ctx, peers, d), d.Kind)
		require.ErrorContains(t, agent.Disturb(ctx, peers, d), "already", d.Kind)
		require.NoError(t, agent.Calm(ctx, peers, d.Kind), d.Kind)
		require.ErrorContains(t, agent.Calm(ctx, peers, d.Kind), "is not active", d.Kind)
	}
	require.NoError(t, agent.Calm(ctx, peers, packet.Cut))
	list, err = agent.List(ctx)
	require.NoError(t, err)
	require.Empty(t, list)
}

// Catches a probe port that is open on the other networks of a real machine.
func TestAnAgentListensOnlyAtItsAddress(t *testing.T) {
	if !netns.Inside() {
		t.Skip("no network namespaces: ", cluster.RequireCapabilities(netns.Capabilities(t.Context())))
	}
	own, other := netip.MustParseAddr("127.0.0.5"), netip.MustParseAddr("127.0.0.6")
	agent, err := packet.NewAt(own)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, agent.Close()) })
	ctx := t.Context()
	require.NoError(t, agent.Send(ctx, other, []uint64{1}))
	require.NoError(t, agent.Send(ctx, own, []uint64{2}))
	arrived, err := agent.Received(ctx, []uint64{2}, time.Minute)
	require.NoError(t, err)
	require.Equal(t, 1, arrived.Count)
	arrived, err = agent.Received(ctx, []uint64{1}, 0)
	require.NoError(t, err)
	require.Zero(t, arrived.Count)
	require.NoError(t, agent.Connect(ctx, own))
	require.ErrorContains(t, agent.Connect(ctx, other), "refused")
}
