package main

import (
	"net"
	"net/netip"
	"os"
	"strings"
	"sync/atomic"

	"coup/raftnode/raft"
)

// hosts holds the names by which clients may address this node without TLS. It protects against DNS rebinding, in which
// a web page's own name is pointed at this node so that its requests appear same-origin.
type hosts struct {
	told    map[string]bool                 // from the flags
	members atomic.Pointer[map[string]bool] // from the configuration
}

func newHosts(s settings) *hosts {
	h := &hosts{told: map[string]bool{"localhost": true, hostName(string(s.id)): true, hostName(s.self.host): true}}
	for _, name := range s.clientHosts {
		h.told[hostName(name)] = true
	}
	for _, p := range s.peers {
		h.told[hostName(p.host)] = true
	}
	if own, err := os.Hostname(); err == nil {
		h.told[hostName(own)] = true
	}
	return h
}

// configure records the host names of the members.
func (h *hosts) configure(c raft.Configuration) {
	names := make(map[string]bool)
	for _, address := range c.Addresses {
		if place, err := parsePlace(address, defaultPorts); err == nil {
			names[hostName(place.host)] = true
		}
	}
	h.members.Store(&names)
}

// knows reports whether a request's Host header is acceptable.
func (h *hosts) knows(host string) bool {
	if bare, _, err := net.SplitHostPort(host); err == nil {
		host = bare
	}
	// An IP address cannot be rebound.
	if _, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil || host == "" {
		return true
	}
	name := hostName(host)
	members := h.members.Load()
	return h.told[name] || strings.HasSuffix(name, ".localhost") || members != nil && (*members)[name]
}

func hostName(text string) string { return strings.TrimSuffix(strings.ToLower(text), ".") }
