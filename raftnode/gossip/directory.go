package gossip

import (
	"maps"
	"slices"
	"sync"

	"coup/raftnode/raft"
)

// A Directory resolves node IDs to addresses. It prefers the cluster configuration, then gossip, and then the addresses
// given at startup. All three are only hints. It is safe for concurrent use.
type Directory struct {
	started    map[raft.NodeID]Addresses
	discovered Discovered // nil for none

	mu      sync.Mutex
	members map[raft.NodeID]Addresses
}

// Discovered provides the addresses learned through gossip. *Gossip implements it.
type Discovered interface {
	Lookup(raft.NodeID) []Addresses // in order of preference
	Alive() []raft.NodeID
}

// NewDirectory returns a Directory that has no configuration yet. started holds the addresses given at startup.
func NewDirectory(started map[raft.NodeID]Addresses, discovered Discovered) *Directory {
	return &Directory{started: started, discovered: discovered}
}

// Configure replaces the addresses from the configuration, and returns the nodes that are no longer members. A member
// without a known address has the zero Addresses.
func (d *Directory) Configure(members map[raft.NodeID]Addresses) (dropped []raft.NodeID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for id := range d.members {
		if _, stays := members[id]; !stays {
			dropped = append(dropped, id)
		}
	}
	d.members = maps.Clone(members)
	return dropped
}

// all returns all known addresses of a node, in order of preference.
func (d *Directory) all(id raft.NodeID) (found []Addresses) {
	d.mu.Lock()
	if a, ok := d.members[id]; ok {
		found = append(found, a)
	}
	d.mu.Unlock()
	if d.discovered != nil {
		found = append(found, d.discovered.Lookup(id)...)
	}
	if a, ok := d.started[id]; ok {
		found = append(found, a)
	}
	return found
}

// Addresses returns the possible addresses of a node's bus, in order of preference.
func (d *Directory) Addresses(id raft.NodeID) []string {
	return distinct(d.all(id), func(a Addresses) string { return a.Bus })
}

// ClientURLs returns the possible URLs of a node's HTTP API, in order of preference.
func (d *Directory) ClientURLs(id raft.NodeID) []string {
	urls := distinct(d.all(id), func(a Addresses) string { return a.Client })
	for i := range urls {
		urls[i] = "http://" + urls[i]
	}
	return urls
}

func distinct(all []Addresses, field func(Addresses) string) (found []string) {
	for _, a := range all {
		if s := field(a); s != "" && !slices.Contains(found, s) {
			found = append(found, s)
		}
	}
	return found
}

// ClientURL returns the URL to which clients are redirected for a node, or "" if none is known. It prefers the address
// that a live node gossips, because a client tries only one address.
func (d *Directory) ClientURL(id raft.NodeID) string {
	if d.discovered != nil && slices.Contains(d.discovered.Alive(), id) {
		if said := d.discovered.Lookup(id); len(said) > 0 && said[0].Client != "" {
			return "http://" + said[0].Client
		}
	}
	if urls := d.ClientURLs(id); len(urls) > 0 {
		return urls[0]
	}
	return ""
}

// Known returns the sorted IDs of all nodes known from any source.
func (d *Directory) Known() []raft.NodeID {
	d.mu.Lock()
	ids := slices.Collect(maps.Keys(d.members))
	d.mu.Unlock()
	ids = slices.AppendSeq(ids, maps.Keys(d.started))
	if d.discovered != nil {
		ids = append(ids, d.discovered.Alive()...)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}
