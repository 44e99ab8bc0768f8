package scenario

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"coup/raftnode/raft"
)

// A selector is a parsed expression that selects nodes.
type selector struct {
	parts []part
	any   bool // in a condition: one matching node is enough
}

type part struct {
	text  string
	node  int // node index; -1 for a group or a variable
	isLet bool
}

// A group is a keyword that selects nodes.
type group struct {
	name, doc string
	has       func(st *stage, i int, role string) bool
	one       bool // select only the first match
}

// groups lists the keywords that select nodes.
var groups = []group{
	{"leader", "the running leader of the latest term",
		func(st *stage, i int, _ string) bool { return i == st.leader() }, false},
	{"follower", "the first running follower; also written `a follower`", follows, true},
	{"followers", "all running followers", follows, false},
	{"candidate", "the first running candidate or pre-candidate",
		func(_ *stage, _ int, role string) bool { return strings.HasSuffix(role, "candidate") }, true},
	{"all", "all nodes", func(*stage, int, string) bool { return true }, false},
	{"voters", "the voters in the latest leader's configuration",
		func(st *stage, i int, _ string) bool { return st.hand.Members().IsVoter(raft.NodeID(name(i))) }, false},
	{"learners", "the learners in the latest leader's configuration", func(st *stage, i int, _ string) bool {
		return slices.Contains(st.hand.Members().Learners, raft.NodeID(name(i)))
	}, false},
	{"others", "all nodes not named earlier in the statement",
		func(st *stage, i int, _ string) bool { return !slices.Contains(st.named, i) }, false},
	{"down", "the nodes that are not running", func(_ *stage, _ int, role string) bool { return role == "down" }, false},
}

func follows(_ *stage, _ int, role string) bool { return role == "follower" }

// reserved lists the words that cannot name a client or a variable.
var reserved = []string{
	"leader", "follower", "followers", "candidate", "all", "voters", "learners", "others", "down", "any", "a", "bus",
	"until", "is", "none", "cluster", "messages",
	"lastResponse", "settings", "to", "from", "at", "and", "client",
}

func groupNames() []string { return each(groups, func(g group) string { return g.name }) }

// isSelector reports whether the next token selects nodes.
func (p *parser) isSelector() bool {
	if !p.more() {
		for i := range p.scope.nodes {
			p.offer(strconv.Itoa(i))
		}
		p.offer(groupNames()...)
		p.offer(p.lets...)
	}
	text := p.next()
	_, isNode := nodeName(text)
	return isNode || text == "a" || slices.Contains(groupNames(), text) || slices.Contains(p.lets, text)
}

// nodes parses a comma-separated list of nodes.
func (p *parser) nodes() selector {
	s := p.node()
	for p.accept(",") {
		s.parts = append(s.parts, p.node().parts...)
	}
	return s
}

// node parses one node, group or variable.
func (p *parser) node() selector {
	p.accept("a")
	if !p.isSelector() {
		p.wanted("a node", append(groupNames(), p.lets...)...)
		return selector{}
	}
	s := p.selects(p.tokens[p.at].text)
	p.at++
	return s
}

// selects returns the selector for one word.
func (p *parser) selects(text string) selector {
	if n, ok := nodeName(text); ok {
		if n >= p.scope.nodes {
			p.fail("there is no raft-%d; the last node is raft-%d, and `new raft-%d` adds the next", n,
				p.scope.nodes-1, p.scope.nodes)
		}
		return selector{parts: []part{{text: text, node: n}}}
	}
	return selector{parts: []part{{text: text, node: -1, isLet: slices.Contains(p.lets, text)}}}
}

func (s selector) String() string {
	var words []string
	for _, p := range s.parts {
		words = append(words, p.text)
	}
	return strings.Join(words, ",")
}

// relative reports whether the selection depends on the nodes named earlier in the statement.
func (s selector) relative() bool {
	return slices.ContainsFunc(s.parts, func(p part) bool { return p.text == "others" })
}

// pick returns the nodes that s currently selects, without duplicates. If there are none, the statement fails.
func (st *stage) pick(s selector) (picked []int) {
	for _, p := range s.parts {
		found, err := st.part(p)
		st.fail(err)
		for _, i := range found {
			if !slices.Contains(picked, i) {
				picked = append(picked, i)
			}
		}
	}
	if len(picked) == 0 {
		st.fail(fmt.Errorf("there is no %s now", s))
	}
	if st.err != nil {
		return nil
	}
	for _, i := range picked {
		if !slices.Contains(st.named, i) && !s.relative() {
			st.named = append(st.named, i)
		}
	}
	return picked
}

// each calls do for each selected node, stopping at the first error.
func (st *stage) each(s selector, do func(i int)) {
	for _, i := range st.pick(s) {
		if st.err == nil {
			do(i)
		}
	}
}

// ids returns the IDs of the selected nodes.
func (st *stage) ids(s selector) (ids []raft.NodeID) {
	for _, i := range st.pick(s) {
		ids = append(ids, raft.NodeID(name(i)))
	}
	return ids
}

// one returns the first selected node, or -1 if there is none.
func (st *stage) one(s selector) int {
	if picked := st.pick(s); len(picked) > 0 {
		return picked[0]
	}
	return -1
}

func (st *stage) part(p part) (found []int, err error) {
	if p.node >= 0 {
		if p.node >= st.hand.Len() {
			return nil, fmt.Errorf("there is no %s", name(p.node)) // creating it failed
		}
		return []int{p.node}, nil
	}
	if p.isLet {
		v := st.lets[p.text]
		if v.nodes == nil {
			return nil, fmt.Errorf("%s is %s, which is not a node", p.text, v)
		}
		return v.nodes, nil
	}
	for _, g := range groups {
		for i := 0; g.name == p.text && i < st.hand.Len(); i++ {
			if g.has(st, i, role(st.hand.Look(i))) && !(g.one && len(found) > 0) {
				found = append(found, i)
			}
		}
	}
	return found, nil
}

// leader returns the index of the live leader with the highest term, or -1.
func (st *stage) leader() int {
	leader, term := -1, uint64(0)
	for i := range st.hand.Len() {
		if n := st.hand.Look(i); n.Alive && n.Replica.Core().Leads() && n.Replica.Core().Term() > term {
			leader, term = i, n.Replica.Core().Term()
		}
	}
	return leader
}
