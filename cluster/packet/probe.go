//go:build linux

package packet

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// maxNonces is how many nonces are kept.
const maxNonces = 1 << 16

var magic = []byte("coup")

var loopback = netip.AddrFrom4([4]byte{127, 0, 0, 1})

// datagramSize is the size of a probe: the magic bytes, a nonce, and the send time in nanoseconds on the common clock.
const datagramSize = 4 + 8 + 8

// listener counts the probes that arrive in its network namespace.
type listener struct {
	conn *net.UDPConn
	self netip.Addr // where it reaches itself
	done chan struct{}
	// ahead is how far the agents' common clock is ahead of this machine's clock, in nanoseconds.
	ahead atomic.Int64

	mu      sync.Mutex
	nonces  []uint64 // oldest first, each once
	arrived map[uint64]arrival
	count   int // total number of arrivals
	fences  uint64
	news    chan struct{} // closed at the next arrival
}

type arrival struct {
	order int // position of its first arrival among all arrivals
	times int
	took  time.Duration
}

// listen opens the listener in the calling thread's network namespace. The zero address stands for all.
func listen(address netip.Addr) (*listener, error) {
	conn, err := net.ListenUDP("udp", &net.UDPAddr{IP: address.AsSlice(), Port: ProbePort})
	if err != nil {
		return nil, fmt.Errorf("listen for probes: %w", err)
	}
	l := &listener{conn: conn, done: make(chan struct{}), arrived: map[uint64]arrival{}, news: make(chan struct{})}
	l.self = cmp.Or(address, loopback)
	go l.receive()
	return l, nil
}

func (l *listener) close() error {
	err := l.conn.Close()
	<-l.done
	return err
}

func (l *listener) receive() {
	defer close(l.done)
	buffer := make([]byte, 64)
	for {
		n, err := l.conn.Read(buffer)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err == nil && n == datagramSize && string(buffer[:len(magic)]) == string(magic) {
			sent := time.Unix(0, int64(binary.BigEndian.Uint64(buffer[len(magic)+8:])))
			l.note(binary.BigEndian.Uint64(buffer[len(magic):]), max(0, l.now().Sub(sent)))
		}
	}
}

func (l *listener) now() time.Time { return time.Now().Add(time.Duration(l.ahead.Load())) }

func (l *listener) note(nonce uint64, took time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.count++
	a, known := l.arrived[nonce]
	if !known {
		a.order, a.took = l.count, took
		l.nonces = append(l.nonces, nonce)
		if len(l.nonces) > maxNonces {
			delete(l.arrived, l.nonces[0])
			l.nonces = l.nonces[1:]
		}
	}
	a.times++
	l.arrived[nonce] = a
	close(l.news)
	l.news = make(chan struct{})
}

func (l *listener) send(to netip.Addr, nonces []uint64) error {
	for _, nonce := range nonces {
		datagram := binary.BigEndian.AppendUint64(magic[:len(magic):len(magic)], nonce)
		datagram = binary.BigEndian.AppendUint64(datagram, uint64(l.now().UnixNano()))
		if err := l.write(datagram, to); err != nil {
			return fmt.Errorf("send a probe to %s: %w", to, err)
		}
	}
	return nil
}

// write sends a datagram. It bypasses package net for an address with a zone, because net would look up the interface
// in the namespace of whichever thread it happens to run on.
func (l *listener) write(datagram []byte, to netip.Addr) error {
	by, err := strconv.ParseUint(to.Zone(), 10, 32)
	if err != nil {
		_, err := l.conn.WriteToUDPAddrPort(datagram, netip.AddrPortFrom(to, ProbePort))
		return err
	}
	raw, err := l.conn.SyscallConn()
	if err != nil {
		return err
	}
	at := &unix.SockaddrInet6{Port: ProbePort, ZoneId: uint32(by), Addr: to.As16()}
	failed := raw.Write(func(fd uintptr) bool {
		err = unix.Sendto(int(fd), datagram, 0, at)
		return !errors.Is(err, unix.EAGAIN)
	})
	return errors.Join(failed, err)
}

// found summarizes the arrival of the nonces, which must be in sending order. It also returns a channel that is closed
// at the next arrival.
func (l *listener) found(nonces []uint64) (Arrived, <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var found Arrived
	var took []time.Duration
	overtaking := l.count + 1 // earliest arrival among the datagrams sent later
	for _, nonce := range slices.Backward(nonces) {
		a, ok := l.arrived[nonce]
		if !ok {
			continue
		}
		found.Count++
		took = append(took, a.took)
		if a.times > 1 {
			found.Twice++
		}
		if a.order > overtaking {
			found.Late++
		}
		overtaking = min(overtaking, a.order)
	}
	if len(took) > 0 {
		slices.Sort(took)
		found.Delay = took[len(took)/2]
	}
	return found, l.news
}

const (
	// fenceBound is the timeout for a fence; see received. Only an overloaded machine needs that long.
	fenceBound = 200 * time.Millisecond
	// fenceGrace allows for datagrams that another CPU is still processing when the fence arrives.
	fenceGrace = 3 * time.Millisecond
)

// received counts the nonces that have arrived. It returns when all have, or after wait. To include datagrams that are
// queued on the socket but not yet read, it then sends itself a fence datagram, which queues behind them, and waits for
// that.
func (l *listener) received(ctx context.Context, nonces []uint64, wait time.Duration) (Arrived, error) {
	found, err := l.await(ctx, nonces, wait)
	if err != nil || found.Count == len(nonces) {
		return found, err
	}
	l.mu.Lock()
	l.fences--
	fence := []uint64{l.fences} // counts down from the maximum, so it cannot match a probe
	l.mu.Unlock()
	if err := l.send(l.self, fence); err != nil {
		return found, err
	}
	if _, err := l.await(ctx, fence, fenceBound); err != nil {
		return found, err
	}
	return l.await(ctx, nonces, fenceGrace)
}

func (l *listener) await(ctx context.Context, nonces []uint64, wait time.Duration) (Arrived, error) {
	timer := time.NewTimer(wait)
	defer timer.Stop()
	for {
		found, news := l.found(nonces)
		if found.Count == len(nonces) {
			return found, nil
		}
		select {
		case <-news:
		case <-timer.C:
			found, _ = l.found(nonces)
			return found, nil
		case <-ctx.Done():
			return found, ctx.Err()
		}
	}
}
