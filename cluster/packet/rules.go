//go:build linux

package packet

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/userdata"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"coup/cluster"
)

const (
	tableName   = "coup"
	commentHead = "coup "
)

// rules manages the nftables rules of one network namespace, in dedicated tables. It changes only the rules that it has
// created. It is not safe for concurrent use.
type rules struct {
	conn     *nftables.Conn
	missing  error                      // why nf_tables cannot be used, or nil
	socket   *netlink.Conn              // the socket that conn uses
	arriving *nftables.Chain            // all incoming packets, including those to be forwarded
	entering *nftables.Chain            // packets for this namespace itself
	trapsIn  *nftables.Chain            // the same, for traps
	trapsOut *nftables.Chain            // outgoing packets, for traps
	guardIn  *nftables.Chain            // incoming packets, for a Guard
	guardOut *nftables.Chain            // outgoing packets, for a Guard
	guards   int                        // how many have been set
	leaving  map[bool]*nftables.Chain   // outgoing packets; the key is true for IPv4
	ingress  map[string]*nftables.Chain // by interface: packets before the kernel validates them
	spared   [][]expr.Any               // matches for the packets that are exempt from incoming rules
	laid     map[*nftables.Chain]bool   // the chains that have been created
	made     map[purpose][]installedRule
}

// A line is a rule to be added to a chain.
type line struct {
	chain *nftables.Chain
	does  []expr.Any
}

// A purpose identifies the fault that a rule belongs to. The rule's comment is "coup <kind> <peer>".
type purpose struct {
	kind string
	peer netip.Addr
}

func (p purpose) tag() string { return commentHead + p.kind + " " + p.peer.String() }

// installedRule identifies an installed rule.
type installedRule struct {
	chain  *nftables.Chain
	handle uint64
}

// openRules opens the rules of the calling thread's network namespace. Without nf_tables, adding a rule fails.
func openRules() *rules {
	var socket *netlink.Conn
	conn, err := nftables.New(nftables.AsLasting(), nftables.WithSockOptions(func(s *netlink.Conn) error {
		socket = s
		return nil
	}))
	if err == nil {
		// A kernel without nf_tables rejects a batch with one response, and Flush would wait forever for the others.
		_, err = conn.ListTables()
	}
	if err != nil {
		err = fmt.Errorf("open nf_tables: %w", err)
	}
	return &rules{
		conn: conn, missing: err, socket: socket, made: map[purpose][]installedRule{}, laid: map[*nftables.Chain]bool{},
		arriving: chain(nftables.TableFamilyINet, "arriving", nftables.ChainHookPrerouting),
		entering: chain(nftables.TableFamilyINet, "entering", nftables.ChainHookInput),
		trapsIn:  chain(nftables.TableFamilyINet, "traps-in", nftables.ChainHookInput),
		trapsOut: chain(nftables.TableFamilyINet, "traps-out", nftables.ChainHookOutput),
		guardIn:  guardChain("guard-in", nftables.ChainHookPrerouting),
		guardOut: guardChain("guard-out", nftables.ChainHookOutput),
		leaving: map[bool]*nftables.Chain{true: chain(nftables.TableFamilyIPv4, "leaving", nftables.ChainHookOutput),
			false: chain(nftables.TableFamilyIPv6, "leaving", nftables.ChainHookOutput)},
		ingress: map[string]*nftables.Chain{}, spared: [][]expr.Any{neighbours},
	}
}

func chain(family nftables.TableFamily, name string, hook *nftables.ChainHook) *nftables.Chain {
	accept := nftables.ChainPolicyAccept
	return &nftables.Chain{Name: name, Table: &nftables.Table{Name: tableName, Family: family},
		Type: nftables.ChainTypeFilter, Hooknum: hook, Priority: nftables.ChainPriorityRaw, Policy: &accept}
}

func (r *rules) close() error {
	if r.conn == nil {
		return nil
	}
	return r.conn.CloseLasting()
}

// perBatch is the number of changes sent to the kernel at once. The responses must fit in the socket's buffer, which
// holds 100 to 200.
const perBatch = 40

// inBatches queues each change with hand and sends them in batches, stopping at the first error.
func inBatches[T any](r *rules, changes []T, hand func(T) error) error {
	for batch := range slices.Chunk(changes, perBatch) {
		for _, change := range batch {
			if err := hand(change); err != nil {
				return err
			}
		}
		if err := r.conn.Flush(); err != nil {
			r.drain()
			return err
		}
	}
	return nil
}

// drain discards the responses that are still queued on the socket. The nftables package does not match responses to
// requests, and Flush returns at the first EPERM or ENOBUFS, so every later request would read the response to an
// earlier one.
//
// The kernel queues all responses before the request's system call returns, so drain reads until the socket would
// block. It must not use a read deadline: on a busy machine the deadline can pass before the first read.
func (r *rules) drain() {
	raw, err := r.socket.SyscallConn()
	if err != nil {
		return // the socket is closed, which the next request reports
	}
	_ = raw.Control(func(fd uintptr) {
		buffer := make([]byte, 1) // the rest of a datagram is discarded
		for {
			_, _, err := unix.Recvfrom(int(fd), buffer, unix.MSG_DONTWAIT)
			if err != nil && !errors.Is(err, unix.EINTR) && !errors.Is(err, unix.ENOBUFS) {
				return
			}
		}
	})
}

// ensureChain creates a chain unless it exists. A chain for incoming packets starts with the exemptions.
func (r *rules) ensureChain(c *nftables.Chain) error {
	if r.laid[c] || r.missing != nil {
		return r.missing
	}
	r.conn.AddTable(c.Table)
	r.conn.AddChain(c)
	if c != r.leaving[true] && c != r.leaving[false] {
		for _, spared := range r.spared {
			r.conn.AddRule(&nftables.Rule{Table: c.Table, Chain: c,
				Exprs: append(spared[:len(spared):len(spared)], &expr.Verdict{Kind: expr.VerdictAccept})})
		}
	}
	if err := r.conn.Flush(); err != nil {
		r.drain()
		return fmt.Errorf("create the chain %s: %w", c.Name, err)
	}
	r.laid[c] = true
	return nil
}

// add installs the rules of one kind for all of the peers or, on error, for none.
func (r *rules) add(kind string, peers []Peer, of func(Peer) []line) error {
	seen := map[purpose]bool{}
	for _, p := range peers {
		to := purpose{kind, p[0]}
		if _, ok := r.made[to]; ok || seen[to] {
			return fmt.Errorf("%s %s: the fault is already active", kind, p[0])
		}
		seen[to] = true
	}
	var wanted []*nftables.Rule
	for _, p := range peers {
		for _, l := range of(p) {
			if err := r.ensureChain(l.chain); err != nil {
				return err
			}
			wanted = append(wanted, &nftables.Rule{
				Table: l.chain.Table, Chain: l.chain, Exprs: l.does,
				UserData: userdata.AppendString(nil, userdata.TypeComment, purpose{kind, p[0]}.tag()),
			})
		}
	}
	before, err := r.list()
	if err != nil {
		return err
	}
	failed := inBatches(r, wanted, func(rule *nftables.Rule) error {
		r.conn.AddRule(rule)
		return nil
	})
	after, err := r.list()
	if err != nil {
		return errors.Join(failed, err)
	}
	missing := len(wanted)
	for m, rule := range after {
		if _, old := before[m]; !old && seen[rule.purpose] {
			r.made[rule.purpose] = append(r.made[rule.purpose], m)
			missing--
		}
	}
	if failed == nil && missing == 0 {
		return nil
	}
	if failed == nil {
		failed = fmt.Errorf("the kernel does not list %d of the rules", missing)
	}
	made := slices.DeleteFunc(slices.Clone(peers), func(p Peer) bool { return r.made[purpose{kind, p[0]}] == nil })
	return errors.Join(fmt.Errorf("%s %v: %w", kind, peers, failed), r.remove(kind, made))
}

// remove deletes the rules that add created, and checks that they are gone. After an error, it can be called again for
// the peers that still have rules.
func (r *rules) remove(kind string, peers []Peer) error {
	var doomed []installedRule
	for _, p := range peers {
		made, ok := r.made[purpose{kind, p[0]}]
		if !ok {
			return fmt.Errorf("end %s of %s: the fault is not active", kind, p[0])
		}
		doomed = append(doomed, made...)
	}
	failed := inBatches(r, doomed, func(m installedRule) error {
		return r.conn.DelRule(&nftables.Rule{Table: m.chain.Table, Chain: m.chain, Handle: m.handle})
	})
	listed, err := r.list()
	if err != nil {
		return errors.Join(failed, err)
	}
	left := 0
	for _, peer := range peers {
		p := purpose{kind, peer[0]}
		r.made[p] = slices.DeleteFunc(r.made[p], func(m installedRule) bool { _, there := listed[m]; return !there })
		if left += len(r.made[p]); len(r.made[p]) == 0 {
			delete(r.made, p)
		}
	}
	if failed == nil && left > 0 {
		failed = fmt.Errorf("the kernel still lists %d rules", left)
	}
	if failed != nil {
		return fmt.Errorf("end %s of %v: %w", kind, peers, failed)
	}
	return nil
}

// disturb installs the rules for a disturbance that is applied at the receiver.
func (r *rules) disturb(peers []Peer, d cluster.Degradation) error {
	from := func(chain *nftables.Chain, rules ...[]expr.Any) error {
		return r.add(string(d.Kind), peers, func(p Peer) (all []line) {
			for _, a := range p {
				for _, rule := range rules {
					all = append(all, line{chain, append(isFrom(a), rule...)})
				}
			}
			return all
		})
	}
	switch d.Kind {
	case Cut:
		return from(r.arriving, []expr.Any{&expr.Counter{}, drop})
	case cluster.Loss:
		return from(r.arriving, append(chance(d.Share), &expr.Counter{}, drop))
	case cluster.Limit: // the limit applies to each address separately
		return from(r.arriving, []expr.Any{
			&expr.Limit{Type: expr.LimitTypePkts, Rate: uint64(d.Rate), Over: true, Unit: expr.LimitTimeSecond,
				Burst: uint32(cluster.Burst(d.Rate))},
			&expr.Counter{}, drop,
		})
	case cluster.Refuse: // older kernels can reject only in the input chain
		return from(r.entering, slices.Concat(opening, []expr.Any{&expr.Counter{}, reset}))
	case cluster.Silence:
		return from(r.entering, slices.Concat(opening, []expr.Any{&expr.Counter{}, reset}),
			slices.Concat(notReset, []expr.Any{&expr.Counter{}, drop}))
	}
	return fmt.Errorf("packet rules do not support %s", d.Kind)
}

// spare exempts from the incoming rules the TCP packets that from sends to port, and all TCP packets with that source
// port.
func (r *rules) spare(port uint16, from netip.Addr) {
	used := isPort(destinationPort, port)
	if from.IsValid() {
		used = append(isFrom(from), used...)
	}
	r.spared = append(r.spared, used, isPort(sourcePort, port))
}

// duplicate sends a share of the packets for the peers twice. That includes broadcasts and multicasts, whose copy goes
// only to the peer. ways maps the peers' addresses to interfaces.
func (r *rules) duplicate(peers []Peer, share float64, ways map[netip.Addr]device) error {
	return r.add(string(cluster.Duplicate), peers, func(p Peer) (all []line) {
		many := map[bool][]expr.Any{true: toManyOf4, false: toManyOf6}
		for _, a := range p {
			by, there := ways[a]
			if !there {
				continue
			}
			for _, to := range [][]expr.Any{isTo(a), many[a.Is4()]} {
				if to != nil {
					all = append(all, line{r.leaving[a.Is4()], slices.Concat(to, chance(share), []expr.Any{&expr.Counter{},
						&expr.Immediate{Register: 1, Data: a.AsSlice()},
						&expr.Immediate{Register: 2, Data: binary.NativeEndian.AppendUint32(nil, uint32(by.index))},
						&expr.Dup{RegAddr: 1, RegDev: 2, IsRegDevSet: true}})})
				}
			}
			many[a.Is4()] = nil
		}
		return all
	})
}

// damage changes a header byte in a share of the packets from the peers. It does so at ingress, before the kernel
// validates the header, so the kernel drops each of them. Corruption at a later stage could reach the process, because
// the TCP and UDP checksums may not be checked again. No real network does that.
func (r *rules) damage(peers []Peer, share float64, ways map[netip.Addr]device) error {
	return r.add(string(cluster.Corrupt), peers, func(p Peer) (all []line) {
		for _, a := range p {
			by, there := ways[a]
			if !there {
				continue
			}
			if r.ingress[by.name] == nil {
				c := chain(nftables.TableFamilyNetdev, "ingress-"+by.name, nftables.ChainHookIngress)
				c.Priority, c.Device = nftables.ChainPriorityFilter, by.name
				r.ingress[by.name] = c
			}
			all = append(all, line{r.ingress[by.name],
				slices.Concat(isFrom(a), chance(share), flip(a), []expr.Any{&expr.Counter{}})})
		}
		return all
	})
}

// tagged describes a rule with a coup comment, even one that another process created.
type tagged struct {
	purpose
	packets uint64
}

// list returns all tagged rules in coup's chains.
func (r *rules) list() (map[installedRule]tagged, error) {
	found := map[installedRule]tagged{}
	for chain := range r.laid {
		all, err := r.conn.GetRules(chain.Table, chain)
		if err != nil {
			r.drain()
		}
		if errors.Is(err, unix.ENOENT) { // another process has removed the chain
			delete(r.laid, chain)
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("list the rules: %w", err)
		}
		for _, rule := range all {
			comment, _ := userdata.GetString(rule.UserData, userdata.TypeComment)
			tag, ours := strings.CutPrefix(comment, commentHead)
			kind, address, _ := strings.Cut(tag, " ")
			peer, err := netip.ParseAddr(address)
			if !ours || err != nil {
				continue
			}
			t := tagged{purpose: purpose{kind, peer}}
			for _, e := range rule.Exprs {
				if c, ok := e.(*expr.Counter); ok {
					t.packets = c.Packets
				}
			}
			found[installedRule{chain, rule.Handle}] = t
		}
	}
	return found, nil
}

// Building blocks of rules. Each may overwrite register 1.
var (
	drop  = &expr.Verdict{Kind: expr.VerdictDrop}
	reset = &expr.Reject{Type: unix.NFT_REJECT_TCP_RST}
	// isTCP is "meta l4proto tcp".
	isTCP = []expr.Any{
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: 1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: []byte{unix.IPPROTO_TCP}},
	}
	// opening is "tcp flags & (syn | ack) == syn": the first segment of a connection.
	opening = flags(syn|ack, syn)
	// notReset is "tcp flags & rst == 0": all segments except resets.
	notReset = flags(rst, 0)
	// neighbours is "icmpv6 type 133-137": IPv6 neighbor discovery, the equivalent of ARP.
	neighbours = []expr.Any{
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: 1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: []byte{unix.IPPROTO_ICMPV6}},
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseTransportHeader, Len: 1},
		&expr.Cmp{Op: expr.CmpOpGte, Register: 1, Data: []byte{133}},
		&expr.Cmp{Op: expr.CmpOpLte, Register: 1, Data: []byte{137}},
	}
	// toManyOf4 is "fib daddr type != { unicast, local }", toManyOf6 "ip6 daddr ff00::/8".
	toManyOf4 = []expr.Any{
		&expr.Fib{Register: 1, ResultADDRTYPE: true, FlagDADDR: true},
		&expr.Cmp{Op: expr.CmpOpNeq, Register: 1, Data: binary.NativeEndian.AppendUint32(nil, unix.RTN_UNICAST)},
		&expr.Cmp{Op: expr.CmpOpNeq, Register: 1, Data: binary.NativeEndian.AppendUint32(nil, unix.RTN_LOCAL)},
	}
	toManyOf6 = []expr.Any{
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseNetworkHeader, Offset: 24, Len: 1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: []byte{0xff}},
	}
)

// flip inverts a byte of the IP header so that the kernel detects the corruption. For IPv4 that is the TTL, which
// invalidates the checksum. IPv6 has no header checksum, so there it is the version.
func flip(a netip.Addr) []expr.Any {
	at := uint32(0)
	if a.Is4() {
		at = 8
	}
	return []expr.Any{
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseNetworkHeader, Offset: at, Len: 1},
		&expr.Bitwise{SourceRegister: 1, DestRegister: 1, Len: 1, Mask: []byte{0xff}, Xor: []byte{0xff}},
		&expr.Payload{OperationType: expr.PayloadWrite, SourceRegister: 1, Base: expr.PayloadBaseNetworkHeader,
			Offset: at, Len: 1},
	}
}

// The flags of TCP.
const (
	fin = 0x01
	syn = 0x02
	rst = 0x04
	ack = 0x10
)

func flags(mask, value byte) []expr.Any {
	return append(isTCP[:2:2],
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseTransportHeader, Offset: 13, Len: 1},
		&expr.Bitwise{SourceRegister: 1, DestRegister: 1, Len: 1, Mask: []byte{mask}, Xor: []byte{0}},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: []byte{value}})
}

// The offsets of the ports in a TCP header.
const (
	sourcePort      = 0
	destinationPort = 2
)

// isPort is "tcp sport <port>" or "tcp dport <port>".
func isPort(offset uint32, port uint16) []expr.Any {
	return slices.Concat(isTCP, comparePort(offset, expr.CmpOpEq, port))
}

// isFrom is "ip saddr <a>" and isTo is "ip daddr <a>", or their ip6 equivalents.
func isFrom(a netip.Addr) []expr.Any {
	if a.Is4() {
		return isAddress(unix.ETH_P_IP, 12, a)
	}
	return isAddress(unix.ETH_P_IPV6, 8, a)
}

func isTo(a netip.Addr) []expr.Any {
	if a.Is4() {
		return isAddress(unix.ETH_P_IP, 16, a)
	}
	return isAddress(unix.ETH_P_IPV6, 24, a)
}

func isAddress(protocol uint16, offset uint32, a netip.Addr) []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyPROTOCOL, Register: 1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: binary.BigEndian.AppendUint16(nil, protocol)},
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: uint32(a.BitLen() / 8)},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: a.AsSlice()},
	}
}

// shareResolution is the resolution of shares.
const shareResolution = 10_000

// chance is "numgen random mod 10000 < <share>", the share counted in ten-thousandths.
func chance(share float64) []expr.Any {
	return []expr.Any{
		&expr.Numgen{Register: 1, Type: unix.NFT_NG_RANDOM, Modulus: shareResolution},
		&expr.Byteorder{SourceRegister: 1, DestRegister: 1, Op: expr.ByteorderHton, Len: 4, Size: 4},
		&expr.Cmp{Op: expr.CmpOpLt, Register: 1, Data: binary.BigEndian.AppendUint32(nil, uint32(share*shareResolution+0.5))},
	}
}
