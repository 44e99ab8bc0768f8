package node

import (
	"encoding/json"
	"slices"
	"strings"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// change is a membership change that the leader is carrying out. A new member first becomes a learner, and is promoted
// when it has caught up. Adding a voter or removing a stranger succeeds without effect.
type change struct {
	*request
	changeContext
	learner uint64 // the index at which the member became a learner; 0 unless the promotion is still to be proposed
	// staysLearner is true if no promotion follows.
	staysLearner bool
}

// changeContext is the context of a raftpb.ConfChange.
type changeContext struct {
	ID      string `json:"id"`
	Address string `json:"address"`
	// Demotes lets a step that adds a learner apply to a voter.
	Demotes bool `json:"demotes,omitempty"`
	// Removes are the addresses of the voters that the promotion replaces.
	Removes []string `json:"removes,omitempty"`
}

func isChange(e *raftpb.Entry) bool { return e.GetType() == raftpb.EntryConfChange }

func (n *node) isVoter(id uint64) bool { return slices.Contains(n.members.GetVoters(), id) }

func (n *node) voters() (string, error) {
	return strings.Join(n.addressesOf(n.members.GetVoters()), " "), nil
}

func (n *node) addressesOf(ids []uint64) (addresses []string) {
	for _, id := range ids {
		addresses = append(addresses, n.addresses[id])
	}
	slices.Sort(addresses)
	return addresses
}

// refuseUnlessLeader responds to a request that only an established leader can serve, and reports whether it did.
func (n *node) refuseUnlessLeader(r *request) (refused bool) {
	switch {
	case !n.leads() && n.addresses[n.leader] != "" && n.leader != n.id:
		r.reply(n.addresses[n.leader], errRedirect)
	case !n.leads() || !n.established():
		r.reply("", errUnavailable)
	default:
		return false
	}
	return true
}

// startChange proposes the first step of a change. One change is in progress at a time.
func (n *node) startChange(r *request, kind raftpb.ConfChangeType, address string) {
	c := &change{request: r, changeContext: changeContext{ID: n.nextID(), Address: address}}
	switch {
	case n.refuseUnlessLeader(r):
	case n.bug.Has(RemoveBeforeCommit) && kind == raftpb.ConfChangeRemoveNode && n.isVoter(idOf(address)) &&
		len(n.members.GetVoters()) > 1:
		_ = n.raft.ProposeConfChange(c.step(kind))
		n.members = n.raft.ApplyConfChange(c.step(kind))
		r.reply("", nil)
	case n.change != nil && n.bug.Has(DroppedChangeAcknowledged):
		n.propose(r, command{Op: opNone}) // the library puts an empty entry in place of a second change
	default:
		n.proposeChange(c, kind)
	}
}

func (n *node) proposeChange(c *change, kind raftpb.ConfChangeType) {
	if n.change == nil && n.blockedIn == n.term {
		n.change = c // the request times out
		return
	}
	if n.change != nil || n.isJoint() || n.raft.ProposeConfChange(c.step(kind)) != nil {
		c.reply("", errUnavailable)
		return
	}
	n.change = c
}

func (c *change) step(kind raftpb.ConfChangeType) *raftpb.ConfChange {
	return &raftpb.ConfChange{Type: &kind, NodeId: new(idOf(c.Address)), Context: encode(c.changeContext)}
}

// advanceChange proposes the promotion of a learner that has caught up.
func (n *node) advanceChange() {
	switch c := n.change; {
	case c == nil:
	case c.abandoned() || !n.leads():
		n.finishChange(errUnknown)
	case c.learner > 0 && n.raft.Status().Progress[idOf(c.Address)].Match >= c.learner:
		c.learner = 0
		var promotion raftpb.ConfChangeI = c.step(raftpb.ConfChangeAddNode)
		if len(c.Removes) > 0 {
			promotion = c.enterJoint()
		}
		_ = n.raft.ProposeConfChange(promotion) // if it is dropped, the request times out
	}
}

func (n *node) finishChange(err error) {
	n.change.reply("", err)
	n.change = nil
}

// applyChange applies a committed step. Every node rejects the same invalid steps.
func (n *node) applyChange(e *raftpb.Entry) {
	var step raftpb.ConfChange
	var of changeContext
	n.check(proto.Unmarshal(e.GetData(), &step))
	n.check(json.Unmarshal(step.GetContext(), &of))
	id, kind := step.GetNodeId(), step.GetType()
	var err error
	switch {
	case n.isJoint(), of.Demotes && !n.isVoter(id) && !n.isLearner(id):
		err = errUnavailable
	case kind != raftpb.ConfChangeRemoveNode && !of.Demotes && n.isVoter(id):
		if n.bug.Has(RepeatedAddBlocks) && n.leads() {
			n.blockedIn = n.term
		}
	case kind == raftpb.ConfChangeAddNode && !n.isLearner(id):
		err = errUnavailable
	case (kind == raftpb.ConfChangeRemoveNode || of.Demotes) && slices.Equal(n.members.GetVoters(), []uint64{id}):
		err = errUnavailable
	default:
		n.members = n.raft.ApplyConfChange(&step)
		delete(n.watch.snapshots, id)
		n.state.Addresses[id], n.addresses[id] = of.Address, of.Address
	}
	switch {
	case n.change == nil || n.change.ID != of.ID:
	case kind == raftpb.ConfChangeAddLearnerNode && err == nil && !n.change.staysLearner &&
		(!n.isVoter(id) || len(of.Removes) > 0):
		n.change.learner = e.GetIndex()
	default:
		n.finishChange(err)
	}
}
