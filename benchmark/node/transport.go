package node

import (
	"bufio"
	"context"
	"hash/fnv"
	"net"
	"strings"
	"sync"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protodelim"
)

const (
	peerPort = "7000"
	// A receiver sends one byte every keepAlive. A sender that sees none for peerTimeout reconnects, which is faster
	// after a network partition than waiting for TCP to retransmit.
	keepAlive   = 200 * time.Millisecond
	peerTimeout = 700 * time.Millisecond
	queueLength = 256
)

// idOf returns the Raft ID of the node at an address.
func idOf(address string) uint64 {
	hash := fnv.New32a()
	hash.Write([]byte(address))
	return uint64(hash.Sum32()) + 1
}

// send queues a message for a peer, or drops it if the queue is full. Only the event loop calls it.
func (n *node) send(m *raftpb.Message) {
	if n.sealedSend(m) {
		return
	}
	n.omitCatchUp(m)
	n.watchSent(m)
	to := m.GetTo()
	if address := n.addresses[to]; n.queues[to] == nil && address != "" {
		queue := make(chan *raftpb.Message, queueLength)
		n.queues[to] = queue
		n.running.Go(func() { n.sendTo(address, queue) })
	}
	select {
	case n.queues[to] <- m:
	default:
		n.raft.ReportUnreachable(to)
	}
	if m.GetType() == raftpb.MsgSnap && !n.bug.Has(LostSnapshotNotResent) {
		// If the snapshot is lost, the follower rejects the next append and gets another one.
		n.raft.ReportSnapshot(to, raft.SnapshotFinish)
	}
}

// sendTo delivers queued messages to a peer until the node stops.
func (n *node) sendTo(address string, queue chan *raftpb.Message) {
	for n.ctx.Err() == nil {
		ctx, cancel := context.WithTimeout(n.ctx, peerTimeout/2)
		conn, err := n.host.Dial(ctx, "tcp", net.JoinHostPort(address, peerPort))
		cancel()
		if err == nil {
			n.stream(conn, queue)
		}
		select {
		case <-n.ctx.Done():
		case <-time.After(tick):
		}
		for len(queue) > 0 {
			<-queue
		}
	}
}

// stream writes the node's address and then messages to a connection, until it breaks.
func (n *node) stream(conn net.Conn, queue chan *raftpb.Message) {
	ctx, cancel := context.WithCancel(n.ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { conn.Close() })
	n.running.Go(func() {
		defer cancel()
		for buffer := make([]byte, 64); conn.SetReadDeadline(time.Now().Add(peerTimeout)) == nil; {
			if _, err := conn.Read(buffer); err != nil {
				return
			}
		}
	})
	out := bufio.NewWriter(conn)
	_, err := out.WriteString(n.host.Name() + "\n")
	for err == nil {
		select {
		case <-ctx.Done():
			return
		case m := <-queue:
			if _, err = (protodelim.MarshalOptions{}).MarshalTo(out, m); err == nil && len(queue) == 0 {
				err = out.Flush()
			}
		}
	}
}

func (n *node) acceptPeers(listener net.Listener) {
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		n.running.Go(func() { n.receive(conn) })
	}
}

// receive passes the messages of one connection to the event loop.
func (n *node) receive(conn net.Conn) {
	var pinging sync.WaitGroup
	defer pinging.Wait()
	ctx, cancel := context.WithCancel(n.ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { conn.Close() })
	pinging.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(keepAlive):
			}
			if _, err := conn.Write([]byte{0}); err != nil {
				return
			}
		}
	})
	in := bufio.NewReader(conn)
	address, err := in.ReadString('\n')
	if err != nil {
		return
	}
	address = strings.TrimSpace(address)
	n.post(func() { n.addresses[idOf(address)] = address })
	for {
		m := &raftpb.Message{}
		if (protodelim.UnmarshalOptions{MaxSize: 1 << 30}).UnmarshalFrom(in, m) != nil {
			return
		}
		if m.GetType() == raftpb.MsgHeartbeat && m.GetTerm() > n.peerTerm.Load() {
			n.peerTerm.Store(m.GetTerm())
		}
		n.post(func() { n.step(m) })
	}
}
