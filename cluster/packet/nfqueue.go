//go:build linux

package packet

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"sync/atomic"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// The messages, attributes and values of linux/netfilter/nfnetlink_queue.h.
const (
	queueMsgPacket  = unix.NFNL_SUBSYS_QUEUE << 8
	queueMsgVerdict = unix.NFNL_SUBSYS_QUEUE<<8 | 1
	queueMsgConfig  = unix.NFNL_SUBSYS_QUEUE<<8 | 2

	attrPacketHeader = 1
	attrVerdict      = 2
	attrMark         = 3
	attrPayload      = 10
	attrFullLength   = 13

	configCommand   = 1
	configParams    = 2
	configMaxLength = 3
	configMask      = 4
	configFlags     = 5

	commandBind = 1
	copyPacket  = 2
	flagGSO     = 4 // do not split large packets
)

const (
	// firstQueue is the first of queueChoices numbers that are tried. Other programs on a machine may use queues, too.
	firstQueue   = 0xc0b0
	queueChoices = 16
	// maxQueued is how many packets may wait in the kernel. It drops further ones.
	maxQueued = 8192
	// headerBytes is how much of each packet is copied. It covers an IP header and the fixed part of a TCP header.
	headerBytes = 80
	// bounceMark marks a packet that a rule must answer with a reset.
	bounceMark = 0x636f7570
)

// A verdict is what becomes of a queued packet.
type verdict int

const (
	discard verdict = iota
	deliver
	bounce // discard it, and send a reset to its sender
)

// A segment is the header of a TCP packet that waits in the kernel for a verdict.
type segment struct {
	id       uint32
	incoming bool
	ends
	seq, ack uint32
	size     int // bytes of data
	flags    byte
}

// ends identifies a connection of this network namespace.
type ends struct{ local, remote netip.AddrPort }

// end returns the sequence number after the segment's data.
func (s segment) end() uint32 { return s.seq + uint32(s.size) }

// A kernelQueue is a netfilter queue: the kernel keeps each packet that a rule sends there until it gets a verdict.
type kernelQueue struct {
	conn   *netlink.Conn
	number uint16
	closed atomic.Bool
}

// openKernelQueue binds a queue in the calling thread's network namespace.
func openKernelQueue() (*kernelQueue, error) {
	conn, err := netlink.Dial(unix.NETLINK_NETFILTER, nil)
	if err != nil {
		return nil, fmt.Errorf("open netfilter: %w", err)
	}
	// If the socket overflows, the kernel drops packets, and TCP sends them again.
	_, _ = conn.SetOption(netlink.NoENOBUFS, true), conn.SetReadBuffer(4<<20)
	q := &kernelQueue{conn: conn}
	for q.number = firstQueue; q.number < firstQueue+queueChoices; q.number++ {
		if _, err = conn.Execute(q.message(queueMsgConfig, netlink.Acknowledge,
			netlink.Attribute{Type: configCommand, Data: []byte{commandBind, 0, 0, 0}},
			netlink.Attribute{Type: configParams, Data: append(bigEndian(headerBytes), copyPacket)},
			netlink.Attribute{Type: configMaxLength, Data: bigEndian(maxQueued)},
			netlink.Attribute{Type: configMask, Data: bigEndian(flagGSO)},
			netlink.Attribute{Type: configFlags, Data: bigEndian(flagGSO)},
		)); err == nil {
			return q, nil
		}
	}
	return nil, errors.Join(fmt.Errorf("bind a netfilter queue: %w", err), conn.Close())
}

func bigEndian(n uint32) []byte { return binary.BigEndian.AppendUint32(nil, n) }

func (q *kernelQueue) message(kind netlink.HeaderType, flags netlink.HeaderFlags,
	all ...netlink.Attribute) netlink.Message {
	attributes, _ := netlink.MarshalAttributes(all) // fails only for attributes of 64 KiB
	head := binary.BigEndian.AppendUint16([]byte{unix.AF_UNSPEC, unix.NFNETLINK_V0}, q.number)
	return netlink.Message{Header: netlink.Header{Type: kind, Flags: netlink.Request | flags},
		Data: append(head, attributes...)}
}

// close makes the kernel drop the packets that are still queued, and let later ones pass.
func (q *kernelQueue) close() error {
	q.closed.Store(true)
	return q.conn.Close()
}

// serve calls handle for each queued TCP packet, in order, until the queue is closed.
func (q *kernelQueue) serve(handle func(segment)) {
	for !q.closed.Load() {
		// An error is the kernel's response to a verdict for a packet that it has dropped by itself.
		messages, _ := q.conn.Receive()
		for _, m := range messages {
			if m.Header.Type != queueMsgPacket || len(m.Data) < 4 {
				continue
			}
			if s, isTCP := parseQueued(m.Data[4:]); isTCP {
				handle(s)
			} else {
				q.decide(s, deliver)
			}
		}
	}
}

// decide gives a packet its verdict. The kernel has acted on it when decide returns. If that fails, the acknowledgments
// of the connection show it.
func (q *kernelQueue) decide(s segment, v verdict) {
	const drop, accept, repeat = 0, 1, 4
	code := [...]uint32{discard: drop, deliver: accept, bounce: repeat}[v]
	attributes := []netlink.Attribute{{Type: attrVerdict, Data: append(bigEndian(code), bigEndian(s.id)...)}}
	if v == bounce {
		attributes = append(attributes, netlink.Attribute{Type: attrMark, Data: bigEndian(bounceMark)})
	}
	_, _ = q.conn.Send(q.message(queueMsgVerdict, 0, attributes...))
}

// parseQueued parses the attributes of a queued packet. If it is not a whole TCP packet, only its ID is valid.
func parseQueued(data []byte) (s segment, isTCP bool) {
	attributes, err := netlink.NewAttributeDecoder(data)
	if err != nil {
		return s, false
	}
	attributes.ByteOrder = binary.BigEndian
	var packet []byte
	var length int
	for attributes.Next() {
		switch attributes.Type() {
		case attrPacketHeader:
			if b := attributes.Bytes(); len(b) >= 7 {
				s.id, s.incoming = binary.BigEndian.Uint32(b), b[6] == unix.NF_INET_LOCAL_IN
			}
		case attrPayload:
			packet = attributes.Bytes()
		case attrFullLength:
			length = int(attributes.Uint32())
		}
	}
	var from, to netip.Addr
	var at int // of the TCP header
	switch {
	case len(packet) >= 20 && packet[0]>>4 == 4 && packet[9] == unix.IPPROTO_TCP:
		from, to, at = netip.AddrFrom4([4]byte(packet[12:])), netip.AddrFrom4([4]byte(packet[16:])), int(packet[0]&0xf)*4
	case len(packet) >= 40 && packet[0]>>4 == 6 && packet[6] == unix.IPPROTO_TCP:
		from, to, at = netip.AddrFrom16([16]byte(packet[8:])), netip.AddrFrom16([16]byte(packet[24:])), 40
	}
	if at == 0 || len(packet) < at+20 {
		return s, false
	}
	tcp := packet[at:]
	s.local = netip.AddrPortFrom(from, binary.BigEndian.Uint16(tcp))
	s.remote = netip.AddrPortFrom(to, binary.BigEndian.Uint16(tcp[2:]))
	if s.incoming {
		s.local, s.remote = s.remote, s.local
	}
	s.seq, s.ack, s.flags = binary.BigEndian.Uint32(tcp[4:]), binary.BigEndian.Uint32(tcp[8:]), tcp[13]
	s.size = max(0, max(length, len(packet))-at-int(tcp[12]>>4)*4)
	return s, true
}
