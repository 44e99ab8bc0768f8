package membership

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"coup/raftnode/api"
	"coup/raftnode/raft"
	"coup/raftnode/replica"
)

// Replica is the interface through which Watch observes and pauses the node's replica.
type Replica interface {
	Status(ctx context.Context) (replica.Status, error)
	// Pause stops the replica's clock so that it does not campaign, or restarts it.
	Pause(bool)
}

// Watch detects when the node is not, or no longer, a member, and keeps a removed node from campaigning. It runs until
// ctx is done. It sends no queries while the node is a member and knows a leader.
func (n *Node) Watch(ctx context.Context, r Replica) {
	again := time.NewTicker(4 * n.o.Every)
	defer again.Stop()
	doubts := 0 // consecutive checks without evidence that the node is a member
	for {
		if st, err := r.Status(ctx); err == nil {
			readOnly := st.Configuration.IsReadOnly(n.o.ID)
			doubts++
			if st.Configuration.Contains(n.o.ID) && st.Leader != "" && !readOnly {
				doubts = 0
				n.isLed()
			}
			// A read-only peer never hears from a leader, so it asks periodically.
			n.refreshMembership(ctx, st, doubts >= 2 && (!readOnly || doubts%8 == 2))
			n.mu.Lock()
			quiet := n.removed(st)
			n.mu.Unlock()
			r.Pause(quiet && st.Role != raft.Leader)
		}
		select {
		case <-again.C:
		case <-ctx.Done():
			return
		}
	}
}

// isLed marks the node as a member, overriding any earlier report, because a leader is replicating to it. The bus
// accepts only leaders of the node's own cluster.
func (n *Node) isLed() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.outside = nil
}

// refreshMembership updates the node's membership from the replica's status and, if ask is true, from the leader.
func (n *Node) refreshMembership(ctx context.Context, st replica.Status, ask bool) {
	n.mu.Lock()
	if o := n.outside; o != nil && st.Configuration.Contains(n.o.ID) && st.ConfigurationIndex > o.Index {
		n.outside = nil // it has been added since
	}
	outside := n.outside != nil
	n.mu.Unlock()
	if !ask {
		if !outside {
			n.waitsFor("")
		}
		return
	}
	c, err := n.o.Peers.Members(ctx, st.Configuration.Cluster)
	switch {
	case err != nil:
		if !outside {
			n.waitsFor(fmt.Sprintf("a leader: %v", err))
		}
	case c.Cluster != 0 && st.Configuration.Cluster == 0 && len(st.Configuration.Voters) > 0:
		// This node's cluster was bootstrapped without an ID and never gets one, so that leader's cluster is another.
		n.waitsFor(fmt.Sprintf("a leader: %s leads another cluster", c.Node))
	case !c.Committed || c.Joint():
	case c.Contains(n.o.ID):
		n.heardToBeMember(st, c)
	default:
		n.heardToBeNone(st, c)
	}
}

func (n *Node) heardToBeMember(st replica.Status, c api.Configuration) {
	n.mu.Lock()
	n.outside = nil
	n.mu.Unlock()
	what := ""
	if st.Leader == "" && !st.Configuration.IsReadOnly(n.o.ID) {
		what = fmt.Sprintf("the leader %s to send the log", c.Node)
	}
	n.waitsFor(what)
}

func (n *Node) heardToBeNone(st replica.Status, c api.Configuration) {
	n.mu.Lock()
	news := n.outside == nil
	n.outside = &c
	removed := n.removed(st)
	if removed {
		n.waiting = fmt.Sprintf(
			"nothing: %s was removed from the cluster and is idle; stop it, or add it again, either as it is or with an "+
				"empty directory and --join", n.o.ID)
	}
	advice := n.waiting
	n.mu.Unlock()
	switch {
	case !removed:
		n.waitsFor(fmt.Sprintf("%s to be added", n.o.ID))
	case news:
		n.o.Logger.Warn("this node was removed from the cluster", "configuration", c.Configuration, "index",
			c.Index, "waits_for", advice)
	}
}

// removed reports whether the node was a member and no longer is. n.mu must be held.
func (n *Node) removed(st replica.Status) bool {
	return n.outside != nil && (st.LastIndex > 0 || len(st.Configuration.Voters) > 0)
}

// Standing returns the node's membership phase, given its replica's status, and whether the node has a replica yet.
// Without one, st is ignored, and the phase is empty until the disk has been read.
func (n *Node) Standing(st replica.Status) (standing api.Standing, begun bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	standing = api.Standing{Phase: n.phase, Waiting: n.waiting, Cluster: n.cluster}
	if !n.begun {
		if n.phase == api.PhaseBlank || n.phase == api.PhaseFounded {
			standing.Founders = slices.Clone(n.o.Founders)
		}
		return standing, false
	}
	standing.Cluster = st.Configuration.Cluster
	switch {
	case n.removed(st):
		standing.Phase = api.PhaseRemoved
	case st.Configuration.Contains(n.o.ID):
		standing.Phase = api.PhaseMember
	default:
		standing.Phase = api.PhaseOutside
	}
	if n.o.Disagreements != nil && len(st.Configuration.Voters) > 0 {
		standing.Disagreements = n.o.Disagreements(st.Configuration)
	}
	if n.o.Foreign != nil {
		standing.Foreign = n.o.Foreign()
	}
	for _, id := range slices.Sorted(maps.Keys(standing.Foreign)) {
		standing.Disagreements = append(standing.Disagreements,
			fmt.Sprintf("%s belongs to another cluster, %d, so the two ignore each other: one "+
				"of them lost its disk and bootstrapped again, or took over another node's address; to rejoin, start it with an empty directory and --join",
				id, standing.Foreign[id]))
	}
	return standing, true
}
