package helper

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"coup/cluster/packet"
)

// rulesPerBatch keeps the kernel's responses within the buffer of the netlink socket.
const rulesPerBatch = 60

var table = &nftables.Table{Name: "coup-pod", Family: nftables.TableFamilyINet}

// clearRules removes the rules of this package and those of package packet.
func clearRules() error {
	conn, err := nftables.New()
	if err != nil {
		return fmt.Errorf("open nf_tables: %w", err)
	}
	conn.DelTable(conn.AddTable(table)) // deleting a missing table would be an error
	return errors.Join(conn.Flush(), packet.Clear())
}

// setRules replaces a pod's Rules. api is the address and port of the API server. The chains stay, because removing a
// hook makes the kernel drop all queued packets, which another fault may be holding.
func setRules(r Rules, api string) error {
	conn, err := nftables.New()
	if err != nil {
		return fmt.Errorf("open nf_tables: %w", err)
	}
	conn.FlushTable(conn.AddTable(table))
	chain := func(name string, hook *nftables.ChainHook) *nftables.Chain {
		return conn.AddChain(&nftables.Chain{Name: name, Table: table, Type: nftables.ChainTypeFilter, Hooknum: hook,
			Priority: nftables.ChainPriorityRaw})
	}
	in, out := chain("input", nftables.ChainHookInput), chain("output", nftables.ChainHookOutput)
	var rules []*nftables.Rule
	add := func(to *nftables.Chain, verdict expr.VerdictKind, matches ...[]expr.Any) {
		rules = append(rules, &nftables.Rule{Table: table, Chain: to,
			Exprs: append(slices.Concat(matches...), &expr.Verdict{Kind: verdict})})
	}
	// Only TCP, because a dropped datagram makes its system call fail, which no partition does.
	for _, peer := range r.Muted {
		add(out, expr.VerdictDrop, isTCP(), hasAddress(peer, true))
	}
	if r.Blocked {
		server, err := netip.ParseAddrPort(api)
		if err != nil {
			return fmt.Errorf("the address of the API server: %w", err)
		}
		add(out, expr.VerdictDrop, isTCP(), hasAddress(server.Addr(), true))
		add(in, expr.VerdictAccept, meta(expr.MetaKeyIIF, binary.NativeEndian.AppendUint32(nil, 1))) // loopback
		add(in, expr.VerdictDrop, isTCP(), hasAddress(server.Addr(), false))
		ports := listeningPorts()
		for _, peer := range r.Peers {
			// A peer's connection to WitnessPort goes on to the rules that block everyone else, and so tests them.
			add(in, expr.VerdictAccept, isTCP(), hasAddress(peer, false), hasPort(expr.CmpOpNeq, WitnessPort))
		}
		for _, port := range ports {
			add(in, expr.VerdictDrop, isTCP(), hasPort(expr.CmpOpEq, port))
		}
		add(in, expr.VerdictDrop, isTCP(), opensConnection())
	}
	for i, rule := range rules {
		if conn.AddRule(rule); i%rulesPerBatch == rulesPerBatch-1 {
			err = errors.Join(err, conn.Flush())
		}
	}
	if err = errors.Join(err, conn.Flush()); err != nil {
		return fmt.Errorf("set the packet rules: %w", err)
	}
	return nil
}

// listeningPorts returns the TCP ports on which the pod's programs listen.
func listeningPorts() (ports []uint16) {
	const listening = "0A"
	for _, name := range []string{"tcp", "tcp6"} {
		text, _ := os.ReadFile("/proc/thread-self/net/" + name) // the kernel may lack IPv6
		for line := range strings.Lines(string(text)) {
			if fields := strings.Fields(line); len(fields) > 3 && fields[3] == listening {
				_, hex, _ := strings.Cut(fields[1], ":")
				if port, err := strconv.ParseUint(hex, 16, 16); err == nil && port != packet.ProbePort {
					ports = append(ports, uint16(port))
				}
			}
		}
	}
	slices.Sort(ports)
	return slices.Compact(ports)
}

func meta(key expr.MetaKey, value []byte) []expr.Any {
	return []expr.Any{&expr.Meta{Key: key, Register: 1}, &expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: value}}
}

func isTCP() []expr.Any { return meta(expr.MetaKeyL4PROTO, []byte{unix.IPPROTO_TCP}) }

// hasAddress matches a packet's source address, or its destination.
func hasAddress(a netip.Addr, destination bool) []expr.Any {
	family, offset, size := byte(unix.NFPROTO_IPV4), uint32(12), uint32(4)
	if !a.Is4() {
		family, offset, size = unix.NFPROTO_IPV6, 8, 16
	}
	if destination {
		offset += size
	}
	return append(meta(expr.MetaKeyNFPROTO, []byte{family}),
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: size},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: a.AsSlice()})
}

// hasPort compares the destination port.
func hasPort(op expr.CmpOp, port uint16) []expr.Any {
	return []expr.Any{&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseTransportHeader, Offset: 2, Len: 2},
		&expr.Cmp{Op: op, Register: 1, Data: binary.BigEndian.AppendUint16(nil, port)}}
}

// opensConnection matches a TCP segment with SYN and without ACK.
func opensConnection() []expr.Any {
	const syn, ack = 0x02, 0x10
	return []expr.Any{&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseTransportHeader, Offset: 13, Len: 1},
		&expr.Bitwise{SourceRegister: 1, DestRegister: 1, Len: 1, Mask: []byte{syn | ack}, Xor: []byte{0}},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: []byte{syn}}}
}
