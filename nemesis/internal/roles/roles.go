// Package roles models the roles of a cluster's nodes, and generates the steps that change them. It does no I/O, and
// takes all random choices from its caller's source.
//
// A [Model] covers one script. It does not know which steps with an unknown outcome have taken effect, nor which steps
// a node has heard of. It therefore allows only what leaves a majority of every configuration since the script began.
package roles

import (
	"maps"
	"slices"

	"coup/history/membership"
)

// Replace is the operation of a step that adds one voter and removes another in one request.
const Replace membership.Op = "replace"

// A Step is one request.
type Step struct {
	Op   membership.Op
	Node string
	Old  string // the voter that Replace removes
}

// Nodes returns the nodes whose roles the step changes, starting with the one that Replace removes.
func (s Step) Nodes() []string { return without([]string{s.Old, s.Node}, "") }

// ShownBy reports whether some members are as the step leaves them.
func (s Step) ShownBy(members membership.Config) bool {
	switch s.Op {
	case membership.Remove:
		return !members.Contains(s.Node)
	case membership.AddLearner, membership.Demote:
		return slices.Contains(members.Learners, s.Node)
	}
	return slices.Contains(members.Voters, s.Node) && !members.Contains(s.Old)
}

// A roleSet holds the roles that a node may have.
type roleSet uint8

const (
	absent roleSet = 1 << iota
	learner
	voter
)

// A node is the model's state for one node.
type node struct {
	now    roleSet
	ever   roleSet // since the script began
	ousted bool    // it may have lost its vote at some time, and then need not campaign or vote any more
}

// A Model holds the roles that the nodes may have. It is immutable.
type Model struct {
	ids   []string
	nodes map[string]node
}

// New returns the model of the given nodes, all of which know the members.
func New(ids []string, members membership.Config) Model {
	m := Model{ids: ids, nodes: map[string]node{}}
	for _, id := range ids {
		role := absent
		if slices.Contains(members.Voters, id) {
			role = voter
		} else if members.Contains(id) {
			role = learner
		}
		m.nodes[id] = node{now: role, ever: role}
	}
	return m
}

// After returns the model after a step with the given result.
func (m Model) After(s Step, result membership.Result) Model {
	if result == membership.Refused {
		return m
	}
	m.nodes = maps.Clone(m.nodes)
	// assign gives a node a role, which it may reach by way of others.
	assign := func(id string, role, way roleSet) {
		n := m.nodes[id]
		n.ousted = n.ousted || n.ever&voter != 0 && role != voter
		n.ever |= role | way
		if result == membership.OK && s.Op != Replace { // a replacement may be acknowledged before it has finished
			n.now = role
		} else {
			n.now |= role | way
		}
		m.nodes[id] = n
	}
	switch s.Op {
	case membership.Add:
		assign(s.Node, voter, learner)
	case membership.Promote:
		assign(s.Node, voter, 0)
	case membership.AddLearner, membership.Demote:
		assign(s.Node, learner, 0)
	case membership.Remove:
		assign(s.Node, absent, 0)
	case Replace:
		assign(s.Node, voter, learner)
		assign(s.Old, absent, 0)
	}
	return m
}

func (m Model) where(has func(node) bool) []string {
	return slices.DeleteFunc(slices.Clone(m.ids), func(id string) bool { return !has(m.nodes[id]) })
}

func (m Model) having(role roleSet) []string {
	return m.where(func(n node) bool { return n.now == role })
}

// Voters returns the nodes that certainly are voters.
func (m Model) Voters() []string { return m.having(voter) }

// Members returns the nodes that certainly are members.
func (m Model) Members() []string { return m.where(func(n node) bool { return n.now&absent == 0 }) }

// Certain returns the Members. One that may have no vote counts as a learner.
func (m Model) Certain() membership.Config {
	return membership.Config{Voters: m.Voters(), Learners: without(m.Members(), m.Voters()...)}
}

// Strangers returns the nodes that certainly are no members.
func (m Model) Strangers() []string { return m.having(absent) }

// Steady returns the nodes that have been voters throughout.
func (m Model) Steady() []string { return m.where(func(n node) bool { return n.ever == voter }) }

// Ousted returns the nodes that may have lost their vote at some time.
func (m Model) Ousted() []string { return m.where(func(n node) bool { return n.ousted }) }

// MayVote reports whether a node is a voter of any configuration that may be active.
func (m Model) MayVote(id string) bool { return m.nodes[id].ever&voter != 0 }

// MayServe reports whether the nodes other than down are a majority in the best case.
func (m Model) MayServe(down ...string) bool {
	balance := 0
	for id, n := range m.nodes {
		switch isDown := slices.Contains(down, id); {
		case !isDown && m.MayVote(id):
			balance++
		case isDown && n.ever == voter:
			balance--
		}
	}
	return balance > 0
}

// Tolerates reports whether the nodes other than down are a majority of every configuration that may be active.
func (m Model) Tolerates(down ...string) bool { return m.balance(down) > 0 }

// Margin returns how many more of the steady voters the cluster tolerates to be down. It may be negative.
func (m Model) Margin(down ...string) int { return (m.balance(down) - 1) / 2 }

// balance returns the votes that are available, less those that are not, in the worst configuration. That one has all
// the voters that are down or ousted, and none of the new ones that could help.
func (m Model) balance(down []string) (balance int) {
	for id, n := range m.nodes {
		switch {
		case n.ever&voter == 0:
		case n.ousted || slices.Contains(down, id):
			balance--
		case n.ever == voter:
			balance++
		}
	}
	return balance
}
