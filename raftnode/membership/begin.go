// Package membership decides when a node with an empty disk may participate in a cluster, and detects when a node has
// been removed. It queries other nodes through their HTTP API and is not part of the Raft protocol. All it can do is
// keep a node silent, which is always safe in Raft.
//
// A node with an empty disk may have lost votes and acknowledgments that it gave earlier. It therefore never starts on
// its own authority, but in one of two ways:
//   - To bootstrap ("found") a cluster, each initial member waits until every other one reports that its disk is also
//     empty, or that it is bootstrapping the same cluster. It then persists the initial configuration, and waits until
//     all others have done so. A node with an empty disk that finds a peer beyond this stage must have lost its disk.
//     A single initial member has no peers to ask, so it creates a new cluster ID each time, which members of an
//     earlier cluster reject.
//   - To join a cluster, the node polls the leader, with a linearizable read, until the leader reports that the node
//     is not a member, is a read-only peer, or is a learner that has never acknowledged an entry. Any earlier node
//     with the same ID is then no longer a voter in any configuration. The node starts in the leader's term, so it
//     ignores messages meant for its predecessor. Entries before the configuration that the leader reported also refer
//     to that predecessor.
package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"coup/raftnode/api"
	"coup/raftnode/raft"
	"coup/raftnode/store"
)

// errBlank is returned if a node has an empty disk and is configured neither to bootstrap a cluster nor to join one.
var errBlank = errors.New(
	"the data directory is empty: use --bootstrap to create a new cluster, or --join to join one")

// Peers queries other nodes. Its methods may block until ctx is done.
type Peers interface {
	// Status returns a node's status.
	Status(ctx context.Context, node raft.NodeID) (api.Status, error)
	// Members returns the leader's configuration, after a quorum has confirmed its leadership. It accepts only a leader
	// of the given cluster, or of a cluster without an ID. Pass 0 if the cluster ID is unknown.
	Members(ctx context.Context, cluster uint64) (api.Configuration, error)
}

// Options configures a Node.
type Options struct {
	ID raft.NodeID
	// Founders is the sorted list of a new cluster's initial members, including this node. It is empty if the node is
	// joining, or has already started once.
	Founders []raft.NodeID
	// Join makes a node with an empty disk wait until it may be added to a cluster.
	Join  bool
	Peers Peers
	// Cluster is a random ID for the cluster, used if this node bootstraps one; see raft.Configuration.
	Cluster uint64
	// Addresses holds the founders' addresses for the initial configuration. It may be nil.
	Addresses map[raft.NodeID]string
	Logger    *slog.Logger
	// Every is the polling interval. Zero means 250 ms.
	Every time.Duration
	// Remind is the interval at which the node logs what it is waiting for. Zero means 5 s.
	Remind time.Duration
	// Disagreements, if not nil, describes the conflicts between the command line and a configuration.
	Disagreements func(raft.Configuration) []string
	// Foreign, if not nil, returns the nodes that were rejected for belonging to another cluster, with their cluster
	// IDs.
	Foreign func() map[raft.NodeID]uint64
}

// A Node tracks one node's membership phase. It is safe for concurrent use.
type Node struct {
	o Options

	mu       sync.Mutex
	begun    bool
	phase    api.Phase // used until Begin succeeds; empty until the disk has been read
	cluster  uint64    // used until Begin succeeds: the ID of the cluster that it founds or would found
	waiting  string
	reminded time.Time
	outside  *api.Configuration // a configuration that excludes this node; nil if it may be a member
	// levels holds the highest feature level that each other founder reported during bootstrap.
	levels map[raft.NodeID]uint64
}

// New returns a Node on which Begin has not been called yet.
func New(o Options) *Node {
	o.Every = cmp.Or(o.Every, 250*time.Millisecond)
	o.Remind = cmp.Or(o.Remind, 5*time.Second)
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return &Node{o: o, cluster: o.Cluster}
}

// Begin blocks until it is safe to start a replica from the store, which is immediately if the node has run before. The
// error is errBlank, or comes from the store or ctx. The caller must not use the store until Begin returns.
func (n *Node) Begin(ctx context.Context, s store.Store) error {
	st, err := s.Load()
	if err != nil {
		return err
	}
	switch {
	case st.HardState == raft.HardState{} && st.Last == 0 && len(st.Base.Configuration.Voters) == 0:
		err = n.beginBlank(ctx, s, st.Base.Configuration.Cluster)
	case st.HardState == raft.HardState{} && st.Last == 0 && st.Base.Index == 0:
		err = n.awaitFounders(ctx, st.Base.Configuration)
	}
	if err != nil {
		return err
	}
	n.mu.Lock()
	n.begun, n.waiting = true, ""
	n.mu.Unlock()
	return nil
}

// beginBlank bootstraps or joins a cluster. cluster is the ID of the cluster that the node had started to join, if any.
func (n *Node) beginBlank(ctx context.Context, s store.Store, cluster uint64) error {
	if len(n.o.Founders) > 0 {
		n.enter(api.PhaseBlank, n.o.Cluster)
		founds, err := n.found(ctx, s)
		if err != nil || founds {
			return err
		}
	} else if !n.o.Join {
		return errBlank
	}
	n.enter(api.PhaseJoining, cluster)
	return n.join(ctx, s, cluster)
}

// found bootstraps the node as an initial member. It returns false if the cluster is already running.
func (n *Node) found(ctx context.Context, s store.Store) (founds bool, err error) {
	late := raft.NodeID("")
	c := raft.Configuration{Voters: n.o.Founders, Addresses: n.o.Addresses}
	err = n.until(ctx, func(ctx context.Context) (string, bool) {
		answers, missing := n.queryFounders(ctx, n.o.Founders, 0)
		for id, said := range answers {
			if said.Phase != api.PhaseBlank && said.Phase != api.PhaseFounded {
				late = id
				return "", true
			}
		}
		if len(missing) > 0 {
			return "the other initial members: " + strings.Join(missing, "; "), false
		}
		var noted bool
		c.Cluster, noted = n.number(answers)
		return fmt.Sprintf("%s to assign the cluster ID", n.o.Founders[0]), noted
	})
	if err != nil {
		return false, err
	}
	if late != "" {
		n.o.Logger.Warn(
			"the data directory is empty, but the cluster is already running: this node ignores --bootstrap "+
				"and joins as a new member", "says", late)
		return false, nil
	}
	if err := s.Bootstrap(raft.Base{Configuration: c}); err != nil {
		return false, fmt.Errorf("recording the initial members: %w", err)
	}
	return true, n.awaitFounders(ctx, c)
}

// number returns the ID for the new cluster, and whether this node may persist it yet. The first founder persists its
// own random ID, and the others wait and adopt that.
func (n *Node) number(answers map[raft.NodeID]api.Standing) (cluster uint64, noted bool) {
	cluster = n.o.Cluster
	for _, said := range answers {
		if said.Phase == api.PhaseFounded {
			return said.Cluster, true
		}
		if said.Cluster == 0 {
			cluster = 0 // one founder does not support cluster IDs
		}
	}
	return cluster, n.o.ID == n.o.Founders[0]
}

// awaitFounders waits until every initial member has persisted the configuration. No node votes before that.
func (n *Node) awaitFounders(ctx context.Context, c raft.Configuration) error {
	n.mu.Lock()
	n.o.Founders, n.phase, n.cluster = c.Voters, api.PhaseFounded, c.Cluster
	n.mu.Unlock()
	return n.until(ctx, func(ctx context.Context) (string, bool) {
		answers, missing := n.queryFounders(ctx, c.Voters, c.Cluster)
		for id, said := range answers {
			switch said.Phase {
			case api.PhaseFounded:
			case api.PhaseBlank:
				missing = append(missing, fmt.Sprintf("%s has not yet recorded that it is an initial member", id))
			default:
				return "", true // a node that is past this phase has already waited for all founders
			}
		}
		return "the other initial members: " + strings.Join(missing, "; "), len(missing) == 0
	})
}

// queryFounders queries all other founders concurrently. missing describes those that did not respond as initial
// members of this cluster. cluster is 0 until the cluster has an ID.
func (n *Node) queryFounders(ctx context.Context, founders []raft.NodeID,
	cluster uint64) (answers map[raft.NodeID]api.Standing, missing []string) {
	answers = make(map[raft.NodeID]api.Standing)
	n.queryAll(ctx, founders, func(id raft.NodeID, s api.Status, err error) {
		early := s.Phase == api.PhaseBlank || s.Phase == api.PhaseFounded
		switch {
		case err != nil:
			missing = append(missing, fmt.Sprintf("%s does not respond", id))
		case s.ID != id:
			missing = append(missing, fmt.Sprintf("expected node %s at its address, but found %s", id, s.ID))
		case s.Phase == api.PhaseJoining:
			missing = append(missing, fmt.Sprintf("%s is not an initial member: it was started with --join, or lost its disk",
				id))
		case early && !slices.Equal(s.Founders, founders):
			missing = append(missing, fmt.Sprintf("%s was started with different initial members: %v", id, s.Founders))
		case s.Phase != api.PhaseBlank && apart(cluster, s.Cluster):
			missing = append(missing, fmt.Sprintf("the node at the address of %s belongs to another cluster", id))
		default:
			answers[id] = s.Standing
			n.noteLevel(id, s.LatestLevel)
		}
	})
	slices.Sort(missing)
	return answers, missing
}

// queryAll queries the status of all other nodes concurrently. Its calls to heard are serialized.
func (n *Node) queryAll(ctx context.Context, nodes []raft.NodeID, heard func(raft.NodeID, api.Status, error)) {
	var mu sync.Mutex
	var asking sync.WaitGroup
	for _, id := range nodes {
		if id != n.o.ID {
			asking.Go(func() {
				s, err := n.o.Peers.Status(ctx, id)
				mu.Lock()
				defer mu.Unlock()
				heard(id, s, err)
			})
		}
	}
	asking.Wait()
}

// apart reports whether two clusters are known to be different.
func apart(a, b uint64) bool { return a != 0 && b != 0 && a != b }

// join waits until the node may be added, and initializes its empty store. From then on the node belongs to that
// cluster, whether or not it has been added.
func (n *Node) join(ctx context.Context, s store.Store, cluster uint64) error {
	var begun raft.HardState
	err := n.until(ctx, func(ctx context.Context) (string, bool) {
		c, err := n.o.Peers.Members(ctx, cluster)
		switch {
		case err != nil:
			return fmt.Sprintf("a leader to confirm that %s is not a member: %v", n.o.ID, err), false
		case c.Contains(n.o.ID) && !n.unheard(ctx, c):
			return fmt.Sprintf(
				"%s to be removed: the cluster has a member with that name, but this disk is empty; remove %[1]s, and add it again "+
					"once it is waiting to be added", n.o.ID), false
		case !c.Committed || c.Joint():
			return "a membership change to finish", false
		}
		// Use the index of this committed configuration, because the entry that adds the node may be uncommitted when
		// the node first receives it. A new cluster has no configuration entry yet, hence the minimum of 1.
		begun = raft.HardState{Term: c.Term, Joined: max(c.Index, 1)}
		cluster = c.Cluster
		return "", true
	})
	if err != nil {
		return err
	}
	if err := s.Bootstrap(raft.Base{Configuration: raft.Configuration{Cluster: cluster}}); err != nil &&
		!errors.Is(err, store.ErrNotEmpty) {
		return fmt.Errorf("initializing an empty log: %w", err)
	}
	if err := s.Save(&begun, nil); err != nil {
		return fmt.Errorf("initializing an empty log: %w", err)
	}
	n.o.Logger.Info("this node is ready to be added", "term", begun.Term)
	return nil
}

// unheard reports whether the node may start although it is already a member. That is the case for a read-only peer,
// and for a learner that has not acknowledged any entry to the leader. No quorum depends on these roles, and once the
// node's log reaches this configuration, it has everything that a predecessor with its ID acknowledged. If the leader
// had a match index from a learner's earlier disk, it would assume that the learner still had those entries. It does
// not track read-only peers.
func (n *Node) unheard(ctx context.Context, c api.Configuration) bool {
	if c.IsReadOnly(n.o.ID) {
		return true
	}
	if !slices.Contains(c.Learners, n.o.ID) {
		return false
	}
	s, err := n.o.Peers.Status(ctx, c.Node)
	p, known := s.Progress[n.o.ID]
	return err == nil && s.ID == c.Node && s.Term == c.Term && known && p.Match == 0
}

// until calls poll periodically until it reports done, and meanwhile records what the node is waiting for.
func (n *Node) until(ctx context.Context, poll func(context.Context) (waiting string, done bool)) error {
	again := time.NewTicker(n.o.Every)
	defer again.Stop()
	for {
		waiting, done := poll(ctx)
		if done {
			return nil
		}
		n.waitsFor(waiting)
		select {
		case <-again.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (n *Node) enter(p api.Phase, cluster uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.phase, n.cluster = p, cluster
}

// waitsFor records what the node is waiting for, and logs it periodically. An empty string means that it is not
// waiting.
func (n *Node) waitsFor(what string) {
	n.mu.Lock()
	due := what != "" && (n.waiting == "" || time.Since(n.reminded) >= n.o.Remind)
	n.waiting = what
	if due {
		n.reminded = time.Now()
	}
	n.mu.Unlock()
	if due {
		n.o.Logger.Info("waits", "for", what)
	}
}
