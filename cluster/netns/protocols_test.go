//go:build linux

package netns

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/cluster/nodes"
	"coup/cluster/packet"
)

// A talker is a program in a node's namespace that contacts others by every means that IP offers. It is independent of
// the agents.
type talker struct {
	t *testing.T
	*port
	listener net.Listener
	sockets  []*net.UDPConn

	mu    sync.Mutex
	heard map[string]int
}

const talkPort = 5000

func newTalker(t *testing.T, p *port) *talker {
	t.Helper()
	k := &talker{t: t, port: p, heard: map[string]int{}}
	require.NoError(t, p.Do(func() (err error) {
		for _, network := range []string{"udp4", "udp6"} {
			s, err := net.ListenUDP(network, &net.UDPAddr{Port: talkPort})
			if err != nil {
				return err
			}
			k.sockets = append(k.sockets, s)
		}
		k.listener, err = net.Listen("tcp6", fmt.Sprintf(":%d", talkPort))
		return err
	}))
	t.Cleanup(func() { _, _, _ = k.listener.Close(), k.sockets[0].Close(), k.sockets[1].Close() })
	for _, s := range k.sockets {
		go func() {
			for word := make([]byte, 100); ; {
				n, err := s.Read(word)
				if err != nil {
					return
				}
				k.mu.Lock()
				k.heard[string(word[:n])]++
				k.mu.Unlock()
			}
		}()
	}
	return k
}

func (k *talker) count(word string) int {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.heard[word]
}

// link returns the index of the talker's interface, and its address on that interface.
func (k *talker) link() (zone string, own netip.Addr) {
	all, err := k.agent.Interfaces(context.Background())
	require.NoError(k.t, err)
	for zone, at := range all {
		for _, p := range at {
			if p.Addr().Is6() {
				return zone, p.Addr()
			}
		}
	}
	k.t.Skip("this kernel has no IPv6")
	return "", own
}

var words int

// say sends the given number of datagrams to an address, and returns the word that they contain. It then sends one to
// each socket of the listeners over their own loopback interface, which arrives after the others.
func (k *talker) say(address string, times int, listeners ...*talker) (word string) {
	words++
	word = strconv.Itoa(words)
	say := func(from *talker, network, address, word string, times int) {
		require.NoError(k.t, from.Do(func() error {
			own := &net.UDPAddr{}
			if network == "udp4" && from == k {
				own.IP = k.address().AsSlice() // lets the kernel route multicast and broadcast
			}
			to, err := net.ResolveUDPAddr(network, net.JoinHostPort(address, strconv.Itoa(talkPort)))
			if err != nil {
				return err
			}
			conn, err := net.DialUDP(network, own, to)
			if err != nil {
				return err
			}
			defer conn.Close()
			for range times {
				if _, err := conn.Write([]byte(word)); err != nil {
					return err
				}
			}
			return nil
		}))
	}
	network, self := "udp4", "127.0.0.1"
	if a, err := netip.ParseAddr(address); err == nil && a.Is6() {
		network, self = "udp6", "::1"
	}
	say(k, network, address, word, times)
	for _, l := range listeners {
		say(l, network, self, word+" is over", 1)
		require.Eventually(k.t, func() bool { return l.count(word+" is over") > 0 }, 20*time.Second, time.Millisecond)
	}
	return word
}

// connects reports whether the talker can reach another one by TCP over IPv6.
func (k *talker) connects(to *talker) bool {
	zone, _ := k.link()
	_, address := to.link()
	return k.Do(func() error {
		conn, err := net.DialTimeout("tcp6", netip.AddrPortFrom(address.WithZone(zone), talkPort).String(), 500*time.Millisecond)
		if err == nil {
			_ = conn.Close()
		}
		return err
	}) == nil
}

// Catches link faults that affect IPv4 but miss IPv6, multicast or broadcast traffic, that affect other nodes' traffic,
// or that remain after healing.
func TestFaultsAffectEveryProtocolInNamespaces(t *testing.T) {
	needNamespaces(t)
	require.NoError(t, loopbackUp())
	n, err := newNetwork(3)
	t.Cleanup(func() { require.NoError(t, n.close()) })
	require.NoError(t, err)
	members, talkers := map[string]packet.Member{}, []*talker{}
	for i, p := range n.ports {
		members[fmt.Sprintf("n%d", i+1)] = packet.Member{Address: p.address(), Endpoint: p.agent}
		talkers = append(talkers, newTalker(t, p))
	}
	network, ctx := packet.NewNetwork(members), t.Context()
	require.NoError(t, network.Settle(ctx, nodes.SettleBound))
	one, two, three := talkers[0], talkers[1], talkers[2]
	zone, _ := one.link()
	_, six := two.link()
	ways := map[string]string{
		"IPv4": two.address().String(), "multicast of IPv4": "224.0.0.1", "broadcast": "10.77.0.255",
		"IPv6": six.WithZone(zone).String(), "multicast of IPv6": "ff02::1%" + zone,
	}
	const reported = 100
	whole := func(from *talker, way string, to *talker) {
		t.Helper()
		word := from.say(ways[way], reported)
		require.Eventually(t, func() bool { return to.count(word) == reported }, 20*time.Second, time.Millisecond, way)
	}
	bad := []cluster.Link{{From: "n1", To: "n2"}}
	for _, c := range []struct {
		of          cluster.Degradation
		least, most int  // datagrams that arrive
		closed      bool // to new connections
	}{
		{cluster.Degradation{Kind: packet.Cut}, 0, 0, true},
		{cluster.Degradation{Kind: cluster.Loss, Share: 0.5}, 15, 85, false},
		{cluster.Degradation{Kind: cluster.Corrupt, Share: 0.5}, 15, 85, false},
		{cluster.Degradation{Kind: cluster.Limit, Rate: 10}, 0, 85, false},
		{cluster.Degradation{Kind: cluster.Duplicate, Share: 0.5}, 115, 185, false},
		{cluster.Degradation{Kind: cluster.Silence}, reported, reported, true},
		{cluster.Degradation{Kind: cluster.Refuse}, reported, reported, true},
	} {
		t.Run(string(c.of.Kind), func(t *testing.T) {
			if c.of.Kind == packet.Cut {
				require.NoError(t, network.Cut(ctx, bad))
			} else if err := network.Degrades(ctx, c.of.Kind); err != nil {
				t.Skip(err)
			} else {
				require.NoError(t, network.Degrade(ctx, bad, c.of))
			}
			for way, address := range ways {
				word := one.say(address, reported, two)
				require.Eventually(t, func() bool { return two.count(word) >= c.least }, 20*time.Second, time.Millisecond,
					"%s: %d of %d", way, two.count(word), reported)
				require.LessOrEqual(t, two.count(word), c.most, way)
				if slices.Contains([]string{"multicast of IPv4", "broadcast", "multicast of IPv6"}, way) {
					require.Eventually(t, func() bool { return three.count(word) == reported }, 20*time.Second, time.Millisecond,
						"%s: another link is hit", way)
				}
				whole(three, way, two)
			}
			require.False(t, c.closed && one.connects(two))
			require.True(t, three.connects(two))
			if c.of.Kind == packet.Cut {
				probes, err := network.Probe(ctx, bad)
				require.NoError(t, err)
				require.Len(t, probes, 2, "by IPv4 and by IPv6")
				require.Zero(t, probes[0].Received+probes[1].Received)
				require.NoError(t, network.Restore(ctx, bad))
			} else {
				require.NoError(t, network.Repair(ctx, bad, c.of.Kind))
			}
			for way := range ways {
				whole(one, way, two)
			}
			require.True(t, one.connects(two))
		})
	}
}
