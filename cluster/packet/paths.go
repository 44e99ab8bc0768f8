package packet

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"golang.org/x/sync/errgroup"

	"coup/cluster"
)

// refreshAddresses refreshes the interface addresses of the nodes of these links.
func (n *Network) refreshAddresses(ctx context.Context, links []cluster.Link) error {
	members := n.members(true)
	group, ctx := errgroup.WithContext(ctx)
	seen := map[string]bool{}
	for _, l := range n.liveLinks(links) {
		for _, id := range []string{l.From, l.To} {
			m, there := members[id]
			if !there || seen[id] {
				continue
			}
			seen[id] = true
			group.Go(func() error {
				found, err := m.Interfaces(ctx)
				if err == nil {
					n.note(id, func(k *memberRecord) { k.interfaces = found })
				}
				return err
			})
		}
	}
	return group.Wait()
}

// peerView returns the addresses of other from m's point of view. It omits addresses that m also has, such as the
// address of a local bridge that exists on every machine.
func (m Member) peerView(other Member) Peer {
	peer, own := Peer{other.Address}, slices.Concat(slices.Collect(maps.Values(m.interfaces))...)
	add := func(a netip.Addr) {
		if !slices.Contains(peer, a) {
			peer = append(peer, a)
		}
	}
	for _, a := range other.Networks {
		add(a)
	}
	for _, theirs := range other.interfaces {
		for _, p := range theirs {
			a := p.Addr()
			if slices.ContainsFunc(own, func(o netip.Prefix) bool { return o.Addr() == a }) {
				continue
			}
			if ofOneLink(a) {
				a = a.WithZone(m.interfaceFacing(theirs))
			}
			add(a)
		}
	}
	slices.SortFunc(peer[1:], netip.Addr.Compare)
	return peer
}

func ofOneLink(a netip.Addr) bool { return a.Is6() && a.IsLinkLocalUnicast() }

// interfaceFacing returns the index of m's interface that shares a subnet with one of theirs, or "" if there is none.
func (m Member) interfaceFacing(theirs []netip.Prefix) string {
	for number, mine := range m.interfaces {
		for _, p := range mine {
			if !ofOneLink(p.Addr()) && slices.ContainsFunc(theirs, func(q netip.Prefix) bool {
				return p != q && p.Masked() == q.Masked()
			}) {
				return number
			}
		}
	}
	return ""
}

// A linkPath is one path of a link: the link together with one of the receiver's addresses.
type linkPath struct {
	cluster.Link
	to netip.Addr
}

// address returns the path's address for reports, or "" if it is the receiver's primary address.
func (w linkPath) address(to Member) string {
	if w.to == to.Address {
		return ""
	}
	return w.to.WithZone("").String()
}

// paths returns the paths of the links. must holds those that are required to work: first one for each link, in order,
// and then any others. may holds paths that a firewall might block. A path that has delivered a probe once is required
// from then on.
func (n *Network) paths(members map[string]Member, links []cluster.Link) (must, may []linkPath, err error) {
	var further []linkPath
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, l := range links {
		if err := check(members, l); err != nil {
			return nil, nil, err
		}
		from, to := members[l.From], members[l.To]
		sure := from.sharedAddresses(to)
		if len(sure) == 0 {
			return nil, nil, fmt.Errorf("%s: %s and %s have no network in common", l, l.From, l.To)
		}
		for i, a := range append(sure, from.peerView(to)...) {
			w := linkPath{l, a}
			switch {
			case i == 0:
				must = append(must, w)
			case i < len(sure), n.carried[w] && !slices.Contains(sure, a):
				further = append(further, w)
			case !to.OneAddress && !slices.Contains(sure, a) && from.mayReach(a):
				may = append(may, w)
			}
		}
	}
	return append(must, further...), may, nil
}

// sharedAddresses returns the addresses of other in the networks that it shares with m.
func (m Member) sharedAddresses(other Member) (all []netip.Addr) {
	if len(m.Networks) == 0 || len(other.Networks) == 0 {
		return []netip.Addr{other.Address}
	}
	for _, name := range slices.Sorted(maps.Keys(m.Networks)) {
		if a, both := other.Networks[name]; both {
			all = append(all, a)
		}
	}
	return all
}

// mayReach reports whether another node's address also refers to that node when m uses it.
func (m Member) mayReach(a netip.Addr) bool {
	if a.Is6() && a.IsGlobalUnicast() && !a.IsPrivate() {
		return true
	}
	for _, mine := range m.interfaces {
		if slices.ContainsFunc(mine, func(p netip.Prefix) bool { return !ofOneLink(a) && p.Contains(a) }) {
			return true
		}
	}
	return ofOneLink(a) && a.Zone() != ""
}
