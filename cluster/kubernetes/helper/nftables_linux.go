package helper

import (
	"encoding/binary"
	"errors"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// rulesPerBatch keeps the kernel's responses within the buffer of the netlink socket.
const rulesPerBatch = 60

var table = &nftables.Table{Name: "coup-pod", Family: nftables.TableFamilyINet}

// checkNFTables returns an error if nf_tables cannot be used. It must precede any change: a kernel without nf_tables
// rejects a batch with one response, and package nftables would wait forever for the others.
func checkNFTables() error {
	_, err := new(nftables.Conn).ListTables()
	return err
}

func clearNFTables() error {
	if checkNFTables() != nil {
		return nil
	}
	conn := new(nftables.Conn)
	conn.DelTable(conn.AddTable(table)) // deleting a missing table would be an error
	return conn.Flush()
}

// installNFTables is a backend. Sending a datagram that it drops fails with EPERM. The chains stay, because removing a
// hook makes the kernel drop all queued packets, which another fault may be holding.
func installNFTables(incoming, outgoing []rule) (err error) {
	conn := new(nftables.Conn)
	conn.FlushTable(conn.AddTable(table))
	var all []*nftables.Rule
	fill := func(name string, hook *nftables.ChainHook, device expr.MetaKey, rules []rule) {
		chain := conn.AddChain(&nftables.Chain{Name: name, Table: table, Type: nftables.ChainTypeFilter, Hooknum: hook,
			Priority: nftables.ChainPriorityRaw})
		loopback := meta(device, binary.NativeEndian.AppendUint32(nil, 1))
		all = append(all, &nftables.Rule{Table: table, Chain: chain,
			Exprs: append(loopback, &expr.Verdict{Kind: expr.VerdictAccept})})
		for _, r := range rules {
			all = append(all, &nftables.Rule{Table: table, Chain: chain, Exprs: expressions(r)})
		}
	}
	fill("input", nftables.ChainHookInput, expr.MetaKeyIIF, incoming)
	fill("output", nftables.ChainHookOutput, expr.MetaKeyOIF, outgoing)
	for i, r := range all {
		if conn.AddRule(r); i%rulesPerBatch == rulesPerBatch-1 {
			err = errors.Join(err, conn.Flush())
		}
	}
	return errors.Join(err, conn.Flush())
}

func expressions(r rule) []expr.Any {
	family, verdict := byte(unix.NFPROTO_IPV4), expr.VerdictAccept
	if r.ipv6 {
		family = unix.NFPROTO_IPV6
	}
	if r.drop {
		verdict = expr.VerdictDrop
	}
	all := meta(expr.MetaKeyNFPROTO, []byte{family})
	for _, f := range r.fields {
		base, op := expr.PayloadBaseNetworkHeader, expr.CmpOpEq
		if f.transport {
			base = expr.PayloadBaseTransportHeader
		}
		if f.differs {
			op = expr.CmpOpNeq
		}
		all = append(all, &expr.Payload{DestRegister: 1, Base: base, Offset: f.offset, Len: uint32(len(f.value))},
			&expr.Cmp{Op: op, Register: 1, Data: f.value})
	}
	return append(all, &expr.Verdict{Kind: verdict})
}

func meta(key expr.MetaKey, value []byte) []expr.Any {
	return []expr.Any{&expr.Meta{Key: key, Register: 1}, &expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: value}}
}
