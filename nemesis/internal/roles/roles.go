// Package roles models the roles of a cluster's nodes, and generates the steps that change them. It does no I/O, and
// takes all random choices from its caller's source.
//
// A [Model] covers one episode. It does not know which steps with an unknown outcome have taken effect, nor which steps
// a node has heard of. It therefore allows only what leaves a majority of every configuration since the episode began.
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

// Abilities lists the steps that a system has.
type Abilities struct {
	// Rejoins means that a node can be added and removed while it runs. Otherwise [Model.Next] does neither.
	Rejoins                                       bool
	Learners, Demotes, Replaces, Transfers, Moves bool
}

// Rand is a source of random choices. Its methods are those of math/rand/v2.
type Rand interface {
	IntN(n int) int
	Shuffle(n int, swap func(i, j int))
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
	ever   roleSet // since the episode began
	ousted bool    // it may have lost its vote at some time, and then need not campaign or vote any more
}

// A Model is the state of an episode. It is immutable.
type Model struct {
	can   Abilities
	ids   []string
	fixed []string
	nodes map[string]node
}

// New returns the model of the given nodes, whose members are known. The nodes in fixed always remain voters.
func New(ids, fixed []string, members membership.Config, can Abilities) Model {
	m := Model{can: can, ids: ids, fixed: fixed, nodes: map[string]node{}}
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

// Steady returns the nodes that have been voters throughout the episode.
func (m Model) Steady() []string { return m.where(func(n node) bool { return n.ever == voter }) }

// Demoted reports whether a node has lost its vote in this episode, and certainly is a learner.
func (m Model) Demoted(id string) bool { return m.nodes[id].ousted && m.nodes[id].now == learner }

// Tolerates reports whether the nodes other than down are a majority of every configuration that may be in force. The
// worst such configuration has all the voters that are down or ousted, and none of the new ones that could help.
func (m Model) Tolerates(down ...string) bool {
	balance := 0
	for id, n := range m.nodes {
		switch {
		case n.ever&voter == 0:
		case n.ousted || slices.Contains(down, id):
			balance--
		case n.ever == voter:
			balance++
		}
	}
	return balance > 0
}
