package helper

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"

	"golang.org/x/sys/unix"

	"coup/cluster"
	"coup/cluster/packet"
)

// A rule decides about the packets of one IP version that have all of its fields. The first matching rule counts, and
// a packet that matches none passes. Rules never apply to the loopback interface.
type rule struct {
	ipv6   bool
	fields []field
	drop   bool
}

// A field compares bytes of a packet's IP header, or of the header after it.
type field struct {
	transport bool
	offset    uint32
	value     []byte // 1, 2, 4 or 16 bytes
	differs   bool   // the field matches every other value
}

// A backend replaces the rules of this network namespace.
type backend func(incoming, outgoing []rule) error

// A filter holds a pod's Rules and, on a kernel without nf_tables, its cut links. It is safe for concurrent use.
type filter struct {
	install backend
	name    string // of the backend

	mu    sync.Mutex
	rules Rules
	cuts  map[netip.Addr]packet.Peer // by the peer's first address
}

// newFilter returns a filter with the best backend that the kernel has. Traffic control comes first, because it sees
// packets as they are on the wire, and loses them without an error for the sender.
func newFilter() (*filter, error) {
	unused := []rule{{fields: []field{address(netip.IPv4Unspecified(), true)}}}
	noTC := errors.Join(installTC(unused, unused), clearTC())
	if noTC == nil {
		return &filter{install: installTC, name: "traffic control"}, nil
	}
	noTables := checkNFTables()
	if noTables == nil {
		return &filter{install: installNFTables, name: "nf_tables"}, nil
	}
	return nil, fmt.Errorf("neither traffic control (%w) nor nf_tables (%w) works", noTC, noTables)
}

// clearRules removes the rules of all backends, and those of package packet.
func clearRules() error { return errors.Join(clearTC(), clearNFTables(), packet.Clear()) }

func (f *filter) setRules(r Rules) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.replace(r, f.cuts)
}

// setCut starts or stops dropping all packets from peers.
func (f *filter) setCut(peers []packet.Peer, cut bool) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	cuts := map[netip.Addr]packet.Peer{}
	maps.Copy(cuts, f.cuts)
	for _, p := range peers {
		switch _, active := cuts[p[0]]; {
		case cut && active:
			return fmt.Errorf("cut %s: the fault is already active", p[0])
		case cut:
			cuts[p[0]] = p
		case active:
			delete(cuts, p[0])
		default:
			return fmt.Errorf("end cut of %s: the fault is not active", p[0])
		}
	}
	return f.replace(f.rules, cuts)
}

// replace installs a new state or, on error, restores the old one. f.mu must be held.
func (f *filter) replace(r Rules, cuts map[netip.Addr]packet.Peer) error {
	if err := f.install(compile(r, cuts)); err != nil {
		return errors.Join(fmt.Errorf("set the packet rules: %w", err), f.install(compile(f.rules, f.cuts)))
	}
	f.rules, f.cuts = r, cuts
	return nil
}

func compile(r Rules, cuts map[netip.Addr]packet.Peer) (incoming, outgoing []rule) {
	for _, peer := range cuts {
		for _, a := range peer {
			incoming = append(incoming, rule{a.Is6(), []field{address(a, false)}, true})
		}
	}
	for _, a := range r.Muted {
		outgoing = append(outgoing, rule{a.Is6(), []field{address(a, true), protocol(a.Is6(), unix.IPPROTO_TCP)}, true})
	}
	if r.Blocked {
		incoming, outgoing = append(incoming, blockOutsiders(r, false)...), append(outgoing, blockOutsiders(r, true)...)
	}
	return spareNeighborDiscovery(incoming), spareNeighborDiscovery(outgoing)
}

// blockOutsiders returns the rules for one direction of Rules.Blocked. They name only what stays reachable, so it does
// not matter by which address a program reaches the API server, or what rewrites that address.
func blockOutsiders(r Rules, outgoing bool) (rules []rule) {
	const dnsPort = 53
	// A connection to a peer's WitnessPort goes on to the rule that blocks everyone else, and so tests that rule.
	notWitness := port(WitnessPort, true)
	notWitness.differs = true
	for _, a := range r.Peers {
		rules = append(rules, rule{a.Is6(), []field{address(a, outgoing), notWitness}, false})
	}
	for _, ipv6 := range []bool{false, true} {
		if r.DNS {
			for _, p := range []byte{unix.IPPROTO_UDP, unix.IPPROTO_TCP} {
				rules = append(rules, rule{ipv6, []field{protocol(ipv6, p), port(dnsPort, outgoing)}, false})
			}
		}
		rules = append(rules, rule{ipv6, nil, true})
	}
	return rules
}

// spareNeighborDiscovery exempts IPv6's equivalent of ARP from rules, because other links depend on it.
func spareNeighborDiscovery(rules []rule) []rule {
	if len(rules) == 0 {
		return nil
	}
	var spared []rule
	for kind := byte(133); kind <= 137; kind++ {
		spared = append(spared,
			rule{true, []field{protocol(true, unix.IPPROTO_ICMPV6), {transport: true, value: []byte{kind}}}, false})
	}
	return append(spared, rules...)
}

// address matches a packet's source address, or its destination.
func address(a netip.Addr, destination bool) field {
	f := field{offset: 12, value: a.AsSlice()}
	if a.Is6() {
		f.offset = 8
	}
	if destination {
		f.offset += uint32(len(f.value))
	}
	return f
}

// port matches the source port of TCP and UDP, or the destination port.
func port(number uint16, destination bool) field {
	f := field{transport: true, value: binary.BigEndian.AppendUint16(nil, number)}
	if destination {
		f.offset = 2
	}
	return f
}

func protocol(ipv6 bool, number byte) field {
	if ipv6 {
		return field{offset: 6, value: []byte{number}}
	}
	return field{offset: 9, value: []byte{number}}
}

// A podAgent is a packet agent that does not depend on nf_tables for partitions.
type podAgent struct {
	*packet.Agent
	filter   *filter // nil if the kernel has no backend
	noFilter error   // why
	cuts     bool    // filter cuts the links, because Agent cannot
}

func newPodAgent() (*podAgent, error) {
	agent, err := packet.New()
	if err != nil {
		return nil, err
	}
	a := &podAgent{Agent: agent}
	a.filter, a.noFilter = newFilter()
	a.cuts = a.filter != nil && checkNFTables() != nil
	return a, nil
}

// Features implements packet.Endpoint. All features are optional, because other faults work without them.
func (a *podAgent) Features(ctx context.Context) ([]cluster.Capability, error) {
	features, err := a.Agent.Features(ctx)
	features = slices.Clone(features)
	for i := range features {
		features[i].Optional = true
	}
	var detail string
	if a.filter != nil {
		detail = "partition pods with " + a.filter.name
	}
	return append([]cluster.Capability{cluster.NewCapability(FilterFeature, true, detail,
		"a kernel with the modules sch_ingress and cls_bpf, or with nf_tables", a.noFilter)}, features...), err
}

// Disturb implements packet.Endpoint.
func (a *podAgent) Disturb(ctx context.Context, peers []packet.Peer, d cluster.Degradation) error {
	if a.cuts && d.Kind == packet.Cut {
		return a.filter.setCut(peers, true)
	}
	return a.Agent.Disturb(ctx, peers, d)
}

// Calm implements packet.Endpoint.
func (a *podAgent) Calm(ctx context.Context, peers []packet.Peer, kind cluster.Disturbance) error {
	if a.cuts && kind == packet.Cut {
		return a.filter.setCut(peers, false)
	}
	return a.Agent.Calm(ctx, peers, kind)
}

// List implements packet.Endpoint. The filter does not count packets.
func (a *podAgent) List(ctx context.Context) (all []packet.Dropped, _ error) {
	if !a.cuts {
		return a.Agent.List(ctx)
	}
	a.filter.mu.Lock()
	defer a.filter.mu.Unlock()
	for _, from := range slices.SortedFunc(maps.Keys(a.filter.cuts), netip.Addr.Compare) {
		all = append(all, packet.Dropped{From: from})
	}
	return all, nil
}
