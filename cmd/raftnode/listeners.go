package main

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strings"

	"coup/raftnode/raft"
)

// bind gives each listen address without a host the host that the node advertises. The profiler gets loopback.
func (s *settings) bind() {
	for _, address := range []*string{&s.listenHTTP, &s.listenBus, &s.listenGossip} {
		*address = withHost(*address, s.self.host)
	}
	s.pprof = withHost(s.pprof, "127.0.0.1")
}

func withHost(address, host string) string {
	if port, hostless := strings.CutPrefix(address, ":"); hostless {
		return net.JoinHostPort(host, port)
	}
	return address
}

// checkExposure refuses a listener that other machines can reach, unless the node is secure or may be insecure.
func (s settings) checkExposure() error {
	if s.secure || s.insecure {
		return nil
	}
	for _, address := range []string{s.listenHTTP, s.listenBus, s.listenGossip, s.pprof} {
		if address != "" && !isLoopback(address) {
			return fmt.Errorf("--secure or --insecure is required, because other machines may reach %s; "+
				"with --insecure, anyone who can may read, write and run admin commands", address)
		}
	}
	return nil
}

// forThisMachine hides a handler from the clients on other machines.
func forThisMachine(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		remote, _ := netip.ParseAddrPort(r.RemoteAddr) // an invalid address matches nothing
		local, known := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
		if remote.Addr().IsLoopback() || known && remote.Addr().Unmap() == local.AddrPort().Addr().Unmap() {
			h.ServeHTTP(w, r)
			return
		}
		http.Error(w, "only clients on the node's machine may inject faults", http.StatusForbidden)
	})
}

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
