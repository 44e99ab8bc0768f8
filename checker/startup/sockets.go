package startup

import (
	"encoding/binary"
	"encoding/hex"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// A Socket is an address on which a node listens.
type Socket struct {
	Address netip.AddrPort `json:"address"`
	UDP     bool           `json:"udp,omitempty"`
}

func (s Socket) String() string {
	if s.UDP {
		return s.Address.String() + " (UDP)"
	}
	return s.Address.String()
}

// Reachable reports whether a TCP client outside the node can connect to the socket.
func (s Socket) Reachable() bool { return !s.UDP && !s.Address.Addr().IsLoopback() }

// ParseSockets returns the listening sockets in the concatenated text of files like /proc/net/tcp and /proc/net/udp6.
func ParseSockets(tables string) (all []Socket) {
	const listening, unconnected = "0A", "07" // the states of a TCP and a UDP server
	for line := range strings.Lines(tables) {
		fields := strings.Fields(line)
		if len(fields) < 4 || fields[3] != listening && fields[3] != unconnected {
			continue
		}
		host, number, _ := strings.Cut(fields[1], ":")
		raw, _ := hex.DecodeString(host)
		for i := 0; i+4 <= len(raw); i += 4 {
			binary.NativeEndian.PutUint32(raw[i:], binary.BigEndian.Uint32(raw[i:]))
		}
		address, valid := netip.AddrFromSlice(raw)
		port, err := strconv.ParseUint(number, 16, 16)
		s := Socket{netip.AddrPortFrom(address.Unmap(), uint16(port)), fields[3] == unconnected}
		if valid && err == nil && !slices.Contains(all, s) {
			all = append(all, s)
		}
	}
	return all
}
