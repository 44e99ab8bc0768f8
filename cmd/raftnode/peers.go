package main

import (
	"fmt"
	"net"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"coup/raftnode/gossip"
	"coup/raftnode/raft"
	"coup/raftnode/wire"
)

// ports holds the ports on which a node listens.
type ports struct{ bus, http, gossip int }

// defaultPorts holds a node's default ports.
var defaultPorts = ports{bus: 4200, http: 4100, gossip: 4300}

// A peer is a node's host and ports.
type peer struct {
	host string
	ports
}

func (p peer) busAddress() string    { return net.JoinHostPort(p.host, strconv.Itoa(p.bus)) }
func (p peer) httpAddress() string   { return net.JoinHostPort(p.host, strconv.Itoa(p.http)) }
func (p peer) gossipAddress() string { return net.JoinHostPort(p.host, strconv.Itoa(p.gossip)) }

// String formats p as parsePlace reads it, and as a configuration stores it.
func (p peer) String() string {
	return net.JoinHostPort(p.host, fmt.Sprintf("%d/%d/%d", p.bus, p.http, p.gossip))
}

// addresses returns the peer's bus and client addresses.
func (p peer) addresses() gossip.Addresses {
	return gossip.Addresses{Bus: p.busAddress(), Client: p.httpAddress()}
}

// parsePeers parses a comma-separated list of ID=HOST[:BUS[/HTTP[/GOSSIP]]]. An IPv6 address must be in brackets.
// Missing ports default to those in own.
func parsePeers(list string, own ports) (map[raft.NodeID]peer, error) {
	peers := make(map[raft.NodeID]peer)
	for item := range strings.SplitSeq(list, ",") {
		id, place, found := strings.Cut(strings.TrimSpace(item), "=")
		if !found {
			return nil, fmt.Errorf("%q is not of the form ID=HOST[:BUS[/HTTP[/GOSSIP]]]", item)
		}
		if err := wire.CheckNodeID(id); err != nil {
			return nil, err
		}
		if _, twice := peers[raft.NodeID(id)]; twice {
			return nil, fmt.Errorf("%s is named twice", id)
		}
		p, err := parsePlace(place, own)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", id, err)
		}
		peers[raft.NodeID(id)] = p
	}
	return peers, nil
}

// parsePlace parses a node's advertised address. It rejects wildcard addresses.
func parsePlace(place string, own ports) (peer, error) {
	p, err := splitPlace(place, own)
	if ip := net.ParseIP(p.host); err == nil && ip != nil && ip.IsUnspecified() {
		return peer{}, fmt.Errorf("%q is a listen address that other nodes cannot connect to: give the node's own address", place)
	}
	return p, err
}

func splitPlace(place string, own ports) (peer, error) {
	p := peer{ports: own}
	if inner, bracketed := strings.CutPrefix(place, "["); bracketed && strings.HasSuffix(inner, "]") {
		p.host = strings.TrimSuffix(inner, "]")
	} else if !strings.Contains(place, ":") {
		p.host = place
	} else {
		host, numbers, err := net.SplitHostPort(place)
		if err != nil {
			return peer{}, err
		}
		p.host = host
		fields := strings.Split(numbers, "/")
		into := []*int{&p.bus, &p.http, &p.gossip}
		if len(fields) > len(into) {
			return peer{}, fmt.Errorf("%q has too many ports: give at most the bus, HTTP and gossip ports", place)
		}
		for i, field := range fields {
			if *into[i], err = parsePort(field); err != nil {
				return peer{}, err
			}
		}
	}
	if p.host == "" || strings.ContainsAny(p.host, "/[]=,") || strings.ContainsFunc(p.host, notInHost) {
		return peer{}, fmt.Errorf("%q has no host", place)
	}
	return p, nil
}

// parseHost parses a host without ports. An IPv6 address may be given with or without brackets.
func parseHost(text string) (string, error) {
	bare := strings.TrimSuffix(strings.TrimPrefix(text, "["), "]")
	if strings.Contains(bare, ":") {
		if net.ParseIP(bare) == nil {
			return "", fmt.Errorf(
				"%q must be a host without ports: the ports come from --listen-bus, --listen-http and --listen-gossip, or from --peers",
				text)
		}
		bare = "[" + bare + "]"
	}
	p, err := parsePlace(bare, ports{})
	return p.host, err
}

// notInHost reports whether r is invalid in a host name, and would break the parsing of a configuration or list.
func notInHost(r rune) bool { return r == utf8.RuneError || unicode.IsSpace(r) || unicode.IsControl(r) }

func parsePort(s string) (int, error) {
	n, err := strconv.ParseUint(s, 10, 16)
	if err != nil || n == 0 {
		return 0, fmt.Errorf("%q is not a port from 1 to 65535", s)
	}
	return int(n), nil
}
