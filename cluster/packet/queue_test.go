//go:build linux

package packet

import (
	"net"
	"net/netip"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"

	"coup/cluster"
)

// fifo returns a queueing discipline that every kernel supports.
func fifo(attrs netlink.QdiscAttrs, _ cluster.Degradation) netlink.Qdisc {
	return &netlink.GenericQdisc{QdiscAttrs: attrs, QdiscType: "pfifo"}
}

// Catches packets that bypass the queue for their destination or use another destination's, and queues that are left
// behind. Package netns tests netem itself, if the kernel has it.
func TestQueuesAreOfOneDestination(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("not inside a network namespace of its own")
	}
	q, err := openQueues()
	require.NoError(t, err)
	defer q.close()
	lo, err := q.handle.LinkByName("lo")
	require.NoError(t, err)
	require.NoError(t, q.handle.LinkSetUp(lo))
	q.queue = fifo
	peers := []Peer{{netip.MustParseAddr("127.0.0.7"), netip.MustParseAddr("::1")}, {netip.MustParseAddr("127.0.0.8")}}
	delay := cluster.Degradation{Kind: cluster.Delay}
	if err := q.add(peers, delay); err != nil {
		t.Skip("this kernel has no sch_htb or cls_u32: ", err)
	}
	require.ErrorContains(t, q.add(peers[:1], delay), "already has the fault delay")
	require.ErrorContains(t, q.remove(peers, cluster.Reorder), "not active")

	passed := func() (packets []uint32) {
		classes, err := q.handle.ClassList(lo, netlink.MakeHandle(root, 0))
		require.NoError(t, err)
		require.Len(t, classes, 2)
		for _, c := range classes {
			packets = append(packets, c.Attrs().Statistics.Basic.Packets)
		}
		return packets
	}
	say := func(from, to string, times int) {
		conn, err := net.ListenPacket("udp", net.JoinHostPort(from, "0"))
		require.NoError(t, err)
		defer conn.Close()
		for range times {
			_, err := conn.WriteTo([]byte("x"), &net.UDPAddr{IP: net.ParseIP(to), Port: 9})
			require.NoError(t, err)
		}
	}
	say("127.0.0.1", "127.0.0.7", 3)
	say("127.0.0.1", "127.0.0.9", 5)
	require.ElementsMatch(t, []uint32{3, 0}, passed())
	if _, err := os.Stat("/proc/sys/net/ipv6"); err == nil {
		ear, err := net.ListenPacket("udp", "[::1]:9") // without a listener, the kernel would respond
		require.NoError(t, err)
		defer ear.Close()
		say("::1", "::1", 2)
		require.ElementsMatch(t, []uint32{5, 0}, passed())
	}

	require.NoError(t, q.remove(peers[:1], cluster.Delay))
	classes, err := q.handle.ClassList(lo, netlink.MakeHandle(root, 0))
	require.NoError(t, err)
	require.Len(t, classes, 1)
	require.NoError(t, q.remove(peers[1:], cluster.Delay))
	left, err := q.handle.QdiscList(lo)
	require.NoError(t, err)
	for _, queue := range left {
		require.Zero(t, queue.Attrs().Handle, queue.Type())
	}

	// Broadcast and multicast packets are delayed along with the packets to any one of their recipients.
	wire := &netlink.Veth{Name: "many0", PeerName: "many1"}
	require.NoError(t, q.handle.LinkAdd(wire))
	defer func() { require.NoError(t, q.handle.LinkDel(wire)) }()
	address := &net.IPNet{IP: net.IP{10, 78, 0, 1}, Mask: net.CIDRMask(24, 32)}
	require.NoError(t, q.handle.AddrAdd(wire, &netlink.Addr{IPNet: address}))
	require.NoError(t, q.handle.LinkSetUp(wire))
	require.NoError(t, q.handle.LinkSetUp(&netlink.Device{Name: "many1"}))
	there := []Peer{{netip.MustParseAddr("10.78.0.7")}}
	require.NoError(t, q.add(there, delay))
	for _, many := range []string{"10.78.0.255", "224.0.0.1"} {
		before, err := q.handle.ClassList(wire, netlink.MakeHandle(root, 0))
		require.NoError(t, err)
		say("10.78.0.1", many, 50)
		after, err := q.handle.ClassList(wire, netlink.MakeHandle(root, 0))
		require.NoError(t, err)
		require.GreaterOrEqual(t, after[0].Attrs().Statistics.Basic.Packets,
			before[0].Attrs().Statistics.Basic.Packets+50, many)
	}
	require.NoError(t, q.remove(there, cluster.Delay))

	// A queue that coup did not create is left in place.
	theirs := &netlink.Tbf{LinkIndex: lo.Attrs().Index, Handle: netlink.MakeHandle(7, 0),
		Parent: netlink.HANDLE_ROOT, Rate: 1e9, Limit: 1e6, Buffer: 1e6}
	require.NoError(t, q.handle.QdiscAdd(theirs))
	defer func() { require.NoError(t, q.handle.QdiscDel(theirs)) }()
	require.ErrorContains(t, q.add(peers, delay), "coup did not create: tbf")
}
