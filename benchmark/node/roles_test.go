package node

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"go.etcd.io/raft/v3/raftpb"
)

// assign changes a member's role, which must succeed.
func (s *script) assign(leader, member *machine, role string) {
	if _, ok := s.await(s.submit(leader, func(n *node, r *request) { n.startRoleChange(r, member.name, role) })); !ok {
		s.t.Fatalf("%s did not make %s %s", leader.name, member.name, role)
	}
}

// startReplacing makes the leader propose a joint change in which a learner replaces a voter. It delivers nothing of
// that entry.
func (s *script) startReplacing(leader, learner, voter *machine) {
	s.assign(leader, learner, "demoted")
	s.submit(leader, func(n *node, r *request) { n.startReplacement(r, learner.name, voter.name) })
	s.deliver()
	leader.do((*node).tick)
}

// requireLeft reports a leader that is still in a joint configuration.
func (s *script) requireLeft(leader *machine) {
	s.tick(patience)
	if leader.node != nil && leader.node.isJoint() {
		s.report("%s is still in a joint configuration", leader.name)
	}
}

var roleScenarios = map[Bug]struct {
	nodes  int
	steps  func(s *script, m []*machine)
	damage string
}{
	LearnerIgnoresVotes: {3, func(s *script, m []*machine) {
		s.assign(m[0], m[2], "demoted")
		s.isolate(m[2])
		s.assign(m[0], m[2], "voter")
		m[0].powerOff()
		clear(s.cut)
		if s.elect(m[1]); !m[1].leads() {
			s.report("a majority elects no leader")
		}
	}, "elects no leader"},
	DemotingSnapshotRefused: {3, func(s *script, m []*machine) {
		s.isolate(m[2])
		s.assign(m[0], m[2], "demoted")
		s.fill(m[0], 2*pastSnapshot)
		// A follower that refuses a snapshot is offered it again at once.
		offers := 0
		s.drop = func(e envelope) bool {
			if e.message.GetType() == raftpb.MsgSnap {
				offers++
			}
			return offers > 100
		}
		if s.heal(); m[2].node.applied < m[0].node.applied {
			s.report("the learner does not catch up")
		}
	}, "does not catch up"},
	JointNeverLeft: {5, func(s *script, m []*machine) {
		s.startReplacing(m[0], m[3], m[4])
		s.drop = func(e envelope) bool { return slices.ContainsFunc(e.message.GetEntries(), leavesJoint) }
		s.tick(2)
		m[0].powerOff()
		s.drop = nil
		if s.elect(m[1]); !m[1].leads() || m[1].node.applied == 0 {
			s.t.Fatal("b was not elected")
		}
		s.requireLeft(m[1])
	}, "still in a joint configuration"},
	JointLeftTwice: {5, func(s *script, m []*machine) {
		s.startReplacing(m[0], m[3], m[4])
		s.startPut(m[0], "between the two entries")
		s.requireLeft(m[0])
	}, "crashed"},
	PreVoteInOldTerm: {3, func(s *script, m []*machine) {
		s.isolate(m[2])
		s.assign(m[0], m[1], "leader")
		s.assign(m[1], m[0], "leader")
		m[0].powerOff()
		clear(s.cut)
		s.elect(m[2])
		if s.elect(m[1]); !m[1].leads() {
			s.report("a majority elects no leader")
		}
	}, "elects no leader"},
	RepeatedAddBlocks: {3, func(s *script, m []*machine) {
		s.assign(m[0], m[2], "voter")
		if s.remove(m[0], m[1])(); len(s.voters) == 3 {
			s.report("the removal does not finish")
		}
	}, "does not finish"},
}

func leavesJoint(e *raftpb.Entry) bool {
	return e.GetType() == raftpb.EntryConfChangeV2 && len(e.GetData()) == 0
}

func TestEachRoleBugDoesDamageThatTheCorrectNodeAvoids(t *testing.T) {
	for _, d := range RoleBugs {
		sc := roleScenarios[d.Bug]
		for _, bug := range []Bug{d.Bug, ""} {
			synctest.Test(t, func(t *testing.T) {
				s := newScript(t, bug, sc.nodes)
				sc.steps(s, s.machines)
				switch damage := strings.Join(s.damage, "; "); {
				case bug == "" && damage != "":
					t.Errorf("the scenario of %s damages the correct node: %s", d.Bug, damage)
				case bug != "" && !strings.Contains(damage, sc.damage):
					t.Errorf("the damage of %s is %q, want %q", bug, damage, sc.damage)
				}
			})
		}
	}
}

func TestAReplacementAndATransferAreAcknowledgedWhenTheyAreDone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScript(t, "", 4)
		a, b, c, d := s.machines[0], s.machines[1], s.machines[2], s.machines[3]
		s.assign(a, d, "demoted")
		if _, ok := s.await(s.submit(a, func(n *node, r *request) { n.startReplacement(r, d.name, c.name) })); !ok {
			t.Fatal("the replacement failed")
		}
		if roles, err := a.node.roles(); roles != `{"voters":["a","b","d"],"learners":null}` {
			t.Errorf("the roles are %s (%v)", roles, err)
		}
		if s.assign(a, b, "leader"); !b.leads() {
			t.Error("b does not lead")
		}
		if s.put(b, "new"); d.node.state.Hash != b.node.state.Hash || c.node.state.Hash == b.node.state.Hash {
			t.Error("only the members must have the leader's hash")
		}
	})
}
