package server

import (
	"context"
	"net/http"
	"runtime"
	"time"

	"coup/raftnode/api"
	"coup/raftnode/fsm"
	"coup/raftnode/raft"
	"coup/raftnode/replica"
)

// kangSnapshot is the document that the kang debugging tools read from a service: its identity, statistics, and objects
// by type and ID. The tools merge the snapshots of many services, and treat strings of the form TYPE:ID as links
// between objects. They add two fields to each object: one named after its type, and one named origin.
type kangSnapshot struct {
	Service kangService           `json:"service"`
	Stats   kangStats             `json:"stats"`
	Types   []string              `json:"types"`
	Nodes   map[string]kangNode   `json:"node"`
	Members map[string]kangMember `json:"member"`
	Streams map[string]kangStream `json:"stream"`
}

type kangService struct {
	Name      string `json:"name"`
	Component string `json:"component"`
	Ident     string `json:"ident"`
	Version   string `json:"version"`
}

type kangStats struct {
	Started  time.Time `json:"started"`
	UptimeMS int64     `json:"uptime"`
	Memory   kangHeap  `json:"memory"`
	Requests int64     `json:"requests"` // client requests in flight
	Clients  int64     `json:"clients"`  // open gRPC streams
	Sessions int       `json:"sessions"`
	Sent     uint64    `json:"bus_sent"`
	Failed   uint64    `json:"bus_failed"` // includes timeouts
}

type kangHeap struct {
	Total uint64 `json:"heaptotal"`
	Used  uint64 `json:"heapused"`
}

// kangNode describes the responding node. If the loop does not respond, it holds only the reason.
type kangNode struct {
	Phase     api.Phase `json:"phase,omitempty"`
	Waiting   string    `json:"waiting,omitempty"`
	Silent    string    `json:"silent,omitempty"`
	Role      string    `json:"role,omitempty"`
	Term      uint64    `json:"term"`
	Leader    string    `json:"leader,omitempty"` // node:ID
	Commit    uint64    `json:"commit"`
	Applied   uint64    `json:"applied"`
	LastIndex uint64    `json:"last_index"`
	Snapshot  uint64    `json:"snapshot"`
	StateHash string    `json:"state_hash_hex,omitempty"`
}

// kangMember describes a member of this node's active configuration. Match and the fields after it are set only on the
// leader.
type kangMember struct {
	Runs    string `json:"runs"` // node:ID
	Part    string `json:"part"`
	Address string `json:"address,omitempty"`
	Match   uint64 `json:"match,omitempty"`
	State   string `json:"state,omitempty"`
	Silent  bool   `json:"silent,omitempty"`
}

// kangStream describes the bus stream from the responding node to a peer.
type kangStream struct {
	From         string `json:"from"` // node:ID, like To
	To           string `json:"to"`
	Connected    bool   `json:"connected"`
	SilentMS     int64  `json:"silent_ms,omitempty"` // time since the last message from the peer
	Pending      int    `json:"pending"`
	PendingBytes int    `json:"pending_bytes"`
	Down         string `json:"down,omitempty"`
}

// kang returns whatever is known, in any state of the node.
func (s *Server) kang(_ http.ResponseWriter, r *http.Request) (any, *api.Error) {
	now := time.Now()
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	shot := kangSnapshot{
		Service: kangService{Name: "raftnode", Component: "node", Ident: string(s.o.ID), Version: s.o.Version},
		Stats: kangStats{
			Started: s.begun.UTC(), UptimeMS: now.Sub(s.begun).Milliseconds(),
			Memory:   kangHeap{memory.HeapSys, memory.HeapAlloc},
			Requests: s.underWay.Load(), Clients: s.exchanges.Load(),
		},
		Types:   []string{"node", "member", "stream"},
		Members: make(map[string]kangMember), Streams: make(map[string]kangStream),
	}
	if s.o.BusStats != nil {
		stats := s.o.BusStats()
		shot.Stats.Sent, shot.Stats.Failed = stats.Sent, stats.Failed+stats.TimedOut
	}
	if s.o.BusPeers != nil {
		for _, p := range s.o.BusPeers() {
			stream := kangStream{
				From: kangLink(s.o.ID), To: kangLink(p.ID), Connected: p.Connected, Pending: p.Pending,
				PendingBytes: p.PendingBytes,
			}
			if !p.Heard.IsZero() {
				stream.SilentMS = time.Since(p.Heard).Milliseconds()
			}
			if p.Down != nil {
				stream.Down = p.Down.Error()
			}
			shot.Streams[string(s.o.ID)+":"+string(p.ID)] = stream
		}
	}
	node, st := s.kangNode(r.Context())
	shot.Nodes = map[string]kangNode{string(s.o.ID): node}
	shot.Stats.Sessions = st.Sessions
	for _, id := range st.Configuration.Members() {
		m := kangMember{Runs: kangLink(id), Part: st.Configuration.Part(id), Address: st.Configuration.Addresses[id]}
		if p, replicated := st.Progress[id]; replicated {
			m.Match, m.State, m.Silent = p.Match, p.State, !p.RecentActive
		}
		shot.Members[string(id)] = m
	}
	return shot, nil
}

// kangNode returns this node's description and status. The status is empty if the loop does not respond.
func (s *Server) kangNode(ctx context.Context) (kangNode, replica.Status) {
	if standing, begun := s.o.Standing(replica.Status{}); !begun {
		return kangNode{Phase: standing.Phase, Waiting: standing.Waiting}, replica.Status{}
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	st, err := s.loop.Status(ctx)
	if err != nil {
		return kangNode{Silent: err.Error()}, replica.Status{}
	}
	n := kangNode{
		Role: st.Role.String(), Term: st.Term, Commit: st.Commit, Applied: st.Applied, LastIndex: st.LastIndex,
		Snapshot:  st.Snapshot,
		StateHash: fsm.HashText(st.StateHash),
	}
	if st.Leader != "" {
		n.Leader = kangLink(st.Leader)
	}
	standing, _ := s.o.Standing(st)
	n.Phase, n.Waiting = standing.Phase, standing.Waiting
	return n, st
}

// kangLink returns a link to a node's object.
func kangLink(id raft.NodeID) string { return "node:" + string(id) }
