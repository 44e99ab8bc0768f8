package sim

import (
	"fmt"
	"slices"
	"time"

	"coup/history"
	"coup/internal/run/runner"
	"coup/raftnode/raft"
	"coup/workload"
)

// Liveness bounds for a healed cluster, in multiples of the maximum election timeout.
const (
	leaderWithin   = 20 // L1
	answerWithin   = 20 // L2
	convergeWithin = 20 // L3
	stableFor      = 5  // L4
)

// probeKey is the key that Settle writes. No workload generator uses it.
const probeKey = "settle"

// Settle heals all faults, including background faults, restarts the dead nodes, and checks liveness. The cluster must
// elect a leader, and another one when that leader stops receiving messages (L1), acknowledge a write (L2), converge to
// equal states (L3), and stay in the same term (L4). A violation is returned as a *Failure, which Err also returns from
// then on.
func (w *World) Settle() error {
	if err := w.settle(); err != nil {
		return err
	}
	return w.Err()
}

func (w *World) settle() error {
	defer w.survive()
	w.options.Script.end()
	w.heal()
	election := 2 * w.election()
	if !w.within(leaderWithin*election, func() bool { return w.leader() != nil }) {
		return w.owed("L1", "the nodes do not agree on a leader %v after healing", leaderWithin*election)
	}
	w.introduce()
	if !w.probed(answerWithin * election) {
		return w.owed("L2", "no write succeeded within %v of the leader's election", answerWithin*election)
	}
	if !w.within(convergeWithin*election, func() bool { return w.apart() == "" }) {
		return w.owed("L3", "the members' states do not converge within %v: %s", convergeWithin*election, w.apart())
	}
	if !w.succeeds(leaderWithin * election) {
		return w.owed("L1", "no new leader within %v, although the old leader received no messages", leaderWithin*election)
	}
	if !w.within(convergeWithin*election, func() bool { return w.leader() != nil && w.apart() == "" }) {
		return w.owed("L3", "the members' states do not converge within %v of a leader change: %s",
			convergeWithin*election, w.apart())
	}
	// An earlier leadership transfer may still be in progress. It cannot take longer than this.
	if !w.pass(election) {
		return w.Err()
	}
	if slow := w.handsOver(); slow != "" {
		return w.owed("orders", "%s", slow)
	}
	// The leader may have just exited at its time limit.
	if !w.within(leaderWithin*election, func() bool { return w.leader() != nil }) {
		return w.owed("L1", "the nodes do not agree on a leader within %v", leaderWithin*election)
	}
	w.settledMembers, _ = w.inForce()
	before := w.highestTerm()
	if !w.pass(stableFor * election) {
		return w.Err()
	}
	if after := w.highestTerm(); after > before+w.mayGrow(stableFor*election) {
		return w.owed("L4", "the term grew from %d to %d within %v, although there was no fault", before,
			after, stableFor*election)
	}
	if leader := w.leader(); leader != nil { // check members only: a removed node may wait forever
		for _, id := range leader.replica.Core().Configuration().Members() {
			if n := w.nodes[w.find(id)]; n.alive() && n.reading > 0 {
				return w.owed("L2", "%s has accepted %d reads that it neither serves nor rejects", n.id, n.reading)
			}
		}
	}
	return w.Err()
}

// FinalMembers returns the members of a cluster that has settled. It omits those that never start again, because their
// disks are lost.
func (w *World) FinalMembers() (ids []string) {
	members, committed := w.inForce()
	if !committed && len(w.settledMembers.Voters) > 0 {
		// The leader may have just exited at its time limit, and a removed node may have the highest term.
		members = w.settledMembers
	}
	for _, id := range w.present(members.Members()) {
		ids = append(ids, string(id))
	}
	return ids
}

// introduce restarts the read-only peers with the current members as upstreams. The membership was uncertain until
// there was a leader.
func (w *World) introduce() {
	members, _ := w.inForce()
	known := members.Replicated()
	for _, n := range w.nodes {
		if !n.readOnly || !n.alive() || !members.IsReadOnly(n.id) || slices.Equal(n.upstreams, known) {
			continue
		}
		n.upstreams = known
		w.stop(n)
		// restart records any failure itself.
		_ = w.restart(n)
	}
}

// stop kills a process without scheduling an automatic restart.
func (w *World) stop(n *node) {
	n.killed = true
	w.crash(n)
	n.killed = false
}

// succeeds drops all messages to the leader, while its own messages still arrive, and reports whether another leader is
// elected within bound. A leader that did not step down without a quorum would block the others forever.
func (w *World) succeeds(bound time.Duration) bool {
	members, _ := w.inForce()
	old := w.leader()
	others := 0
	for _, id := range members.Voters {
		if n := w.nodes[w.find(id)]; n != old && n.alive() {
			others++
		}
	}
	if old == nil || 2*others <= len(members.Voters) {
		return true
	}
	deafen := func(cut bool) {
		for from := range w.nodes {
			w.network.link(from, old.index).cut = cut
			w.logLink(from, old.index, cut, 0)
		}
	}
	term := old.replica.Core().Term()
	deafen(true)
	succeeded := w.within(bound, func() bool {
		for _, n := range w.nodes {
			if n != old && n.alive() && n.replica.Core().Leads() && n.replica.Core().Term() > term {
				return true
			}
		}
		return false
	})
	deafen(false)
	return succeeded
}

// handsOver stops a voter briefly so that it misses a write, then transfers leadership to it. It returns a description
// of the problem if the transfer takes longer than the election timeout that it is meant to save, and otherwise "".
func (w *World) handsOver() (slow string) {
	old := w.leader()
	if old == nil || w.operators.raft.MaxLeaderTicks > 0 || !w.spare() {
		return ""
	}
	others := w.others(old.replica.Core().Configuration().Voters, old)
	if len(others) == 0 {
		return ""
	}
	successor, election := w.nodes[w.find(others[0])], w.election()
	w.stop(successor)
	written := w.probed(election)
	if w.restart(successor) != nil || !written || old != w.foremost() {
		return ""
	}
	if successor.replica.Core().LastIndex() < old.replica.Core().BaseIndex() {
		return "" // it needs a snapshot, whose transfer time depends on its size
	}
	// A command queued behind the leader's disk would be neither accepted nor rejected yet.
	if !w.within(election, old.idle) || !old.alive() {
		return ""
	}
	w.transfer(old, successor.index)
	if old.alive() && old.replica.Core().Leads() && old.replica.Core().Status().Transferee != successor.id {
		return "" // rejected: the leader has not heard from the successor recently
	}
	if !w.within(election, func() bool { return successor.alive() && successor.replica.Core().Leads() }) &&
		w.failure == nil {
		return fmt.Sprintf("%s is not the leader within %v, although %s was asked to transfer leadership to it", successor.id, election, old.id)
	}
	w.reached.HandOvers++
	return ""
}

// mayGrow returns by how much the term may increase during d. Each leadership that reaches its time limit costs one
// election, or possibly two.
func (w *World) mayGrow(d time.Duration) uint64 {
	if w.operators.raft.MaxLeaderTicks == 0 {
		return 0
	}
	return 2 + 2*uint64(d/(time.Duration(w.operators.raft.MaxLeaderTicks)*w.options.Tick))
}

func (w *World) owed(check, format string, args ...any) error {
	w.fail(check, format, args...)
	return w.Err()
}

// heal ends all faults and restarts or resumes the nodes.
func (w *World) heal() {
	w.ambientFault.calm(w.now)
	w.members.every, w.operators.every, w.eclipses.every, w.eclipses.quietUntil = 0, 0, 0, 0
	w.session.every, w.staleReads.every = 0, 0
	for i := range w.network.links {
		w.network.links[i].cut, w.network.links[i].shut, w.network.links[i].slow = false, 0, 0
		w.network.links[i].bad = badness{}
	}
	w.release(0)
	for _, n := range w.nodes {
		n.disk.full = false
		n.rate = w.options.Tick
		n.killed = false
		if n.readOnly {
			// All its original upstreams may be gone.
			members, _ := w.inForce()
			n.upstreams = members.Replicated()
			w.stop(n)
		}
		switch {
		case n.lost || n.standing == standingStopped:
		case !n.alive():
			// restart records any failure itself.
			_ = w.restart(n)
		case n.frozen || n.stalled:
			n.stalled = false
			w.resume(n, &n.frozen)
		}
	}
}

// pollEvery is the interval at which Settle evaluates its conditions.
const pollEvery = 20 * time.Millisecond

// within runs the simulation until condition holds, for at most bound, and reports whether it held.
func (w *World) within(bound time.Duration, condition func() bool) bool {
	for until := w.now + bound; ; {
		if condition() {
			return true
		}
		if w.now >= until || !w.pass(pollEvery) {
			return false
		}
	}
}

// pass runs the simulation for d. It returns false if the world has failed or is closed.
func (w *World) pass(d time.Duration) bool {
	until := w.now + d
	for w.failure == nil && !w.closed && w.step(until) {
	}
	w.now = max(w.now, until)
	return w.failure == nil && !w.closed
}

// inForce returns the configuration of the highest-term leader that has committed an entry in its term, and whether
// that configuration is committed. Removed nodes that never learned of their removal may be in later terms. If there is
// no such leader, inForce falls back to configured.
func (w *World) inForce() (c raft.Configuration, committed bool) {
	var best *raft.Raft
	for _, n := range w.nodes {
		if !n.alive() {
			continue
		}
		if k := n.replica.Core(); k.Leads() && settled(k) && (best == nil || k.Term() > best.Term()) {
			best = k
		}
	}
	if best == nil {
		return w.configured()
	}
	return best.Configuration(), best.ConfigurationIndex() <= best.Commit()
}

// leader returns the leader that all live members except read-only peers follow, or nil.
func (w *World) leader() *node {
	leader := w.foremost()
	members, _ := w.inForce()
	if leader == nil || members.Joint() || !members.IsVoter(leader.id) {
		return nil
	}
	for _, id := range members.Replicated() {
		n := w.nodes[w.find(id)]
		if n.alive() && (n.replica.Core().Leader() != leader.id || n.replica.Core().Term() != leader.replica.Core().Term()) {
			return nil
		}
	}
	return leader
}

// probed retries a write until it is acknowledged, for at most bound, and reports whether it was.
func (w *World) probed(bound time.Duration) bool {
	for until := w.now + bound; w.now < until; {
		ended, ok := false, false
		leader := w.leader()
		if leader == nil {
			if !w.pass(pollEvery) {
				return false
			}
			continue
		}
		op := workload.Op{Process: -1, F: history.Write, Key: probeKey, Value: history.Int(int64(w.now)),
			Node: string(leader.id)}
		w.Submit(op, func(c runner.Completion) { ended, ok = true, c.Type == history.OK })
		if w.within(w.options.OpTimeout+pollEvery, func() bool { return ended }) && ok {
			return true
		}
		if w.failure != nil {
			return false
		}
	}
	return false
}

// apart returns "" if the members have applied the whole log and have equal states. Otherwise it describes the
// difference.
func (w *World) apart() string {
	members, committed := w.inForce()
	if !committed {
		return "no leader has committed its configuration"
	}
	var names []raft.NodeID
	var last uint64
	all := members.Members()
	for _, id := range all {
		if n := w.nodes[w.find(id)]; n.alive() {
			last = max(last, n.replica.Core().LastIndex())
		}
	}
	for _, id := range all {
		n := w.nodes[w.find(id)]
		if !n.alive() {
			continue
		}
		c := n.replica.Core()
		if c.Applied() != last || c.LastIndex() != last {
			return fmt.Sprintf("%s has applied %d and holds %d, of %d", id, c.Applied(), c.LastIndex(), last)
		}
		names = append(names, n.id)
	}
	if !w.options.Unchecked {
		if err := w.check.Converged(names...); err != nil {
			return err.Error()
		}
		return ""
	}
	for _, id := range names {
		if a, b := w.nodes[w.find(names[0])], w.nodes[w.find(id)]; a.state != b.state {
			return fmt.Sprintf("%s is in state %016x, and %s in state %016x", a.id, a.state, b.id, b.state)
		}
	}
	return ""
}

// highestTerm returns the highest term of any live voter or learner.
func (w *World) highestTerm() (term uint64) {
	members, _ := w.inForce()
	for _, id := range members.Replicated() {
		if n := w.nodes[w.find(id)]; n.alive() {
			term = max(term, n.replica.Core().Term())
		}
	}
	return term
}
