//go:build linux

package netns

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"coup/cluster"
	"coup/cluster/nodes"
	"coup/cluster/packet"
)

const trapPort = 7000

// A trapBench is a network on which n1 and the clients can connect to n2.
type trapBench struct {
	*testing.T
	*packet.Network
	ports    []*port
	listener net.Listener
}

func newTrapBench(t *testing.T) trapBench {
	if !Inside() {
		t.Skip("no network namespaces: ", cluster.RequireCapabilities(Capabilities(t.Context())))
	}
	require.NoError(t, loopbackUp())
	n, err := newNetwork(2)
	t.Cleanup(func() { require.NoError(t, n.close()) })
	require.NoError(t, err)
	members := map[string]packet.Member{}
	for i, p := range n.ports {
		members[fmt.Sprintf("n%d", i+1)] = packet.Member{Address: p.address(), Endpoint: p.agent, Ports: []int{trapPort}}
	}
	b := trapBench{T: t, Network: packet.NewNetwork(members), ports: n.ports}
	require.NoError(t, b.Settle(t.Context(), nodes.SettleBound))
	if err := b.Intercepts(t.Context()); err != nil {
		t.Skip(err)
	}
	require.NoError(t, n.ports[1].Do(func() (err error) {
		b.listener, err = net.Listen("tcp", fmt.Sprint(":", trapPort))
		return err
	}))
	t.Cleanup(func() { _ = b.listener.Close() })
	return b
}

// connect returns both ends of a new connection from n1 or from a client.
func (b trapBench) connect(from string) (near, far net.Conn) {
	dial := func() (err error) {
		near, err = net.Dial("tcp", netip.AddrPortFrom(b.ports[1].address(), trapPort).String())
		return err
	}
	if from == cluster.Clients {
		require.NoError(b, dial())
	} else {
		require.NoError(b, b.ports[0].Do(dial))
	}
	far, err := b.listener.Accept()
	require.NoError(b, err)
	b.Cleanup(func() { _, _ = near.Close(), far.Close() })
	return near, far
}

func (b trapBench) set(t cluster.Trap, from, to string) {
	t.Link, t.Most = cluster.Link{From: from, To: to}, 1
	require.NoError(b, b.SetTraps(b.Context(), []cluster.Trap{t}))
}

func (b trapBench) write(c net.Conn, text string) {
	_, err := io.WriteString(c, text)
	require.NoError(b, err)
}

func (b trapBench) reads(c net.Conn, want string) {
	b.Helper()
	got := make([]byte, len(want))
	require.NoError(b, c.SetReadDeadline(time.Now().Add(20*time.Second)))
	_, err := io.ReadFull(c, got)
	require.NoError(b, err)
	require.Equal(b, want, string(got))
}

// fails requires that the next read returns no data, but an error.
func (b trapBench) fails(c net.Conn, want error) {
	b.Helper()
	patience := 20 * time.Second
	if want == os.ErrDeadlineExceeded {
		patience = 50 * time.Millisecond
	}
	require.NoError(b, c.SetReadDeadline(time.Now().Add(patience)))
	_, err := c.Read(make([]byte, 1))
	require.ErrorIs(b, err, want)
}

// awaitRetransmission waits until a timeout has made the kernel send the oldest unacknowledged segment again.
func (b trapBench) awaitRetransmission(c net.Conn) {
	b.Helper()
	raw, err := c.(*net.TCPConn).SyscallConn()
	require.NoError(b, err)
	timeouts := func() (count uint8) {
		require.NoError(b, raw.Control(func(fd uintptr) {
			info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
			require.NoError(b, err)
			count = info.Retransmits
		}))
		return count
	}
	before := timeouts()
	require.Eventually(b, func() bool { return timeouts() > before }, time.Minute, 10*time.Millisecond)
}

func (b trapBench) awaitCatch(done func(cluster.Catch) bool) {
	b.Helper()
	require.Eventually(b, func() bool {
		all, err := b.Catches(context.Background())
		return err == nil && slices.ContainsFunc(all, done)
	}, 20*time.Second, 10*time.Millisecond)
}

// release releases the only catch, and requires that new connections work afterward.
func (b trapBench) release(from string) cluster.Catch {
	all, err := b.Release(b.Context())
	require.NoError(b, err)
	require.Len(b, all, 1)
	require.True(b, all[0].Released)
	near, far := b.connect(from)
	b.write(near, "free")
	b.reads(far, "free")
	return all[0]
}

// Catches held bytes that arrive early, that block the other direction or other connections, or that die with their
// sender or wait for its retransmissions.
func TestHeldBytesArriveLateInNamespaces(t *testing.T) {
	for _, from := range []string{"n1", cluster.Clients} {
		for _, sender := range []string{"waits", "closes", "aborts", "is reset"} {
			t.Run(from+" "+sender, func(t *testing.T) {
				b := newTrapBench(t)
				near, far := b.connect(from)
				b.set(cluster.Trap{Action: cluster.Hold, ResetSender: sender == "is reset"}, from, "n2")
				b.write(near, "old")
				b.awaitCatch(func(c cluster.Catch) bool { return c.Withheld == 3 })
				switch sender {
				case "waits":
					b.write(far, "back")
					b.reads(near, "back")
				case "aborts": // as the kernel does for a killed process with unread data
					require.NoError(t, near.(*net.TCPConn).SetLinger(0))
					fallthrough
				case "closes":
					require.NoError(t, near.Close())
				default:
					b.fails(near, syscall.ECONNRESET)
				}
				newer, newerFar := b.connect(from)
				b.write(newer, "new")
				b.reads(newerFar, "new")
				b.fails(far, os.ErrDeadlineExceeded)

				// No retransmission could cross the partition.
				cut := []cluster.Link{{From: "n1", To: "n2"}}
				require.NoError(t, b.Cut(t.Context(), cut))
				all, err := b.Release(t.Context())
				require.NoError(t, err)
				b.reads(far, "old")
				require.Len(t, all, 1)
				require.Equal(t, 3, all[0].Late)
				require.Equal(t, sender != "waits", all[0].SenderGone)
				require.NoError(t, b.Restore(t.Context(), cut))
				if sender != "waits" && from == cluster.Clients {
					_, err := far.Read(make([]byte, 1))
					require.NotErrorIs(t, err, os.ErrDeadlineExceeded, "the receiver must learn of the end")
					require.Error(t, err)
				}
			})
		}
	}
}

// Catches held packets that the receiver's kernel discards as stale, because it has sent much in the meantime.
func TestHeldBytesSurviveABusyOtherDirectionInNamespaces(t *testing.T) {
	b := newTrapBench(t)
	near, far := b.connect("n1")
	b.set(cluster.Trap{Action: cluster.Hold}, "n1", "n2")
	b.write(near, "old")
	b.awaitCatch(func(c cluster.Catch) bool { return c.Withheld == 3 })
	go func() { _, _ = io.Copy(io.Discard, near) }()
	require.NoError(t, far.SetWriteDeadline(time.Now().Add(300*time.Millisecond)))
	_, _ = far.Write(make([]byte, 32<<20))
	require.NoError(t, b.Cut(t.Context(), []cluster.Link{{From: "n1", To: "n2"}}))
	all, err := b.Release(t.Context())
	require.NoError(t, err)
	require.Equal(t, 3, all[0].Late)
	b.reads(far, "old")
}

// Catches held packets that the receiver's kernel discards as stale, because a later retransmission was let through.
func TestHeldBytesBehindAGapArriveInNamespaces(t *testing.T) {
	b, cut := newTrapBench(t), []cluster.Link{{From: "n1", To: "n2"}}
	near, far := b.connect("n1")
	b.set(cluster.Trap{Action: cluster.Hold, MinSize: 4}, "n1", "n2")
	require.NoError(t, b.Cut(t.Context(), cut))
	b.write(near, "gap")
	require.NoError(t, b.Restore(t.Context(), cut))
	b.write(near, "held")
	b.awaitCatch(func(c cluster.Catch) bool { return c.Withheld >= 4 })
	b.awaitRetransmission(near)
	require.NoError(t, b.Cut(t.Context(), cut))
	_, err := b.Release(t.Context())
	require.NoError(t, err)
	b.reads(far, "gapheld")
}

// Catches a fault that never heals, because both ends have timed out without sending a reset.
func TestHeldBytesOfASilentlyDeadConnectionInNamespaces(t *testing.T) {
	b, cut := newTrapBench(t), []cluster.Link{{From: "n2", To: "n1"}}
	near, far := b.connect("n1")
	b.set(cluster.Trap{Action: cluster.Hold}, "n1", "n2")
	require.NoError(t, b.Cut(t.Context(), cut))
	for _, c := range []net.Conn{near, far} {
		raw, err := c.(*net.TCPConn).SyscallConn()
		require.NoError(t, err)
		require.NoError(t, raw.Control(func(fd uintptr) {
			require.NoError(t, unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, 100))
		}))
	}
	b.write(near, "old")
	b.fails(near, syscall.ETIMEDOUT)
	b.write(far, "back")
	b.fails(far, syscall.ETIMEDOUT)
	require.NoError(t, b.Restore(t.Context(), cut))
	c := b.release("n1")
	require.True(t, c.ReceiverGone)
	require.Zero(t, c.Late)
}

// Catches bytes that count as delivered although their receiver had gone.
func TestHeldBytesDieWithTheirReceiverInNamespaces(t *testing.T) {
	b := newTrapBench(t)
	near, far := b.connect(cluster.Clients)
	b.set(cluster.Trap{Action: cluster.Hold}, "n2", cluster.Clients)
	b.write(near, "request")
	b.reads(far, "request")
	b.write(far, "response")
	b.awaitCatch(func(c cluster.Catch) bool { return c.Withheld == 8 })
	b.fails(near, os.ErrDeadlineExceeded)
	require.NoError(t, near.Close())
	c := b.release(cluster.Clients)
	require.True(t, c.ReceiverGone)
	require.Zero(t, c.Late)
}

// Catches a request that is lost with its response, a response that arrives, and an end that stays half open.
func TestOnlyTheResponseIsLostInNamespaces(t *testing.T) {
	for _, from := range []string{"n1", cluster.Clients} {
		for _, action := range []cluster.TrapAction{cluster.LoseResponse, cluster.Reset} {
			t.Run(from+" "+string(action), func(t *testing.T) {
				b := newTrapBench(t)
				near, far := b.connect(from)
				b.set(cluster.Trap{Action: action, Skip: 1}, from, "n2")
				b.write(near, "first")
				b.reads(far, "first")
				b.write(far, "passes")
				b.reads(near, "passes")
				b.write(near, "request")
				b.reads(far, "request")
				if action == cluster.LoseResponse {
					b.write(far, "response")
				}
				b.fails(near, syscall.ECONNRESET)
				b.fails(far, syscall.ECONNRESET)
				c := b.release(from)
				require.Equal(t, 7, c.Passed)
				require.True(t, c.SenderGone)
				require.Equal(t, map[cluster.TrapAction]int{cluster.LoseResponse: 8}[action], c.Withheld)
			})
		}
	}
}
