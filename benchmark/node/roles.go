package node

import (
	"encoding/json"
	"slices"
	"strings"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// This file has the requests that only roles.toml declares: learners, transfers and joint consensus.

// Roles lists the addresses of the members.
type Roles struct {
	Voters   []string `json:"voters"`
	Learners []string `json:"learners"`
}

// A transfer is a request to make another node the leader.
type transfer struct {
	*request
	to uint64
}

// joint is what a node knows about a joint configuration that it has applied.
type joint struct {
	id        string // of the change that entered it
	enteredIn uint64 // the term in which the node applied it as leader; 0 if it did not lead
	leavingIn uint64 // the term in which it proposed to leave
}

func (n *node) isLearner(id uint64) bool { return slices.Contains(n.members.GetLearners(), id) }

func (n *node) isJoint() bool { return len(n.members.GetVotersOutgoing()) > 0 }

// roles fails in a joint configuration, whose outgoing voters are still needed.
func (n *node) roles() (string, error) {
	if n.isJoint() {
		return "", errUnavailable
	}
	return string(encode(Roles{n.addressesOf(n.members.GetVoters()), n.addressesOf(n.members.GetLearners())})), nil
}

// startRoleChange gives the node at an address one of the roles that [Client.Assign] lists.
func (n *node) startRoleChange(r *request, address, role string) {
	c := &change{request: r, changeContext: changeContext{ID: n.nextID(), Address: address}, staysLearner: true}
	switch id := idOf(address); {
	case n.refuseUnlessLeader(r):
	case role == "learner":
		n.proposeChange(c, raftpb.ConfChangeAddLearnerNode)
	case role == "demoted":
		c.Demotes = true
		n.proposeChange(c, raftpb.ConfChangeAddLearnerNode)
	case role == "voter" && n.raft.Status().Progress[id].Match > 0: // an empty node does not vote
		n.proposeChange(c, raftpb.ConfChangeAddNode)
	case role == "leader" && n.isVoter(id) && n.transfer == nil:
		n.transfer = &transfer{r, id}
		n.raft.TransferLeader(id)
	default:
		r.reply("", errUnavailable)
	}
}

// advanceTransfer responds to a transfer once it has succeeded or ended.
func (n *node) advanceTransfer() {
	switch t := n.transfer; {
	case t == nil:
		return
	case n.leader == t.to:
		t.reply("", nil)
	case t.abandoned() || n.leader != 0 && n.raft.BasicStatus().LeadTransferee == 0:
		t.reply("", errUnknown)
	default:
		return
	}
	n.transfer = nil
}

// startReplacement adds a learner. When that has caught up, one joint change promotes it and removes the others.
func (n *node) startReplacement(r *request, address, removed string) {
	if n.refuseUnlessLeader(r) {
		return
	}
	of := changeContext{ID: n.nextID(), Address: address, Removes: strings.Fields(removed)}
	n.proposeChange(&change{request: r, changeContext: of}, raftpb.ConfChangeAddLearnerNode)
}

// enterJoint returns the second step of a replacement.
func (c *change) enterJoint() *raftpb.ConfChangeV2 {
	steps := []*raftpb.ConfChangeSingle{{Type: new(raftpb.ConfChangeAddNode), NodeId: new(idOf(c.Address))}}
	for _, address := range c.Removes {
		steps = append(steps, &raftpb.ConfChangeSingle{Type: new(raftpb.ConfChangeRemoveNode), NodeId: new(idOf(address))})
	}
	return &raftpb.ConfChangeV2{Transition: new(raftpb.ConfChangeTransitionJointExplicit), Changes: steps,
		Context: encode(c.changeContext)}
}

// applyJoint applies an entry that enters or leaves a joint configuration.
func (n *node) applyJoint(e *raftpb.Entry) {
	var step raftpb.ConfChangeV2
	n.check(proto.Unmarshal(e.GetData(), &step))
	if step.LeaveJoint() {
		n.members = n.raft.ApplyConfChange(&step)
		if n.change != nil && n.change.ID == n.joint.id {
			n.finishChange(nil)
		}
		n.joint = joint{}
		return
	}
	var of changeContext
	n.check(json.Unmarshal(step.GetContext(), &of))
	member := n.isLearner(idOf(of.Address)) || n.isVoter(idOf(of.Address))
	if n.isJoint() || !member || slices.Contains(of.Removes, of.Address) {
		return // the request times out
	}
	n.members = n.raft.ApplyConfChange(&step)
	n.joint = joint{id: of.ID}
	if n.leads() {
		n.joint.enteredIn = n.raft.BasicStatus().GetTerm()
	}
}

// leaveJoint makes the leader of a joint configuration propose to leave it, once in its term. applied reports whether
// the node has just applied entries.
func (n *node) leaveJoint(applied bool) {
	if !n.isJoint() || !n.leads() || !n.established() {
		return
	}
	term := n.raft.BasicStatus().GetTerm()
	if n.bug.Has(JointNeverLeft) && n.joint.enteredIn != term {
		return
	}
	again := applied && n.bug.Has(JointLeftTwice)
	if (n.joint.leavingIn != term || again) && n.raft.ProposeConfChange(&raftpb.ConfChangeV2{}) == nil {
		n.joint.leavingIn = term
	}
}

// ignoredInRole reports whether a bug makes the node drop a message because of the role or the term that it has.
func (n *node) ignoredInRole(m *raftpb.Message) bool {
	if m.GetType() == raftpb.MsgPreVote && n.bug.Has(PreVoteInOldTerm) {
		// A request from an earlier term gets no response. A response from one would be ignored by the candidate.
		term := n.raft.BasicStatus().GetTerm()
		return m.GetTerm() < term || m.GetTerm() > term+1
	}
	switch m.GetType() {
	case raftpb.MsgVote, raftpb.MsgPreVote:
		return n.bug.Has(LearnerIgnoresVotes) && n.isLearner(n.id)
	case raftpb.MsgSnap:
		demotes := n.isVoter(n.id) && slices.Contains(m.GetSnapshot().GetMetadata().GetConfState().GetLearners(), n.id)
		return n.bug.Has(DemotingSnapshotRefused) && demotes
	}
	return false
}
