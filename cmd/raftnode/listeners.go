package main

import (
	"net"
	"strings"

	"coup/raftnode/raft"
)

// warnOfOpenDoors logs a warning about unauthenticated listeners on addresses other than loopback.
func (s settings) warnOfOpenDoors() {
	var open []string
	for _, door := range []struct {
		what, address string
		closed        bool
	}{
		{"clients", s.listenHTTP, s.clientTLS != nil},
		{"bus", s.listenBus, s.tls != nil},
		{"gossip", s.listenGossip, s.gossipKey != nil},
		{"profiler", s.pprof, s.pprof == ""},
	} {
		if !door.closed && !isLoopback(door.address) {
			open = append(open, door.what+" "+door.address)
		}
	}
	if len(open) > 0 {
		s.log.Warn("UNPROTECTED: anyone who can reach these addresses can read, write and run admin commands; use --secure to protect them",
			"open", strings.Join(open, ", "))
	}
}

// isLoopback reports whether a listen address is reachable only from this machine.
func isLoopback(address string) bool {
	host, _, err := net.SplitHostPort(address)
	ip := net.ParseIP(host)
	return err == nil && (host == "localhost" || ip != nil && ip.IsLoopback())
}

// clientURL wraps a URL lookup so that it returns HTTPS URLs if client TLS is enabled.
func (s settings) clientURL(at func(raft.NodeID) string) func(raft.NodeID) string {
	return func(id raft.NodeID) string { return s.secured(at(id)) }
}

// secured changes an HTTP URL to HTTPS if client TLS is enabled.
func (s settings) secured(url string) string {
	if place, plain := strings.CutPrefix(url, "http://"); plain && s.clientTLS != nil {
		return "https://" + place
	}
	return url
}
