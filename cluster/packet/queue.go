//go:build linux

package packet

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"coup/cluster"
)

// queues delays packets to selected peers with sch_netem. Each peer has its own traffic class, so packets to other
// addresses, such as clients, are not delayed. Broadcasts and multicasts are delayed for all recipients while any peer
// is delayed. An interface whose qdisc is not the kernel's default is left alone. A queues is not safe for concurrent
// use.
type queues struct {
	handle *netlink.Handle
	leaves map[netip.Addr][]leaf // by the peer's first address
	roots  map[int]int           // number of active classes by interface index
	next   uint16                // the number of the next class
	// queue creates the qdisc that delays packets.
	queue func(netlink.QdiscAttrs, cluster.Degradation) netlink.Qdisc
}

// A leaf is the traffic class for one peer on one interface.
type leaf struct {
	kind  cluster.Disturbance
	link  int
	class uint16
}

// root is the major handle of the root qdisc that coup installs on an interface.
const root = 0xc0

// openQueues opens the queues of the calling thread's network namespace.
func openQueues() (*queues, error) {
	handle, err := netlink.NewHandle(unix.NETLINK_ROUTE)
	if err != nil {
		return nil, fmt.Errorf("open netlink: %w", err)
	}
	return &queues{handle: handle, leaves: map[netip.Addr][]leaf{}, roots: map[int]int{}, queue: netem}, nil
}

func (q *queues) close() { q.handle.Close() }

// netem returns a qdisc that delays or reorders packets.
func netem(attrs netlink.QdiscAttrs, d cluster.Degradation) netlink.Qdisc {
	of := netlink.NetemQdiscAttrs{Limit: 10_000}
	switch d.Kind {
	case cluster.Delay:
		of.Latency = uint32(d.Delay / time.Microsecond)
		of.Jitter = uint32(cluster.Jitter(d.Delay) / time.Microsecond)
	case cluster.Reorder:
		// Netem sends the given share of packets immediately, and delays the rest.
		of.Latency = uint32(d.Delay / time.Microsecond)
		of.ReorderProb = float32(100 * d.Share)
		of.Gap = 1
	}
	return netlink.NewNetem(attrs, of)
}

// add delays packets to all of the peers or, on error, to none.
func (q *queues) add(peers []Peer, d cluster.Degradation) error {
	ways, err := q.routes(peers)
	if err != nil {
		return err
	}
	for i, p := range peers {
		if others := q.leaves[p[0]]; len(others) > 0 {
			err = fmt.Errorf("the link already has the fault %s", others[0].kind)
		} else {
			err = q.addOne(p, ways, d)
		}
		if err != nil {
			return errors.Join(fmt.Errorf("%s to %s: %w", d.Kind, p[0], err), q.remove(peers[:i], d.Kind))
		}
	}
	return nil
}

func (q *queues) addOne(p Peer, ways map[netip.Addr]device, d cluster.Degradation) error {
	by := map[device][]*netlink.TcU32Sel{}
	for _, a := range p {
		if way, there := ways[a]; there {
			if by[way] == nil && way.ethernet {
				by[way] = append(by[way], multicastSelector)
			}
			by[way] = append(by[way], selectorOf(a))
		}
	}
	for way, selectors := range by {
		if err := q.hold(p[0], way, selectors, d); err != nil {
			return errors.Join(err, q.removeOne(p[0]))
		}
	}
	return nil
}

// hold delays the packets on one interface that match any of the selectors.
func (q *queues) hold(peer netip.Addr, by device, selectors []*netlink.TcU32Sel, d cluster.Degradation) error {
	if q.roots[by.index] == 0 {
		if err := q.installRoot(by); err != nil {
			return err
		}
	}
	q.roots[by.index]++
	q.next++
	l := leaf{d.Kind, by.index, q.next}
	q.leaves[peer] = append(q.leaves[peer], l)
	class := netlink.MakeHandle(root, l.class)
	fast := netlink.HtbClassAttrs{Rate: 10_000_000_000, Ceil: 10_000_000_000}
	if err := q.handle.ClassAdd(netlink.NewHtbClass(netlink.ClassAttrs{LinkIndex: by.index,
		Parent: netlink.MakeHandle(root, 0), Handle: class}, fast)); err != nil {
		return fmt.Errorf("create a class: %w", err)
	}
	if err := q.handle.QdiscAdd(q.queue(netlink.QdiscAttrs{LinkIndex: by.index, Parent: class,
		Handle: netlink.MakeHandle(root+l.class, 0)}, d)); err != nil {
		return fmt.Errorf("create a queue: %w", err)
	}
	for _, s := range selectors {
		if err := q.handle.FilterAdd(&netlink.U32{FilterAttrs: filterOf(l), Sel: s, ClassId: class}); err != nil {
			return fmt.Errorf("create a filter: %w", err)
		}
	}
	return nil
}

// selectorOf matches packets to an address, by the version and destination fields of the IP header.
func selectorOf(a netip.Addr) *netlink.TcU32Sel {
	version, at := uint32(4<<28), int32(16)
	if a.Is6() {
		version, at = 6<<28, 24
	}
	keys := []netlink.TcU32Key{{Mask: 0xf << 28, Val: version}}
	for word := range slices.Chunk(a.AsSlice(), 4) {
		keys = append(keys, netlink.TcU32Key{Mask: 0xffffffff, Val: binary.BigEndian.Uint32(word), Off: at})
		at += 4
	}
	return selector(keys...)
}

// multicastSelector matches IPv4 and IPv6 packets in broadcast and multicast frames. These have the lowest bit set in
// the first byte of the Ethernet header, 14 bytes before the packet.
var multicastSelector = selector(
	netlink.TcU32Key{Mask: 0xd << 28, Val: 4 << 28},
	netlink.TcU32Key{Mask: 1 << 8, Val: 1 << 8, Off: -16},
)

func selector(keys ...netlink.TcU32Key) *netlink.TcU32Sel {
	return &netlink.TcU32Sel{Flags: nl.TC_U32_TERMINAL, Nkeys: uint8(len(keys)), Keys: keys}
}

// interfaces returns the addresses of all interfaces except loopback, keyed by interface index.
func (q *queues) interfaces() (map[string][]netip.Prefix, error) {
	links, err := q.handle.LinkList()
	if err != nil {
		return nil, fmt.Errorf("list the interfaces: %w", err)
	}
	all := map[string][]netip.Prefix{}
	for _, l := range links {
		if l.Attrs().Flags&net.FlagLoopback != 0 {
			continue
		}
		found, err := q.handle.AddrList(l, netlink.FAMILY_ALL)
		if err != nil {
			return nil, fmt.Errorf("list the addresses of %s: %w", l.Attrs().Name, err)
		}
		for _, f := range found {
			a, _ := netip.AddrFromSlice(f.IP)
			bits, _ := f.Mask.Size()
			number := strconv.Itoa(l.Attrs().Index)
			all[number] = append(all[number], netip.PrefixFrom(a.Unmap(), bits))
		}
	}
	return all, nil
}

// A device is a network interface.
type device struct {
	name     string
	index    int
	ethernet bool
}

// routes returns the outgoing interface for each of the peers' addresses. It omits addresses without a route, except
// that a peer's first address must have one.
func (q *queues) routes(peers []Peer) (map[netip.Addr]device, error) {
	all := map[netip.Addr]device{}
	for _, p := range peers {
		for i, a := range p {
			index, _ := strconv.Atoi(a.Zone())
			if index == 0 && ofOneLink(a) {
				continue
			}
			if index == 0 {
				routes, err := q.handle.RouteGet(a.AsSlice())
				if i > 0 && (err != nil || len(routes) == 0) {
					continue
				}
				if err == nil && len(routes) == 0 {
					err = unix.ENETUNREACH
				}
				if err != nil {
					return nil, fmt.Errorf("find the route to %s: %w", a, err)
				}
				index = routes[0].LinkIndex
			}
			found, err := q.handle.LinkByIndex(index)
			if err != nil {
				return nil, fmt.Errorf("find the interface to %s: %w", a, err)
			}
			all[a] = device{found.Attrs().Name, index, len(found.Attrs().HardwareAddr) == 6}
		}
	}
	return all, nil
}

func filterOf(l leaf) netlink.FilterAttrs {
	return netlink.FilterAttrs{LinkIndex: l.link, Parent: netlink.MakeHandle(root, 0), Priority: l.class,
		Protocol: unix.ETH_P_ALL}
}

// installRoot installs a classful root qdisc on an interface. Packets that match no class are sent immediately.
func (q *queues) installRoot(on device) error {
	found, err := q.handle.QdiscList(&netlink.Device{Index: on.index})
	if err != nil {
		return fmt.Errorf("list the queues: %w", err)
	}
	for _, f := range found {
		if f.Attrs().Handle != 0 && f.Attrs().Parent == netlink.HANDLE_ROOT {
			return fmt.Errorf("%s has a queue that coup did not create: %s", on.name, f.Type())
		}
	}
	if err := q.handle.QdiscAdd(netlink.NewHtb(netlink.QdiscAttrs{LinkIndex: on.index,
		Handle: netlink.MakeHandle(root, 0), Parent: netlink.HANDLE_ROOT})); err != nil {
		return fmt.Errorf("give %s a queue: %w", on.name, err)
	}
	return nil
}

// remove stops delaying packets to the peers.
func (q *queues) remove(peers []Peer, kind cluster.Disturbance) error {
	for _, p := range peers {
		if l := q.leaves[p[0]]; len(l) == 0 || l[0].kind != kind {
			return fmt.Errorf("end %s of %s: the fault is not active", kind, p[0])
		}
	}
	var failures []error
	for _, p := range peers {
		failures = append(failures, q.removeOne(p[0]))
	}
	return errors.Join(failures...)
}

// removeOne undoes addOne, even if that failed partway.
func (q *queues) removeOne(peer netip.Addr) error {
	for len(q.leaves[peer]) > 0 {
		if err := q.release(q.leaves[peer][0]); err != nil {
			return err
		}
		q.leaves[peer] = q.leaves[peer][1:]
	}
	delete(q.leaves, peer)
	return nil
}

// release undoes hold. Releasing the last class of an interface also removes its root qdisc.
func (q *queues) release(l leaf) error {
	at := netlink.QdiscAttrs{LinkIndex: l.link}
	if q.roots[l.link] == 1 {
		at.Handle, at.Parent = netlink.MakeHandle(root, 0), netlink.HANDLE_ROOT
		if err := q.handle.QdiscDel(netlink.NewHtb(at)); err != nil && !errors.Is(err, unix.ENOENT) {
			return fmt.Errorf("remove the queue: %w", err)
		}
	} else {
		gone := func(err error) bool { return errors.Is(err, unix.ENOENT) || errors.Is(err, unix.EINVAL) }
		if err := q.handle.FilterDel(&netlink.U32{FilterAttrs: filterOf(l)}); err != nil && !gone(err) {
			return fmt.Errorf("remove the filter: %w", err)
		}
		class := netlink.ClassAttrs{LinkIndex: l.link, Parent: netlink.MakeHandle(root, 0),
			Handle: netlink.MakeHandle(root, l.class)}
		if err := q.handle.ClassDel(netlink.NewHtbClass(class, netlink.HtbClassAttrs{})); err != nil && !gone(err) {
			return fmt.Errorf("remove the class: %w", err)
		}
	}
	q.roots[l.link]--
	return nil
}
