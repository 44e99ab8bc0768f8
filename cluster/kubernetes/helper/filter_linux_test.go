package helper

import (
	"crypto/rand"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"coup/cluster"
	"coup/cluster/packet"
)

// becomePod runs the test again in a network namespace of its own, and reports whether this is that run.
func becomePod(t *testing.T) bool {
	if os.Getenv(roleVariable) != "" {
		return true
	}
	t.Parallel()
	inside := exec.Command(os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
	inside.Env = append(os.Environ(), roleVariable+"=network")
	inside.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWUSER | syscall.CLONE_NEWNET,
		UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}}}
	output, err := inside.CombinedOutput()
	if inside.ProcessState == nil {
		t.Skip("this machine cannot create a network namespace:", err)
	}
	require.NoError(t, err, "%s", output)
	if skipped.Match(output) {
		t.Skipf("%s", output)
	}
	return false
}

var skipped = regexp.MustCompile(`(?m)^--- SKIP`)

// A subnet has the addresses of one IP version. All but the pod's are in a second network namespace.
type subnet struct{ pod, peer, stranger netip.Addr }

// A wire connects the test's namespace with another one. Each address has echo servers on echoPorts.
type wire struct {
	*testing.T
	outside      *packet.Namespace
	subnets      []subnet
	pod, peers   []netip.Addr
	silentWrites bool // a dropped datagram must not make its system call fail
}

const apiPort, dnsPort = 6443, 53

var echoPorts = []uint16{apiPort, dnsPort, WitnessPort}

func newWire(t *testing.T) *wire {
	outside, err := packet.NewNamespace()
	if err == nil {
		err = netlink.LinkAdd(&netlink.Veth{Name: "eth0", PeerName: "eth1",
			PeerNamespace: netlink.NsFd(outside.Fd()), PeerTxQLen: -1})
	}
	if err != nil {
		t.Skip("this machine cannot connect two network namespaces:", err)
	}
	w := &wire{T: t, outside: outside}
	var others []netip.Addr
	for _, prefix := range []string{"10.9.0.", "fd00::"} {
		if _, err := os.Stat("/proc/self/net/if_inet6"); err == nil || prefix == "10.9.0." {
			first := netip.MustParseAddr(prefix + "1")
			s := subnet{first, first.Next(), first.Next().Next()}
			w.subnets, w.pod, w.peers = append(w.subnets, s), append(w.pod, s.pod), append(w.peers, s.peer)
			others = append(others, s.peer, s.stranger)
		}
	}
	require.NoError(t, netlink.LinkSetUp(&netlink.Device{Index: 1}))
	require.NoError(t, serveEchoes("eth0", w.pod))
	require.NoError(t, outside.Do(func() error { return serveEchoes("eth1", others) }))
	return w
}

func serveEchoes(device string, addresses []netip.Addr) error {
	l, err := netlink.LinkByName(device)
	if err == nil {
		err = netlink.LinkSetUp(l)
	}
	if err != nil {
		return err
	}
	for _, a := range addresses {
		if err := netlink.AddrAdd(l, &netlink.Addr{Flags: unix.IFA_F_NODAD,
			IPNet: &net.IPNet{IP: a.AsSlice(), Mask: net.CIDRMask(a.BitLen()-8, a.BitLen())}}); err != nil {
			return err
		}
		for _, port := range echoPorts {
			at := netip.AddrPortFrom(a, port).String()
			stream, err := net.Listen("tcp", at)
			if err != nil {
				return err
			}
			go accept(stream, func(c net.Conn) { _, _ = io.Copy(c, c) })
			datagrams, err := net.ListenPacket("udp", at)
			if err != nil {
				return err
			}
			go func() {
				for buffer := make([]byte, 64); ; {
					n, from, _ := datagrams.ReadFrom(buffer)
					arrived.Store(string(buffer[:n]), true)
					_, _ = datagrams.WriteTo(buffer[:n], from)
				}
			}()
		}
	}
	return nil
}

// arrived holds the datagrams that any echo server has received.
var arrived sync.Map

func patience(open bool) time.Duration {
	return map[bool]time.Duration{true: time.Minute, false: 50 * time.Millisecond}[open]
}

func (w *wire) dial(network string, from, to netip.Addr, port uint16, open bool) (c net.Conn, err error) {
	dialer := net.Dialer{Timeout: patience(open), LocalAddr: &net.TCPAddr{IP: from.AsSlice()}}
	if network == "udp" {
		dialer.LocalAddr = &net.UDPAddr{IP: from.AsSlice()}
	}
	dial := func() error { c, err = dialer.Dial(network, netip.AddrPortFrom(to, port).String()); return err }
	if slices.Contains(w.pod, from) {
		err = dial()
	} else {
		err = w.outside.Do(dial)
	}
	return c, err
}

// echoes reports whether a message comes back, and whether it arrived as a datagram.
func (w *wire) echoes(c net.Conn, open bool) (back, there bool) {
	message := rand.Text()
	_ = c.SetDeadline(time.Now().Add(patience(open)))
	_, err := io.WriteString(c, message)
	if w.silentWrites {
		require.NoError(w, err)
	}
	if err == nil {
		_, err = io.ReadFull(c, make([]byte, len(message)))
	}
	_, there = arrived.Load(message)
	return err == nil, there
}

// expect checks whether a request gets its response, and returns whether its datagram arrived.
func (w *wire) expect(open bool, network string, from, to netip.Addr, port uint16) (there bool) {
	w.Helper()
	back := false
	c, err := w.dial(network, from, to, port, open)
	if err == nil {
		defer c.Close()
		back, there = w.echoes(c, open)
	}
	require.Equal(w, open, back, "%s from %s to %s, port %d: %v", network, from, to, port, err)
	return there
}

// checkRules checks the meaning of Rules. No rule names the stranger, which therefore stands for every address by which
// a pod may reach the API server: its Service, its own, or whatever a socket load balancer substitutes.
func (w *wire) checkRules(f *filter) {
	var established []net.Conn
	for _, s := range w.subnets {
		c, err := w.dial("tcp", s.pod, s.stranger, apiPort, true)
		require.NoError(w, err)
		established = append(established, c)
	}
	require.NoError(w, f.setRules(Rules{Blocked: true, Peers: w.peers, DNS: true}))
	for i, s := range w.subnets {
		back, _ := w.echoes(established[i], false)
		require.False(w, back, "an established connection of %s", s.pod)
		for _, network := range []string{"tcp", "udp"} {
			require.False(w, w.expect(false, network, s.pod, s.stranger, apiPort))
			require.False(w, w.expect(false, network, s.stranger, s.pod, apiPort))
			w.expect(true, network, s.pod, s.peer, apiPort)
			w.expect(true, network, s.peer, s.pod, apiPort)
			w.expect(true, network, s.pod, s.stranger, dnsPort)
			w.expect(true, network, s.pod, s.pod, apiPort) // as coup's clients do
		}
		w.expect(false, "tcp", s.stranger, s.pod, dnsPort)
		w.expect(false, "tcp", s.pod, s.peer, WitnessPort)
		w.expect(false, "tcp", s.peer, s.pod, WitnessPort)
	}
	require.NoError(w, f.setRules(Rules{Blocked: true, Peers: w.peers, Muted: w.peers}))
	for _, s := range w.subnets {
		w.expect(false, "udp", s.pod, s.stranger, dnsPort)
		w.expect(false, "tcp", s.pod, s.peer, apiPort)
		w.expect(true, "udp", s.pod, s.peer, apiPort)
	}
	require.NoError(w, f.setRules(Rules{}))
	for _, s := range w.subnets {
		w.expect(true, "tcp", s.pod, s.stranger, apiPort)
		w.expect(true, "tcp", s.pod, s.peer, WitnessPort)
	}
	require.NoError(w, f.setRules(Rules{Blocked: true}))
	require.NoError(w, clearRules())
	w.expect(true, "tcp", w.subnets[0].pod, w.subnets[0].stranger, apiPort)
}

func TestNFTablesBlocksEveryAddressButThePeersInNamespaces(t *testing.T) {
	if !becomePod(t) {
		return
	}
	w := newWire(t)
	if err := checkNFTables(); err != nil {
		t.Skip("this kernel lacks nf_tables:", err)
	}
	// Another program's ingress qdisc rules out traffic control, as a missing module does.
	eth0, err := netlink.LinkByName("eth0")
	require.NoError(t, err)
	_ = netlink.QdiscAdd(&netlink.Ingress{QdiscAttrs: *clsact(eth0).Attrs()})
	f, err := newFilter()
	require.NoError(t, err)
	require.Equal(t, "nf_tables", f.name)
	w.checkRules(f)
}

func TestPartitionsNeedNoNFTablesInNamespaces(t *testing.T) {
	if !becomePod(t) {
		return
	}
	w := newWire(t)
	w.silentWrites = true
	hideNetfilter(t)
	require.NoError(t, clearRules())
	a, err := newPodAgent()
	require.NoError(t, err)
	if a.filter == nil {
		t.Skip("this kernel lacks sch_ingress or cls_bpf:", a.noFilter)
	}
	features, err := a.Features(t.Context())
	require.NoError(t, err)
	require.NoError(t, cluster.RequireCapabilities(features))
	require.Error(t, packet.Offers(features, cluster.Loss))

	peers := []packet.Peer{w.peers}
	require.NoError(t, a.Disturb(t.Context(), peers, cluster.Degradation{Kind: packet.Cut}))
	require.ErrorContains(t, a.Disturb(t.Context(), peers, cluster.Degradation{Kind: packet.Cut}), "already active")
	require.NoError(t, a.filter.setRules(Rules{}))
	cuts, err := a.List(t.Context())
	require.NoError(t, err)
	require.Equal(t, []packet.Dropped{{From: w.peers[0]}}, cuts)
	for _, s := range w.subnets {
		require.False(t, w.expect(false, "udp", s.peer, s.pod, apiPort))
		w.expect(true, "udp", s.stranger, s.pod, apiPort)
		c, err := w.dial("udp", s.pod, s.peer, apiPort, true)
		require.NoError(t, err)
		eventually(t, func() bool { _, there := w.echoes(c, false); return there }) // the other direction works
	}
	require.NoError(t, a.Calm(t.Context(), peers, packet.Cut))
	require.ErrorContains(t, a.Calm(t.Context(), peers, packet.Cut), "not active")

	w.checkRules(a.filter)
	eth0, err := netlink.LinkByName("eth0")
	require.NoError(t, err)
	kind, err := ingressQdisc(eth0)
	require.NoError(t, err)
	require.Empty(t, kind)
}

// hideNetfilter makes netfilter's sockets fail in this process, as they do on a kernel without it.
func hideNetfilter(t *testing.T) {
	const load, unless, result = unix.BPF_LD | unix.BPF_ABS, unix.BPF_JMP | unix.BPF_JEQ, unix.BPF_RET
	program := []unix.SockFilter{
		{Code: load, K: 0}, {Code: unless, K: unix.SYS_SOCKET, Jf: 5},
		{Code: load, K: 16}, {Code: unless, K: unix.AF_NETLINK, Jf: 3},
		{Code: load, K: 32}, {Code: unless, K: unix.NETLINK_NETFILTER, Jf: 1},
		{Code: result, K: unix.SECCOMP_RET_ERRNO | uint32(unix.EPROTONOSUPPORT)},
		{Code: result, K: unix.SECCOMP_RET_ALLOW}}
	_, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_TSYNC,
		uintptr(unsafe.Pointer(&unix.SockFprog{Len: uint16(len(program)), Filter: &program[0]})))
	if errno != 0 {
		t.Skip("this kernel lacks seccomp:", errno)
	}
	require.ErrorIs(t, checkNFTables(), unix.EPROTONOSUPPORT)
}
