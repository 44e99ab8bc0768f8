//go:build linux

package packet

import (
	"net/netip"
	"testing"
	"time"

	"github.com/google/nftables/expr"
	"github.com/mdlayher/netlink"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"coup/cluster"
)

// Catches a cut that fails halfway and remains in part, or whose unread responses confuse the next request.
func TestRulesAreInstalledAtomically(t *testing.T) {
	r := openRules()
	defer r.close()
	if err := r.ensureChain(r.arriving); err != nil {
		t.Skip("no packet rules here: ", err)
	}
	var peers []Peer
	for i := range 3 * perBatch {
		peers = append(peers, Peer{netip.AddrFrom4([4]byte{127, 0, 8, byte(1 + i)})})
	}
	bad := map[netip.Addr]bool{peers[2*perBatch+1][0]: true, peers[2*perBatch+2][0]: true}
	for range 3 {
		err := r.add(Cut, peers, func(p Peer) []line {
			if bad[p[0]] {
				return []line{{r.arriving, []expr.Any{&expr.Limit{Type: expr.LimitTypePkts}}}} // the kernel refuses a rate of 0
			}
			return []line{{r.arriving, []expr.Any{&expr.Counter{}}}}
		})
		require.Error(t, err)
		left, err := r.list()
		require.NoError(t, err)
		require.Empty(t, left)
		require.Empty(t, r.made)
		require.NoError(t, r.disturb(peers, cluster.Degradation{Kind: Cut}))
		require.NoError(t, r.remove(Cut, peers))
	}
}

// An expired read deadline stands in for a goroutine that a busy machine did not schedule in time.
func TestDrainDoesNotDependOnTime(t *testing.T) {
	r := openRules()
	defer r.close()
	if err := r.ensureChain(r.arriving); err != nil {
		t.Skip("no packet rules here: ", err)
	}
	for range 3 {
		_, err := r.socket.Send(netlink.Message{
			Header: netlink.Header{Type: unix.NFNL_SUBSYS_NFTABLES<<8 | unix.NFT_MSG_GETGEN, Flags: netlink.Request},
			Data:   make([]byte, 4),
		})
		require.NoError(t, err)
	}
	require.NoError(t, r.socket.SetReadDeadline(time.Now().Add(-time.Second)))
	r.drain()
	require.NoError(t, r.socket.SetReadDeadline(time.Time{}))
	peers := []Peer{{netip.MustParseAddr("127.0.9.1")}}
	require.NoError(t, r.disturb(peers, cluster.Degradation{Kind: Cut}))
	require.NoError(t, r.remove(Cut, peers))
}
