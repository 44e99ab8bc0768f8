package memory

import (
	"context"
	"io"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
)

// connected returns a network of two hosts, and both ends of a connection between them.
func connected(t *testing.T) (n *Network, ours, theirs net.Conn) {
	n = NewNetwork(1)
	l, err := n.Listen("127.77.0.2", ":80")
	require.NoError(t, err)
	ours, err = n.dial(t.Context(), "127.77.0.1", "127.77.0.2:80")
	require.NoError(t, err)
	theirs, err = l.Accept()
	require.NoError(t, err)
	return n, ours, theirs
}

var there = cluster.Link{From: "127.77.0.1", To: "127.77.0.2"}

// Catches a cut link that lets data through, a cut that also blocks the opposite direction, and a restored link that
// loses data.
func TestACutLinkKeepsWhatWasWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, ours, theirs := connected(t)
		n.Cut(true, there)
		_, err := io.WriteString(ours, "to")
		require.NoError(t, err)
		require.NoError(t, ours.SetReadDeadline(time.Now().Add(time.Second)))
		_, err = io.WriteString(theirs, "back")
		require.NoError(t, err)
		back := make([]byte, 4)
		_, err = io.ReadFull(ours, back)
		require.NoError(t, err)
		require.Equal(t, "back", string(back))
		require.NoError(t, theirs.SetReadDeadline(time.Now().Add(time.Minute)))
		_, err = theirs.Read(back)
		var timeout net.Error
		require.ErrorAs(t, err, &timeout)
		require.True(t, timeout.Timeout())
		require.NoError(t, ours.Close())
		require.NoError(t, theirs.SetReadDeadline(time.Time{}))
		time.AfterFunc(time.Minute, func() { n.Cut(false, there) })
		all, err := io.ReadAll(theirs)
		require.NoError(t, err)
		require.Equal(t, "to", string(all))
	})
}

// Catches a dead host that still responds, and clients that never learn that it died.
func TestADeadHostClosesItsConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, ours, theirs := connected(t)
		n.kill("127.77.0.2")
		_, err := theirs.Write([]byte("late"))
		require.ErrorIs(t, err, net.ErrClosed)
		_, err = ours.Read(make([]byte, 1))
		require.ErrorIs(t, err, io.EOF)
		_, err = ours.Write([]byte("late"))
		require.NoError(t, err, "only the response to this write shows that the peer is gone")
		time.Sleep(time.Second)
		_, err = ours.Write([]byte("late"))
		require.ErrorIs(t, err, syscall.EPIPE)
		_, err = n.dial(t.Context(), "127.77.0.1", "127.77.0.2:80")
		require.ErrorIs(t, err, syscall.ECONNREFUSED)
	})
}

// Catches a degradation that has no effect on a link, or that is never removed.
func TestDegradedLinks(t *testing.T) {
	for _, d := range []cluster.Degradation{
		{Kind: cluster.Loss, Share: 0.3}, {Kind: cluster.Delay, Delay: 300 * time.Millisecond},
	} {
		t.Run(string(d.Kind), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := New(cluster.Options{Nodes: 2, Seed: 1}, 0, nil)
				links := []cluster.Link{{From: "n1", To: "n2"}}
				c.net.Listen("127.77.0.2", ":80")
				took := func() time.Duration {
					begun := time.Now()
					for range 20 {
						to, err := c.net.dial(t.Context(), "127.77.0.1", "127.77.0.2:80")
						require.NoError(t, err)
						require.NoError(t, to.Close())
					}
					return time.Since(begun)
				}
				well := took()
				require.NoError(t, c.Degrade(t.Context(), links, d))
				require.Error(t, c.Degrade(t.Context(), links, d))
				require.Greater(t, took(), 4*well)
				require.NoError(t, c.Repair(t.Context(), links, d.Kind))
				require.Less(t, took(), 2*well)
			})
		})
	}
}

// Catches a connection that stays dead long after its link has been repaired.
func TestAConnectionRecoversFromPacketLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, ours, theirs := connected(t)
		bad := n.link(there.From, there.To).bad
		bad[cluster.Loss] = cluster.Degradation{Kind: cluster.Loss, Share: 1}
		for range 2000 {
			_, err := ours.Write([]byte{1})
			require.NoError(t, err)
		}
		time.Sleep(10 * time.Second)
		n.mu.Lock()
		clear(bad)
		n.mu.Unlock()
		repaired := time.Now()
		_, err := io.ReadFull(theirs, make([]byte, 2000))
		require.NoError(t, err)
		require.Less(t, time.Since(repaired), 10*time.Second)
	})
}

func TestTimeoutsAcrossAPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, ours, _ := connected(t)
		n.Cut(true, there)
		ctx, cancel := context.WithTimeout(t.Context(), 1500*time.Millisecond)
		defer cancel()
		begun := time.Now()
		_, err := n.dial(ctx, there.From, there.To+":80")
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.Equal(t, 1500*time.Millisecond, time.Since(begun))
		_, err = n.dial(t.Context(), there.From, there.To+":80")
		require.ErrorIs(t, err, syscall.ETIMEDOUT)

		begun = time.Now()
		_, err = ours.Write(make([]byte, defaultBuffer+1))
		require.ErrorIs(t, err, syscall.ETIMEDOUT)
		require.InDelta(t, 15, time.Since(begun).Minutes(), 1)
	})
}
