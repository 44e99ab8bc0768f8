package node

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"coup/cluster/memory"
)

// decisive marks the step of a scenario without which its bug must do no damage.
const decisive condition = "the decisive step takes place"

func TestSealedBugs(t *testing.T) {
	for _, d := range slices.Concat(Sealed, SealedRoles) {
		t.Run(string(d.Bug), func(t *testing.T) {
			switch problems := sealedScenarios[d.Bug].checkSealed(t, d.Bug); {
			case problems == nil:
			case *reveal:
				t.Error(strings.Join(problems, "\n"))
			default:
				t.Error("the scenario has failed. Unless you tune the search, run again with -reveal")
			}
		})
	}
}

// checkSealed requires damage if the bug meets the decisive step, and none otherwise.
func (sc scenario) checkSealed(t *testing.T, sealed Bug) (problems []string) {
	for _, bug := range []Bug{sealed, ""} {
		for _, omitted := range []condition{"", decisive} {
			damage := sc.run(t, bug, []condition{decisive}, omitted).damage
			ok := damage == nil
			if bug != "" && omitted == "" {
				ok = damage != nil && strings.Contains(damage[0], sc.damage)
			}
			if !ok {
				problems = append(problems, fmt.Sprintf("with bug %q and %q omitted, the damage is %q", bug, omitted, damage))
			}
		}
	}
	return problems
}

// startEmpty starts a node with an empty disk, in place of any earlier one with its name.
func (s *script) startEmpty(name string) *machine {
	i := slices.IndexFunc(s.machines, func(m *machine) bool { return m.name == name })
	if i < 0 {
		i = len(s.machines)
		for _, m := range s.machines {
			m.node.queues[idOf(name)] = make(chan *raftpb.Message, queueLength)
		}
		s.machines = append(s.machines, &machine{script: s, name: name})
	}
	m := s.machines[i]
	m.peers, m.disk = nil, memory.NewDisk()
	m.restart()
	return m
}

// add makes an empty node a voter, and reports if that fails.
func (s *script) add(leader *machine, name string) *machine {
	m := s.startEmpty(name)
	r := s.submit(leader, func(n *node, r *request) { n.startChange(r, raftpb.ConfChangeAddLearnerNode, name) })
	if _, ok := s.await(r); !ok {
		s.report("%s cannot be added", name)
		return m
	}
	s.voters = slices.Sorted(slices.Values(append(s.voters, name)))
	return m
}

// requireLeader ends all partitions, and reports if none of the running nodes can win an election.
func (s *script) requireLeader() {
	s.heal()
	for range 2 { // a lost election may tell its candidate of a later term
		for _, m := range s.machines {
			if !slices.ContainsFunc(s.machines, (*machine).leads) {
				s.elect(m)
			}
		}
	}
	if !slices.ContainsFunc(s.machines, (*machine).leads) {
		s.report("a majority elects no leader")
	}
}

// hold withholds the messages that match until release.
func (s *script) hold(matches func(envelope) bool) {
	s.drop = func(e envelope) bool {
		if matches(e) {
			s.delayed = append(s.delayed, e)
		}
		return matches(e)
	}
}

// hideCommits drops the messages that would tell a follower that a leader has committed further entries.
func (s *script) hideCommits(leader *machine) {
	commit := leader.node.applied
	s.drop = func(e envelope) bool { return e.from == leader && e.message.GetCommit() > commit }
}

// In each scenario, a is the first leader.
var sealedScenarios = map[Bug]scenario{
	unknownLeaderUnanswered: {3, "c does not respond", func(s trial, a, _, c *machine) {
		if s.with(decisive) {
			s.isolate(c)
		}
		s.assign(a, s.add(a, "d"), "leader")
	}},
	snapshotLoadedAfterReplay: {3, "c read old", func(s trial, a, _, c *machine) {
		s.fill(a, pastSnapshot)
		s.put(a, "new")
		s.fill(a, pastSnapshot+5) // syncs the commit index of the write
		if s.with(decisive) {
			c.restart()
		}
	}},
	voteNeedsLongerLog: {3, "elects no leader", func(s trial, a, b, _ *machine) {
		s.isolate(a)
		if s.with(decisive) {
			s.fill(a, 20)
		}
		s.elect(b)
		s.put(b, "new")
		b.powerOff()
		s.requireLeader()
	}},
	removedLeaderReappears: {3, "with the members a b c", func(s trial, a, b, _ *machine) {
		s.hold(func(e envelope) bool { return e.to == a })
		wait := s.remove(a, a)
		s.drop = nil
		a.do(func(n *node) { // one batch of events
			n.step(s.delayed[0].message)
			if s.with(decisive) {
				n.propose(&request{s.t.Context(), make(chan response, 1)}, command{Op: opNone})
			}
		})
		wait()
		s.elect(b)
	}},
	readJoinsEarlierRead: {3, "c read old", func(s trial, a, _, c *machine) {
		read := func(n *node, r *request) { n.startRead(r, func() (string, error) { return n.get("key") }) }
		s.hold(func(e envelope) bool { return e.to == c }) // a slow link
		if s.with(decisive) {
			s.submit(c, read)
			s.deliver()
		}
		s.put(a, "new")
		second := s.submit(c, read)
		s.drop = nil
		s.release()
		if value, _ := s.await(second); value != "new" {
			s.report("c read %s", value)
		}
	}},
	longConflictNotRepaired: {3, "a does not respond", func(s trial, a, b, c *machine) {
		s.isolate(a)
		if s.fill(a, conflictSearch); s.with(decisive) {
			s.fill(a, 2*conflictSearch)
		}
		s.elect(b)
		s.fill(b, 2*conflictSearch-10)
		a.restart() // or else it would repeat its commands until the leader sends a snapshot
		s.assign(b, c, "leader")
	}},
	leaderForgetsRemoval: {3, "a read old with the members a b c", func(s trial, a, b, c *machine) {
		s.remove(a, c)()
		if b.restart(); s.with(decisive) {
			a.restart()
		}
	}},
	oldLeaderNotRejected: {3, "c does not respond", func(s trial, _, _, c *machine) {
		// c wins a pre-vote, but is partitioned before its election.
		s.drop = func(e envelope) bool { return e.message.GetType() == raftpb.MsgVote }
		if s.with(decisive) {
			s.elect(c)
		}
		s.drop = nil
	}},
	snapshotAheadOfCommit: {3, "is out of range", func(s trial, a, _, c *machine) {
		s.isolate(c)
		s.fill(a, pastSnapshot)
		if s.with(decisive) {
			c.inject(errPowerLoss, "open wal.tmp")
		}
		s.heal()
		c.restart()
	}},
	newLeaderRevertsChange: {5, "with the members a b c d e", func(s trial, a, b, _ *machine) {
		if s.with(decisive) {
			s.hideCommits(a)
		}
		s.remove(a, s.machines[4])()
		a.powerOff()
		s.drop = nil
		s.elect(b)
	}},
	cachedEntriesSkipped: {3, "c read old", func(s trial, a, b, _ *machine) {
		if s.with(decisive) {
			s.hideCommits(a)
		}
		s.put(a, "new")
		a.powerOff()
		s.drop = nil
		s.elect(b)
	}},
	joinedNodeNeverCampaigns: {3, "elects no leader", func(s trial, a, b, c *machine) {
		s.add(a, "d")
		s.remove(a, c)()
		c.powerOff()
		if s.with(decisive) {
			s.isolate(b)
		}
		s.put(a, "new")
		a.powerOff()
		s.requireLeader()
	}},
	lateRejectionPanics: {3, "has reverted", func(s trial, a, _, c *machine) {
		s.isolate(c)
		s.put(a, "new")
		if s.with(decisive) {
			s.delay(raftpb.MsgAppResp)
		}
		s.heal()
		s.release()
	}},
	removedMemberIgnored: {3, "c cannot be added", func(s trial, a, _, c *machine) {
		s.remove(a, c)()
		if s.with(decisive) {
			s.add(a, c.name)
		} else {
			s.add(a, "d")
		}
	}},
	candidateWithoutLogTerm: {3, "elects no leader", func(s trial, a, _, _ *machine) {
		if s.fill(a, snapshotIndex); !s.with(decisive) {
			s.put(a, "new")
		}
		a.powerOff()
		s.requireLeader()
	}},

	learnerNotRetried: {3, "does not catch up", func(s trial, a, b, c *machine) {
		s.assign(a, c, "demoted")
		s.voters = []string{"a", "b"}
		if s.with(decisive) {
			s.isolate(c)
		}
		s.assign(a, b, "leader")
		s.isolate(c)
		s.tick(electionTicks)
		s.put(b, "new")
		if s.heal(); c.node.applied < b.node.applied {
			s.report("the learner does not catch up")
		}
	}},
	readsProlongTransfer: {3, "accepts no writes", func(s trial, a, _, c *machine) {
		s.isolate(c)
		s.submit(a, func(n *node, r *request) { n.startRoleChange(r, c.name, "leader") })
		s.deliver()
		clear(s.cut)
		for range 2 * patience {
			if s.tick(1); s.with(decisive) {
				s.read(a)
			}
		}
		if !a.leads() {
			return
		}
		if _, ok := s.await(s.startPut(a, s.value)); !ok {
			s.report("the leader accepts no writes")
		}
	}},
	snapshotPromotesLearners: {3, "b read old with the members a b c", func(s trial, a, b, c *machine) {
		s.assign(a, c, "demoted")
		s.voters = []string{"a", "b"}
		if s.with(decisive) {
			b.restart()
		}
	}},
}
