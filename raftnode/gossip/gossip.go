// Package gossip discovers the addresses of other nodes. Each node publishes its own addresses through memberlist and
// remembers those of the others, even if they seem dead. An address may be outdated or wrong. Gossip never determines
// cluster membership.
package gossip

import (
	"cmp"
	"fmt"
	"log"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"coup/raftnode/raft"
)

// Options configures a Gossip.
type Options struct {
	ID        raft.NodeID
	Listen    string    // host:port to bind, UDP and TCP; an empty host is every interface
	Advertise string    // host:port at which others reach Listen
	Self      Addresses // the addresses that this node publishes
	// Seeds returns the expected gossip addresses of peers, and may be nil. Peers that do not appear alive are rejoined
	// periodically, which reconnects the two sides after a partition.
	Seeds func() map[raft.NodeID][]string
	// Key encrypts and authenticates all gossip with AES-GCM. It must have 16, 24 or 32 bytes, and be the same on all
	// nodes. Nil disables encryption.
	Key []byte
	// RejoinInterval is the interval between attempts to rejoin seeds. Zero means 5 s.
	RejoinInterval time.Duration
	Logger         *slog.Logger // nil for none
}

// Gossip is one node's gossip endpoint. It is safe for concurrent use.
type Gossip struct {
	o    Options
	list *memberlist.Memberlist
	lone chan string // address of a node that reported having no peers
	stop chan struct{}
	done chan struct{}

	mu    sync.Mutex
	known map[raft.NodeID][]Addresses // each node's latest addresses, and at most one alternative
	alive map[raft.NodeID]bool
}

// Start binds Options.Listen and starts gossiping. It is not an error if no peer responds.
func Start(o Options) (*Gossip, error) {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	o.RejoinInterval = cmp.Or(o.RejoinInterval, 5*time.Second)
	g := &Gossip{
		o: o, lone: make(chan string, 1), stop: make(chan struct{}), done: make(chan struct{}),
		known: make(map[raft.NodeID][]Addresses), alive: make(map[raft.NodeID]bool),
	}
	c, err := g.configuration()
	if err != nil {
		return nil, err
	}
	if g.list, err = memberlist.Create(c); err != nil {
		return nil, fmt.Errorf("gossip: listening on %s: %w", o.Listen, err)
	}
	go g.rejoin()
	return g, nil
}

func (g *Gossip) configuration() (*memberlist.Config, error) {
	bindIP, bindPort, err := address(g.o.Listen)
	if err != nil {
		return nil, fmt.Errorf("gossip: address to listen on: %w", err)
	}
	advertiseIP, advertisePort, err := address(g.o.Advertise)
	if err != nil {
		return nil, fmt.Errorf("gossip: address to advertise: %w", err)
	}
	meta, err := g.o.Self.encode()
	if err != nil {
		return nil, err
	}
	// Nothing depends on this failure detector, so it can be slow, and every wakeup costs an idle node CPU time. With a
	// 2 s probe interval, gossip takes a fifth of the CPU time of five idle nodes. Nodes that return from a partition
	// are found by rejoining.
	c := memberlist.DefaultLANConfig()
	c.Name = string(g.o.ID)
	c.BindAddr, c.BindPort = bindIP, bindPort
	c.AdvertiseAddr, c.AdvertisePort = advertiseIP, advertisePort
	c.TCPTimeout = 2 * time.Second
	c.ProbeInterval = 5 * time.Second
	c.GossipInterval = gossipInterval
	c.DeadNodeReclaimTime = time.Second // a node may come back at another address
	c.EnableCompression = false
	c.SecretKey = g.o.Key
	c.Delegate = delegate{meta}
	c.Events = g
	c.Conflict = g
	c.Ping = g
	c.PushPullInterval = 30 * time.Second
	c.Logger = log.New(quietWriter{g.o.Logger}, "", 0)
	return c, nil
}

// address splits host:port, and resolves the host to an IP address.
func address(hostPort string) (ip string, port int, err error) {
	host, service, err := net.SplitHostPort(hostPort)
	if err != nil {
		return "", 0, err
	}
	if port, err = strconv.Atoi(service); err != nil {
		return "", 0, fmt.Errorf("%s: the port is not a number", hostPort)
	}
	if host == "" {
		return "0.0.0.0", port, nil
	}
	found, err := net.ResolveIPAddr("ip", host)
	if err != nil {
		return "", 0, err
	}
	return found.String(), port, nil
}

// Lookup returns the known addresses of a peer, even a dead one, in order of preference.
func (g *Gossip) Lookup(id raft.NodeID) []Addresses {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.known[id]
}

// note makes a the preferred addresses of a node. g.mu must be held.
func (g *Gossip) note(id raft.NodeID, a Addresses) {
	latest := []Addresses{a}
	for _, b := range g.known[id] {
		if b != a && len(latest) < 2 {
			latest = append(latest, b)
		}
	}
	g.known[id] = latest
}

// Alive returns the sorted IDs of the nodes that appear alive, including this one.
func (g *Gossip) Alive() []raft.NodeID {
	g.mu.Lock()
	defer g.mu.Unlock()
	var ids []raft.NodeID
	for id := range g.alive {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return ids
}

// gossipInterval is the interval at which updates are sent, including a node's leave message.
const gossipInterval = 500 * time.Millisecond

// Close announces that this node is leaving, and stops gossiping.
func (g *Gossip) Close() error {
	close(g.stop)
	<-g.done
	// The leave message goes out with the next gossip round. There may be no peer left to receive it.
	if err := g.list.Leave(2 * gossipInterval); err != nil {
		g.o.Logger.Debug("gossip: leaving", "error", err)
	}
	return g.list.Shutdown()
}

func (g *Gossip) rejoin() {
	defer close(g.done)
	tick := time.NewTicker(g.o.RejoinInterval)
	defer tick.Stop()
	for seeds := g.unseen(); ; {
		for _, seed := range seeds {
			select {
			case <-g.stop:
				return
			default:
			}
			if _, err := g.list.Join([]string{seed}); err != nil {
				g.o.Logger.Debug("gossip: joining", "seed", seed, "error", err)
			}
		}
		select {
		case <-tick.C:
			seeds = g.unseen()
		case seed := <-g.lone:
			seeds = []string{seed}
		case <-g.stop:
			return
		}
	}
}

// lonely is the ping payload of a node that knows no peers.
const lonely = "lonely"

// AckPayload implements memberlist.PingDelegate.
func (g *Gossip) AckPayload() []byte {
	if len(g.Alive()) > 1 {
		return nil
	}
	return []byte(lonely)
}

// NotifyPingComplete implements memberlist.PingDelegate. It rejoins a node that restarted before it was declared dead
// and knows no peers. Such a node cannot join the others by itself, and they would not rejoin it because it appears
// alive.
func (g *Gossip) NotifyPingComplete(n *memberlist.Node, _ time.Duration, payload []byte) {
	if string(payload) != lonely {
		return
	}
	select {
	case g.lone <- n.Address():
	default: // the next ping tries again
	}
}

func (g *Gossip) unseen() (seeds []string) {
	if g.o.Seeds == nil {
		return nil
	}
	all := g.o.Seeds()
	g.mu.Lock()
	defer g.mu.Unlock()
	for id, places := range all {
		if id != g.o.ID && !g.alive[id] {
			seeds = append(seeds, places...)
		}
	}
	slices.Sort(seeds)
	return slices.Compact(seeds)
}

// NotifyJoin implements memberlist.EventDelegate.
func (g *Gossip) NotifyJoin(n *memberlist.Node) { g.learn(n) }

// NotifyUpdate implements memberlist.EventDelegate.
func (g *Gossip) NotifyUpdate(n *memberlist.Node) { g.learn(n) }

// NotifyLeave implements memberlist.EventDelegate. It keeps the node's addresses, because the node may be alive behind
// a partition.
func (g *Gossip) NotifyLeave(n *memberlist.Node) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.alive, raft.NodeID(n.Name))
}

// NotifyConflict implements memberlist.ConflictDelegate. If a node returns at a new address before it was declared
// dead, that address should be usable immediately. The conflict may also be stale information from a peer, so the
// previous address is kept as well.
func (g *Gossip) NotifyConflict(_, other *memberlist.Node) {
	a, err := decodeAddresses(other.Meta)
	if err != nil || other.Name == string(g.o.ID) {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if id := raft.NodeID(other.Name); !slices.Contains(g.known[id], a) {
		g.note(id, a)
	}
}

func (g *Gossip) learn(n *memberlist.Node) {
	a, err := decodeAddresses(n.Meta)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.alive[raft.NodeID(n.Name)] = true
	if err != nil {
		g.o.Logger.Debug("gossip: cannot parse a peer's addresses", "peer", n.Name, "error", err)
		return
	}
	g.note(raft.NodeID(n.Name), a)
}

// delegate gives memberlist this node's addresses as metadata, and does nothing else.
type delegate struct{ meta []byte }

func (d delegate) NodeMeta(int) []byte             { return d.meta }
func (delegate) NotifyMsg([]byte)                  {}
func (delegate) GetBroadcasts(int, int) [][]byte   { return nil }
func (delegate) LocalState(bool) []byte            { return nil }
func (delegate) MergeRemoteState(_ []byte, _ bool) {}

// quietWriter forwards memberlist's log output. Its errors are harmless and are logged at info level, and everything
// else at debug level.
type quietWriter struct{ log *slog.Logger }

func (w quietWriter) Write(line []byte) (int, error) {
	text := strings.TrimSpace(string(line))
	if rest, isError := strings.CutPrefix(text, "[ERR] "); isError {
		w.log.Info(rest)
		return len(line), nil
	}
	_, rest, _ := strings.Cut(text, "] ")
	w.log.Debug(rest)
	return len(line), nil
}
