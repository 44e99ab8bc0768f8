package memory

import (
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"coup/cluster"
)

// defaultBuffer is Linux's default limit for the send buffer of a socket.
const defaultBuffer = 4 << 20

// A link between two nodes of a Cluster carries a burst at once, and 100 Mbit/s after that. Without a limit, nodes that
// resend the same data in a loop would use any amount of CPU time for each virtual second, and the run would not get
// far enough to report them.
const (
	linkBurst = 16 << 20   // bytes
	linkRate  = 12_500_000 // bytes per second
)

// A Network connects hosts in memory and behaves like TCP on Linux. Data that is sent over a partitioned or lossy link
// is retransmitted with exponential backoff.
type Network struct {
	Rate atomic.Int64 // bytes per second that each connection carries; 0 for no limit

	mu         sync.Mutex
	seed       uint64
	maxLatency time.Duration // of a healthy link
	buffer     int           // bytes that may be written to a connection and not yet read
	limited    bool          // linkBurst and linkRate apply
	links      map[cluster.Link]*link
	hosts      map[string]*sockets
	traps      []*trap
	conns      int // created so far
}

// A link is one direction between two hosts.
type link struct {
	cluster.Link
	random *rand.Rand // one for each link, so that traffic on one link does not change the timing of another
	cut    bool
	idleAt time.Time // when all data so far would have been sent at linkRate
	bad    map[cluster.Disturbance]cluster.Degradation
}

// sockets are the open sockets of one host.
type sockets struct {
	listeners []*listener
	conns     map[int]*conn // by their IDs
	ports     int           // ephemeral ports handed out so far
	written   bool          // a connection has been written to
	// resumed is non-nil while the host is paused, and is closed when it resumes. A paused host receives and sends
	// nothing, but it completes handshakes, as the kernel of a stopped process does.
	resumed chan struct{}
}

// NewNetwork returns a network whose latencies are chosen at random from a seed.
func NewNetwork(seed uint64) *Network {
	return &Network{
		seed: seed, maxLatency: time.Duration(1+rand.New(rand.NewPCG(seed, 1)).IntN(10)) * time.Millisecond,
		buffer: defaultBuffer, links: map[cluster.Link]*link{}, hosts: map[string]*sockets{},
	}
}

// link returns the link between two hosts. n.mu must be held.
func (n *Network) link(from, to string) *link {
	at := cluster.Link{From: from, To: to}
	l := n.links[at]
	if l == nil {
		stream := uint64(0)
		for _, b := range []byte(at.String()) {
			stream = stream*257 + uint64(b)
		}
		l = &link{Link: at, random: rand.New(rand.NewPCG(n.seed, stream)),
			bad: map[cluster.Disturbance]cluster.Degradation{}}
		n.links[at] = l
	}
	return l
}

// host returns the sockets of a host. n.mu must be held.
func (n *Network) host(name string) *sockets {
	s := n.hosts[name]
	if s == nil {
		s = &sockets{conns: map[int]*conn{}}
		n.hosts[name] = s
	}
	return s
}

// sorted returns the connections in the order of their creation, which keeps runs reproducible.
func (s *sockets) sorted() (all []*conn) {
	for _, id := range slices.Sorted(maps.Keys(s.conns)) {
		all = append(all, s.conns[id])
	}
	return all
}

// latency chooses how long a packet takes on a link. n.mu must be held.
func (n *Network) latency(l *link) time.Duration {
	if l.From == l.To {
		return 0
	}
	return l.delays() + time.Duration(l.random.Int64N(int64(n.maxLatency)))
}

// queue returns how long the link's bandwidth delays a packet that is sent now. n.mu must be held.
func (n *Network) queue(l *link, size int, now time.Time) time.Duration {
	if !n.limited || l.From == l.To || l.From == clients || l.To == clients {
		return 0
	}
	backlog := max(0, l.idleAt.Sub(now)) + time.Duration(size)*time.Second/linkRate
	l.idleAt = now.Add(backlog)
	return max(0, backlog-linkBurst*time.Second/linkRate)
}

// drops decides whether the link drops a packet. The network's mutex must be held.
func (l *link) drops() bool { return l.cut || l.loses() }

// Cut partitions links if cut is true, and restores them otherwise.
func (n *Network) Cut(cut bool, links ...cluster.Link) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, at := range links {
		n.link(at.From, at.To).cut = cut
	}
}

// carries reports whether a link is not partitioned.
func (n *Network) carries(at cluster.Link) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return !n.link(at.From, at.To).cut
}

// setPaused pauses or resumes all network I/O of a host.
func (n *Network) setPaused(host string, paused bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	s := n.host(host)
	if paused == (s.resumed != nil) {
		return
	}
	if paused {
		s.resumed = make(chan struct{})
		return
	}
	close(s.resumed)
	s.resumed = nil
	for _, l := range s.listeners {
		l.changed.Broadcast()
	}
	for _, c := range s.sorted() {
		c.flush()
		c.reader.wake()
		c.writer.wake()
	}
}

// kill closes all sockets of a host, as the kernel does when a process dies.
func (n *Network) kill(host string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	s := n.host(host)
	for _, l := range slices.Clone(s.listeners) {
		l.close()
	}
	for _, c := range s.sorted() {
		c.close()
	}
}
