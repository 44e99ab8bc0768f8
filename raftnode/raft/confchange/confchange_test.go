package confchange

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"coup/raftnode/raft/quorum"
)

func changes(list ...string) []Change {
	var all []Change
	for i := 0; i < len(list); i += 2 {
		all = append(all, Change{Op: Op(list[i]), Node: NodeID(list[i+1])})
	}
	return all
}

// Catches an invalid change that is accepted, and a rejected change that modifies the configuration.
func TestRefusedChanges(t *testing.T) {
	c := Configuration{
		Voters: []NodeID{"a", "b"}, Learners: []NodeID{"l"}, Promote: []NodeID{"l"}, ReadOnly: []NodeID{"r"},
	}
	for _, k := range []struct {
		changes []Change
		reason  string
	}{
		{nil, "no change was requested"},
		{changes("add", ""), "it names no node"},
		{changes("rename", "a"), "unknown operation"},
		{changes("add", "a"), "it is already a member"},
		{changes("add-learner", "l"), "it is already a member"},
		{changes("add-read-only", "r"), "it is already a member"},
		{changes("add", "r"), "it is already a member"},
		{changes("promote", "a"), "it is already a voter"},
		{changes("promote", "r"), "it is not a learner in this cluster"},
		{changes("promote", "x"), "it is not a learner in this cluster"},
		{changes("demote", "l"), "it is not a voter in this cluster"},
		{changes("demote", "x"), "it is not a voter in this cluster"},
		{changes("remove", "x"), "it is not a member of this cluster"},
		{changes("remove", "a", "add", "a"), "another change of the same request names this node"},
		{changes("remove", "a", "demote", "b"), "no voter would be left"},
		{changes("move", "a"), "no address is given"},
		{[]Change{{Op: Move, Node: "x", Address: "h"}}, "it is not a member of this cluster"},
		{[]Change{{Op: Remove, Node: "a", Address: "h"}}, "this change takes no address"},
		{[]Change{{Op: Add, Node: "x", Address: "\xff"}}, "its address must be valid UTF-8 of at most 1024 bytes"},
		{[]Change{{Op: Move, Node: "a", Address: strings.Repeat("h", maxAddress+1)}}, "its address must be valid UTF-8 of at most 1024 bytes"},
	} {
		t.Run(fmt.Sprint(k.changes), func(t *testing.T) {
			before := clone(c)
			next, err := Enter(c, k.changes)
			var refused *RefusedError
			require.ErrorAs(t, err, &refused)
			require.Equal(t, k.reason, refused.Reason)
			require.Equal(t, before, c)
			require.Equal(t, before, next)
		})
	}
	t.Run("while one is under way", func(t *testing.T) {
		c := Configuration{Voters: []NodeID{"a", "b"}, Outgoing: []NodeID{"a"}}
		_, err := Enter(c, changes("add-learner", "x"))
		var refused *RefusedError
		require.ErrorAs(t, err, &refused)
		require.Contains(t, refused.Reason, "joint")
	})
}

// Changes carry addresses. Catches a joint configuration that lacks the addresses of outgoing voters, and an address
// that outlives its member.
func TestAddressesTravelWithChanges(t *testing.T) {
	c := Configuration{Voters: []NodeID{"a", "b"}, Addresses: map[NodeID]string{"a": "h1", "b": "h2"}}
	joint, err := Enter(c, []Change{{Op: Remove, Node: "b"}, {Op: Add, Node: "c", Address: "h3"},
		{Op: AddReadOnly, Node: "d", Address: "h4"}, {Op: Move, Node: "a", Address: "h9"}})
	require.NoError(t, err)
	require.NoError(t, joint.Validate())
	require.Equal(t, map[NodeID]string{"a": "h9", "b": "h2", "c": "h3", "d": "h4"}, joint.Addresses)
	final := Leave(joint)
	require.Equal(t, map[NodeID]string{"a": "h9", "c": "h3", "d": "h4"}, final.Addresses)
	require.Equal(t, map[NodeID]string{"a": "h1", "b": "h2"}, c.Addresses, "what was changed is a copy")

	moved, err := Enter(final, []Change{{Op: Move, Node: "c", Address: "h8"}})
	require.NoError(t, err)
	require.False(t, moved.Joint())
	require.False(t, moved.Equal(final))
	require.Equal(t, "h8", moved.Addresses["c"])
	gone, err := Enter(Configuration{Voters: []NodeID{"a"}, Learners: []NodeID{"l"},
		Addresses: map[NodeID]string{"l": "h"}}, changes("remove", "l"))
	require.NoError(t, err)
	require.Equal(t, Configuration{Voters: []NodeID{"a"}}, gone)
}

// Catches a member that may move to another member's address, and a new node that may not take over a dead member's
// machine.
func TestNobodyMovesToAnothersAddress(t *testing.T) {
	c := Configuration{Voters: []NodeID{"a", "b"}, Addresses: map[NodeID]string{"a": "h1", "b": "h2"}}
	_, err := Enter(c, []Change{{Op: Move, Node: "a", Address: "h2"}})
	require.ErrorContains(t, err, "refused: b already has that address")
	for name, request := range map[string][]Change{
		"they change places":                  {{Op: Move, Node: "a", Address: "h2"}, {Op: Move, Node: "b", Address: "h1"}},
		"it takes the place of one that goes": {{Op: Move, Node: "a", Address: "h2"}, {Op: Remove, Node: "b"}},
		"it stays":                            {{Op: Move, Node: "a", Address: "h1"}},
		"a newcomer is on the machine of one that is dead": {{Op: Add, Node: "c", Address: "h2"}},
		"so is a read-only one":                            {{Op: AddReadOnly, Node: "c", Address: "h2"}},
		"the dead one goes at once":                        {{Op: Add, Node: "c", Address: "h2"}, {Op: Remove, Node: "b"}},
	} {
		_, err := Enter(c, request)
		require.NoError(t, err, name)
	}
}

// Catches a cluster that has fewer voters while their replacements catch up, one that keeps the voters that should
// leave, and one that drops them although no replacement arrived.
func TestVotersStayUntilTheyAreReplaced(t *testing.T) {
	c := Configuration{Voters: []NodeID{"a", "b", "c"}, Addresses: map[NodeID]string{"c": "h3"}}
	entered := func(c Configuration, changes []Change) Configuration {
		t.Helper()
		next, err := Enter(c, changes)
		require.NoError(t, err)
		require.NoError(t, next.Validate())
		if next.Joint() {
			next = Leave(next)
			require.NoError(t, next.Validate())
		}
		return next
	}
	both := entered(c, Replace(changes("remove", "a", "remove", "b", "add", "d", "add", "e")))
	require.Equal(t, c.Voters, both.Voters)
	require.Equal(t, "voter, to be removed", both.Part("a"))
	one := entered(both, both.Promotion([]NodeID{"e"}))
	require.Equal(t, []NodeID{"b", "c", "e"}, one.Voters, "one goes with each that comes")
	require.Equal(t, []NodeID{"c", "d", "e"}, entered(one, one.Promotion([]NodeID{"d"})).Voters)
	require.Equal(t, []NodeID{"b", "c", "e"}, entered(one, changes("remove", "d")).Voters, "nobody comes for it")
	require.Equal(t, []NodeID{"c", "e"}, entered(one, changes("remove", "b")).Voters, "it is to go at once")

	fewer := entered(c, Replace(changes("remove", "a", "remove", "b", "add", "d")))
	require.Equal(t, []NodeID{"c", "d"}, entered(fewer, fewer.Promotion([]NodeID{"d"})).Voters, "with the last all go")
	dead := entered(c, Replace([]Change{{Op: Add, Node: "d", Address: "h3"}, {Op: Remove, Node: "c"}}))
	require.Equal(t, []NodeID{"a", "b"}, dead.Voters, "a newcomer has its machine")
	require.Equal(t, []NodeID{"b", "c"}, entered(c, Replace(changes("remove", "a", "add-learner", "d"))).Voters)
}

// Catches a change that alters the cluster number, so that members would treat each other as foreign.
func TestClusterStaysTheSame(t *testing.T) {
	c := Configuration{Voters: []NodeID{"a", "b"}, Cluster: 7}
	joint, err := Enter(c, changes("remove", "a"))
	require.NoError(t, err)
	require.True(t, joint.Joint())
	require.Equal(t, uint64(7), joint.Cluster)
	require.Equal(t, Configuration{Voters: []NodeID{"b"}, Cluster: 7}, Leave(joint))
	require.False(t, c.Equal(Configuration{Voters: c.Voters, Cluster: 8}))
}

// A demoted voter's vote counts in the joint configuration, but not after it is left.
func TestDemotedVoterIsLearnerOnlyWhenLeft(t *testing.T) {
	c := Configuration{Voters: []NodeID{"a", "b", "c"}}
	joint, err := Enter(c, changes("demote", "c"))
	require.NoError(t, err)
	require.Equal(t, Configuration{
		Voters: []NodeID{"a", "b"}, Outgoing: []NodeID{"a", "b", "c"}, LearnersNext: []NodeID{"c"},
	}, joint)
	require.True(t, joint.IsVoter("c"))
	require.Equal(t, []NodeID{"a", "b", "c"}, joint.Replicated())
	require.Equal(t, Configuration{Voters: []NodeID{"a", "b"}, Learners: []NodeID{"c"}}, Leave(joint))
}

// Changes that touch no voter need no joint configuration.
func TestWhoDoesNotVoteJoinsInOneStep(t *testing.T) {
	c := Configuration{Voters: []NodeID{"a"}}
	next, err := Enter(c, changes("add", "b", "add-learner", "c", "add-read-only", "d"))
	require.NoError(t, err)
	require.Equal(t, Configuration{
		Voters: []NodeID{"a"}, Learners: []NodeID{"b", "c"}, Promote: []NodeID{"b"}, ReadOnly: []NodeID{"d"},
	}, next)
	require.Equal(t, []NodeID{"a", "b", "c"}, next.Replicated(), "nobody sends to a read-only peer")
	require.Equal(t, []NodeID{"a", "b", "c", "d"}, next.Members())
}

func TestValidateRejects(t *testing.T) {
	for name, c := range map[string]Configuration{
		"unsorted":                  {Voters: []NodeID{"b", "a"}},
		"twice":                     {Voters: []NodeID{"a", "a"}},
		"nameless":                  {Voters: []NodeID{""}},
		"voter and learner":         {Voters: []NodeID{"a", "b"}, Learners: []NodeID{"b"}},
		"voter and read-only":       {Voters: []NodeID{"a", "b"}, ReadOnly: []NodeID{"b"}},
		"demoted and voter":         {Voters: []NodeID{"a"}, Outgoing: []NodeID{"a"}, LearnersNext: []NodeID{"a"}},
		"demoted and never a voter": {Voters: []NodeID{"a"}, Outgoing: []NodeID{"a"}, LearnersNext: []NodeID{"b"}},
		"demoted outside a change":  {Voters: []NodeID{"a"}, LearnersNext: []NodeID{"b"}},
		"promoted and no learner":   {Voters: []NodeID{"a"}, Promote: []NodeID{"b"}},
		"replaced by nobody":        {Voters: []NodeID{"a"}, Retire: []NodeID{"a"}},
		"replaced and no voter": {Voters: []NodeID{"a"}, Learners: []NodeID{"b"}, Promote: []NodeID{"b"},
			Retire: []NodeID{"b"}},
		"members without any voter":  {Learners: []NodeID{"a"}},
		"only those that were voter": {Outgoing: []NodeID{"a"}},
	} {
		t.Run(name, func(t *testing.T) { require.Error(t, c.Validate()) })
	}
	require.NoError(t, Configuration{}.Validate(), "of a node that was told of none")
}

// A part is a node's role in the model, in which a cluster is just a map from nodes to parts.
type part string

const (
	voter    part = "voter"
	learner  part = "learner"
	rising   part = "learner to be promoted"
	readOnly part = "read-only"
)

// after returns the model's state after a request, or false if the request is rejected.
func after(before map[NodeID]part, request []Change) (map[NodeID]part, bool) {
	next, named := map[NodeID]part{}, map[NodeID]bool{}
	maps.Copy(next, before)
	for _, c := range request {
		old, member := next[c.Node]
		is := func(parts ...part) bool { return member && slices.Contains(parts, old) }
		var ok bool
		switch c.Op {
		case Add:
			ok, next[c.Node] = !member, rising
		case AddLearner:
			ok, next[c.Node] = !member, learner
		case AddReadOnly:
			ok, next[c.Node] = !member, readOnly
		case Promote:
			ok, next[c.Node] = is(learner, rising), voter
		case Demote:
			ok, next[c.Node] = is(voter), learner
		case Remove:
			ok = member
			delete(next, c.Node)
		}
		if !ok || named[c.Node] {
			return nil, false
		}
		named[c.Node] = true
	}
	for _, p := range next {
		if p == voter {
			return next, len(request) > 0
		}
	}
	return nil, false
}

func model(c Configuration) map[NodeID]part {
	m := map[NodeID]part{}
	for p, list := range map[part][]NodeID{voter: c.Voters, learner: c.Learners, readOnly: c.ReadOnly} {
		for _, id := range list {
			m[id] = p
		}
	}
	for _, id := range c.Promote {
		m[id] = rising
	}
	return m
}

// winning returns all sets of nodes that form a quorum in q, each as a bit set over nodes.
func winning(nodes []NodeID, q quorum.Joint) []int {
	var sets []int
	for set := range 1 << len(nodes) {
		votes := map[NodeID]bool{}
		for i, id := range nodes {
			votes[id] = set&(1<<i) != 0
		}
		if q.Tally(votes) == quorum.Won {
			sets = append(sets, set)
		}
	}
	return sets
}

// Any sequence of requests must give the same result as a simple model of sets. Every configuration on the way must be
// valid, and the quorums of consecutive configurations must intersect, which is the basis for the safety of membership
// changes (thesis, 4.1).
func TestChangesAgainstModel(t *testing.T) {
	nodes := []NodeID{"a", "b", "c", "d", "e", "f"}
	ops := []Op{Add, AddLearner, AddReadOnly, Promote, Demote, Remove}
	rapid.Check(t, func(t *rapid.T) {
		c := Configuration{Voters: quorum.NewMajority(rapid.SliceOfNDistinct(rapid.SampledFrom(nodes), 1, 5,
			rapid.ID[NodeID]).Draw(t, "voters")...)}
		for range rapid.IntRange(1, 8).Draw(t, "requests") {
			request := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) Change {
				return Change{Op: rapid.SampledFrom(ops).Draw(t, "op"), Node: rapid.SampledFrom(nodes).Draw(t, "node")}
			}), 0, 4).Draw(t, "changes")
			want, legal := after(model(c), request)
			before := clone(c)
			next, err := Enter(c, request)
			require.True(t, before.Equal(c), "Enter changed what it was given")
			if !legal {
				require.Error(t, err)
				continue
			}
			require.NoError(t, err)
			require.NoError(t, next.Validate())
			require.Equal(t, !slices.Equal(c.Voters, next.Voters), next.Joint(), "joint if and only if voters change")
			intersect(t, nodes, c, next)
			for _, id := range c.Voters {
				require.True(t, next.IsVoter(id), "until a joint configuration is left all old voters count")
			}
			if next.Joint() {
				left := Leave(next)
				require.NoError(t, left.Validate())
				require.False(t, left.Joint())
				intersect(t, nodes, next, left)
				next = left
			}
			require.Equal(t, want, model(next))
			c = next
		}
	})
}

func intersect(t *rapid.T, nodes []NodeID, c, d Configuration) {
	for _, x := range winning(nodes, c.Quorum()) {
		for _, y := range winning(nodes, d.Quorum()) {
			require.NotZero(t, x&y, "%v and %v decide without a common node", c, d)
		}
	}
}

// Catches a voter that should stay until its replacement votes, but is removed as soon as it moves, as if a new node
// had taken over its machine.
func TestAVoterThatIsToLeaveStaysWhenItMoves(t *testing.T) {
	c := Configuration{Voters: []NodeID{"a", "b", "c"}, Learners: []NodeID{"d"}, Promote: []NodeID{"d"},
		Retire: []NodeID{"a"}, Addresses: map[NodeID]string{"a": "x:1", "b": "x:2", "c": "x:3", "d": "x:4"}}
	moved, err := Enter(c, []Change{{Op: Move, Node: "a", Address: "x:5"}})
	require.NoError(t, err)
	require.Equal(t, c.Voters, moved.Voters)
	require.Equal(t, c.Retire, moved.Retire)
	require.Equal(t, "x:5", moved.Addresses["a"])
}
