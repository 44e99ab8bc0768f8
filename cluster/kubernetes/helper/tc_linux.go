package helper

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

// tcID is the priority and the handle of coup's traffic control filters.
const tcID = 0xc0

// installTC is a backend that attaches a classic BPF program to both directions of each interface. Unlike eBPF, that
// needs no capability besides NET_ADMIN.
func installTC(incoming, outgoing []rule) error {
	if len(incoming)+len(outgoing) == 0 {
		return clearTC()
	}
	links, err := netlink.LinkList()
	if err != nil {
		return err
	}
	for _, l := range links {
		if l.Attrs().Flags&(net.FlagUp|net.FlagLoopback) != net.FlagUp {
			continue
		}
		created := false
		kind, err := ingressQdisc(l)
		switch {
		case err != nil || kind == "clsact":
		case kind == "":
			err = netlink.QdiscAdd(clsact(l))
			created = err == nil
		default:
			err = fmt.Errorf("it has a qdisc that coup did not create: %s", kind)
		}
		if err == nil {
			err = attach(l, netlink.HANDLE_MIN_INGRESS, incoming)
		}
		if err == nil {
			err = attach(l, netlink.HANDLE_MIN_EGRESS, outgoing)
		}
		if err != nil {
			if created {
				_ = netlink.QdiscDel(clsact(l)) // without a filter, it has no effect
			}
			return fmt.Errorf("filter the packets of %s: %w", l.Attrs().Name, err)
		}
	}
	return nil
}

// clearTC removes coup's filters, and their qdisc unless it has others.
func clearTC() error {
	links, err := netlink.LinkList()
	failures := []error{err}
	for _, l := range links {
		if kind, _ := ingressQdisc(l); kind != "clsact" { // a kernel that cannot list qdiscs has none
			continue
		}
		ours, others := 0, 0
		for _, parent := range []uint32{netlink.HANDLE_MIN_INGRESS, netlink.HANDLE_MIN_EGRESS} {
			filters, err := netlink.FilterList(l, parent)
			failures = append(failures, err)
			for _, f := range filters {
				if f.Attrs().Priority != tcID || f.Attrs().Handle != tcID {
					others++
					continue
				}
				ours++
				_, err := filterRequest(unix.RTM_DELTFILTER, 0, l, parent).Execute(unix.NETLINK_ROUTE, 0)
				failures = append(failures, err)
			}
		}
		if ours > 0 && others == 0 {
			failures = append(failures, netlink.QdiscDel(clsact(l)))
		}
	}
	return errors.Join(failures...)
}

func clsact(l netlink.Link) netlink.Qdisc {
	return &netlink.Clsact{LinkIndex: l.Attrs().Index, Parent: netlink.HANDLE_CLSACT,
		Handle: netlink.MakeHandle(0xffff, 0)}
}

// ingressQdisc returns the kind of the qdisc that an interface has in the place of clsact, or "" if it has none.
func ingressQdisc(l netlink.Link) (string, error) {
	all, err := netlink.QdiscList(l)
	for _, q := range all {
		if q.Attrs().Parent == netlink.HANDLE_CLSACT {
			return q.Type(), nil
		}
	}
	return "", err
}

// attach atomically replaces the program for one direction. Package netlink can attach only eBPF.
func attach(l netlink.Link, parent uint32, rules []rule) error {
	program, err := bpf.Assemble(instructions(rules))
	if err != nil {
		return err
	}
	code, err := binary.Append(nil, binary.NativeEndian, program)
	if err != nil {
		return err
	}
	options := nl.NewRtAttr(nl.TCA_OPTIONS, nil)
	options.AddRtAttr(nl.TCA_BPF_OPS_LEN, nl.Uint16Attr(uint16(len(program))))
	options.AddRtAttr(nl.TCA_BPF_OPS, code)
	options.AddRtAttr(nl.TCA_BPF_FLAGS, nl.Uint32Attr(nl.TCA_BPF_FLAG_ACT_DIRECT))
	request := filterRequest(unix.RTM_NEWTFILTER, unix.NLM_F_CREATE|unix.NLM_F_REPLACE, l, parent)
	request.AddData(options)
	_, err = request.Execute(unix.NETLINK_ROUTE, 0)
	return err
}

func filterRequest(kind, flags int, l netlink.Link, parent uint32) *nl.NetlinkRequest {
	request := nl.NewNetlinkRequest(kind, flags|unix.NLM_F_ACK)
	request.AddData(&nl.TcMsg{Family: nl.FAMILY_ALL, Ifindex: int32(l.Attrs().Index), Handle: tcID, Parent: parent,
		Info: netlink.MakeHandle(tcID, nl.Swap16(unix.ETH_P_ALL))})
	request.AddData(nl.NewRtAttr(nl.TCA_KIND, nl.ZeroTerminated("bpf")))
	return request
}

// instructions translates rules into a program.
func instructions(rules []rule) (program []bpf.Instruction) {
	const (
		ipHeader = 1<<32 - 0x100000 // SKF_NET_OFF: makes an offset independent of the link layer
		pass     = 1<<32 - 1        // TC_ACT_UNSPEC: other filters still see the packet
		lose     = 4                // TC_ACT_STOLEN: the sender believes that the packet has left
	)
	for _, r := range rules {
		var ethertype, verdict uint32 = unix.ETH_P_IP, pass
		var headerLength bpf.Instruction = bpf.LoadMemShift{Off: ipHeader}
		if r.ipv6 {
			ethertype, headerLength = unix.ETH_P_IPV6, bpf.LoadConstant{Dst: bpf.RegX, Val: 40}
		}
		if r.drop {
			verdict = lose
		}
		block := []bpf.Instruction{bpf.LoadExtension{Num: bpf.ExtProto},
			bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: ethertype}}
		for _, f := range r.fields {
			offset := ipHeader + f.offset
			for word := range slices.Chunk(f.value, 4) {
				if f.transport {
					block = append(block, headerLength, bpf.LoadIndirect{Off: offset, Size: len(word)})
				} else {
					block = append(block, bpf.LoadAbsolute{Off: offset, Size: len(word)})
				}
				mismatch := bpf.JumpIf{Cond: bpf.JumpNotEqual}
				if f.differs { // only ports do, which are a single word
					mismatch.Cond = bpf.JumpEqual
				}
				for _, b := range word {
					mismatch.Val = mismatch.Val<<8 | uint32(b)
				}
				block, offset = append(block, mismatch), offset+4
			}
		}
		for i, instruction := range block { // a mismatch skips to the next rule
			if jump, ok := instruction.(bpf.JumpIf); ok {
				jump.SkipTrue = uint8(len(block) - i)
				block[i] = jump
			}
		}
		program = append(append(program, block...), bpf.RetConstant{Val: verdict})
	}
	return append(program, bpf.RetConstant{Val: pass})
}
