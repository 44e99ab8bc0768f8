package scenario

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"coup/internal/plaintext"
	"coup/raftlab/sim"
	"coup/raftnode/fsm"
	"coup/raftnode/raft"
	"coup/raftnode/replica"
)

// A field is an observable value of a node, a client, the cluster, the settings or the messages in flight. In its name,
// * matches a word and # matches a number; the matched text is passed to get.
type field struct {
	name string
	kind kind
	doc  string
	get  getter
	set  func(s *stage, of int, v value) error // nil if the field is read-only

	words func(s *stage, of int) []string // current expansions of the * or #, if the name has one
	among []string                        // all possible values; nil if unrestricted
}

type getter func(s *stage, of int, arg string) (value, error)

// An owner is the kind of object that a field belongs to. It is given by the first component of a name.
type owner uint8

const (
	ownerNode owner = iota
	ownerCluster
	ownerMessages
	ownerClient
	ownerSettings
)

// ownerWords holds the first name component for each owner. Nodes and clients use their own names instead.
var ownerWords = []string{ownerCluster: "cluster", ownerMessages: "messages", ownerSettings: "settings"}

// fields returns the fields of an owner.
func fields(o owner) []field {
	return [...][]field{nodeFields, clusterFields, messageFields, clientFields, settingFields}[o]
}

// typedField returns a field whose kind is derived from the Go type T.
func typedField[T any](name, doc string, of func(*stage, int) (T, error)) field {
	var none T
	return field{name: name, kind: valueOf(none).kind, doc: doc, get: func(s *stage, i int, _ string) (value, error) {
		v, err := of(s, i)
		return valueOf(v), err
	}}
}

// settable returns a copy of f that can be set.
func (f field) settable(set func(s *stage, of int, v value) error) field {
	f.set = set
	return f
}

// oneOf returns a copy of f that is restricted to the given values.
func (f field) oneOf(among ...string) field {
	f.among = among
	return f
}

// core returns a field that reads a running node's Raft core.
func core[T any](name, doc string, of func(*raft.Raft) T) field {
	return typedField(name, doc, func(s *stage, i int) (v T, err error) {
		n, err := s.running(i)
		if err == nil {
			v = of(n.Core())
		}
		return v, err
	})
}

// running returns a node's replica, or an error if the node is down.
func (s *stage) running(i int) (*replica.Replica, error) {
	n := s.hand.Look(i)
	if !n.Alive {
		return nil, fmt.Errorf("%s is down", n.ID)
	}
	return n.Replica, nil
}

// sure returns a field whose getter cannot fail.
func sure[T any](name, doc string, of func(*stage, int) T) field {
	return typedField(name, doc, func(s *stage, i int) (T, error) { return of(s, i), nil })
}

// lookField returns a node field that is also available while the node is down.
func lookField[T any](name, doc string, of func(sim.Look) T) field {
	return sure(name, doc, func(s *stage, i int) T { return of(s.hand.Look(i)) })
}

// configuration returns a field of a node's active configuration.
func configuration[T any](name, doc string, of func(raft.Configuration) T) field {
	return core("config."+name, doc, func(r *raft.Raft) T { return of(r.Configuration()) })
}

func ids(nodes ...raft.NodeID) value {
	var found []int
	for _, id := range nodes {
		if i, ok := nodeName(string(id)); ok && id != "" {
			found = append(found, i)
		}
	}
	return nodeSet(found...)
}

// peer returns a field of a leader's replication progress for a peer.
func peer[T any](what, doc string, of func(raft.PeerProgress) T) field {
	var none T
	return field{name: "peers.*." + what, kind: valueOf(none).kind, doc: "on a leader: " + doc, words: replicated,
		get: func(s *stage, i int, arg string) (value, error) {
			other, ok := nodeName(arg)
			if !ok {
				return value{}, fmt.Errorf("%q is not a node", arg)
			}
			n, err := s.running(i)
			if err != nil {
				return value{}, err
			}
			p, known := n.Core().Status().Progress[raft.NodeID(name(other))]
			if !known {
				return value{}, fmt.Errorf("%s does not replicate to %s", name(i), name(other))
			}
			return valueOf(of(p)), nil
		}}
}

// entries returns a list field derived from a node's log entries.
func entries(name, doc string, of func(raft.Entry) string) field {
	return sure("log."+name, doc, func(s *stage, i int) (found []string) {
		for _, e := range s.log(i) {
			if text := of(e); text != "" {
				found = append(found, text)
			}
		}
		return found
	})
}

// log returns a node's log as its process sees it or, if the node is down, as stored on its disk.
func (s *stage) log(i int) (log []raft.Entry) {
	n := s.hand.Look(i)
	first := n.Durable.Base + 1
	if n.Alive {
		first = n.Replica.Core().BaseIndex() + 1
	}
	for index := first; ; index++ {
		e, found := s.hand.Entry(i, index)
		if !found {
			return log
		}
		log = append(log, e)
	}
}

// content formats a log entry for display.
func content(e raft.Entry) string {
	switch e.Type {
	case raft.EntryNoOp:
		return "no-op"
	case raft.EntryConfiguration:
		return "configuration"
	}
	c, err := fsm.Decode(e.Data)
	if err != nil {
		return "damaged"
	}
	switch c.Op {
	case fsm.Write, fsm.CAS, fsm.Enlist:
		return c.Value
	}
	return strings.ReplaceAll(commandWords[c.Op], " ", "-")
}

// indexes returns the indexes in a node's log.
func indexes(s *stage, i int) (words []string) {
	for _, e := range s.log(i) {
		words = append(words, strconv.FormatUint(e.Index, 10))
	}
	return words
}

// keys returns the keys that clients have written.
func keys(s *stage, _ int) []string { return s.keys }

// replicated returns the peers that a leader replicates to.
func replicated(s *stage, i int) (words []string) {
	n := s.hand.Look(i)
	if !n.Alive {
		return nil
	}
	for id := range n.Replica.Core().Status().Progress {
		words = append(words, short(id))
	}
	slices.SortFunc(words, func(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b)) })
	return words
}

// kinds returns the kinds of the messages in flight.
func kinds(s *stage, _ int) (words []string) {
	for _, k := range messageKinds {
		if len(k.types) == 1 && len(s.matching(filter{kind: k.types})) > 0 {
			words = append(words, k.name)
		}
	}
	return words
}

// role returns a node's Raft role, or "down".
func role(n sim.Look) string {
	if n.Alive {
		return n.Replica.Core().Role().String()
	}
	return "down"
}

func stored(s *stage, i int, key string) (value, error) {
	n, err := s.running(i)
	if err != nil {
		return value{}, err
	}
	r, err := n.Stale(key)
	return text(r.Value), err
}

// maxClock is the maximum clock rate, in percent.
const maxClock = 1000

var nodeFields = []field{
	lookField("state", "follower, pre-candidate, candidate, leader or down", role).oneOf("follower", "pre-candidate",
		"candidate", "leader", "down"),
	core("term", "its current term", (*raft.Raft).Term),
	core("vote", "its vote in this term", (*raft.Raft).Vote),
	core("leader", "the leader that it knows", (*raft.Raft).Leader),
	core("commit", "its commit index", (*raft.Raft).Commit),
	core("applied", "index of the last entry that it applied", (*raft.Raft).Applied),
	core("leaderTimeout", "ticks until it starts an election if it hears from no leader; can be set", (*raft.Raft).ElectionIn).settable(
		func(s *stage, i int, v value) error {
			n, err := s.running(i)
			if err == nil {
				n.Core().SetElectionIn(int(min(v.number, maxTicks)))
			}
			return err
		}),
	sure("clock", "rate of its clock in percent; can be set, up to 1000",
		func(s *stage, i int) int { return s.clock[i] }).settable(func(s *stage, i int, v value) error {
		if v.number > maxClock {
			return fmt.Errorf("a clock rate must be at most %d percent", maxClock)
		}
		s.clock[i] = int(v.number)
		return nil
	}),
	lookField("alive", "its process exists", func(n sim.Look) bool { return n.Alive }),
	lookField("paused", "its process is paused", func(n sim.Look) bool { return n.Paused }),
	lookField("lives", "number of times it was started", func(n sim.Look) int { return n.Processes }),
	lookField("error", "why its last process exited by itself, or none", func(n sim.Look) string { return reason(n.Died) }),

	core("log.firstIndex", "index of the first entry in its log", func(r *raft.Raft) uint64 { return r.BaseIndex() + 1 }),
	core("log.lastIndex", "index of its last entry", (*raft.Raft).LastIndex),
	core("log.lastTerm", "term of its last entry", func(r *raft.Raft) uint64 { return r.Status().LastTerm }),
	entries("terms", "the terms of its entries, even if it is down",
		func(e raft.Entry) string { return strconv.FormatUint(e.Term, 10) }),
	entries("commands", "the values that its entries write", func(e raft.Entry) string {
		if e.Type != raft.EntryCommand {
			return ""
		}
		return content(e)
	}),
	{name: "log.#", kind: kindText, doc: "an entry: its value, no-op, configuration or none", words: indexes,
		get: func(s *stage, i int, arg string) (value, error) {
			index, _ := strconv.ParseUint(arg, 10, 64) // validated by the parser
			e, found := s.hand.Entry(i, index)
			if !found {
				return text(""), nil
			}
			return text(content(e)), nil
		}},

	configuration("voters", "its voters; in a joint configuration those of Cnew",
		func(c raft.Configuration) []raft.NodeID { return c.Voters }),
	configuration("outgoing", "the voters of Cold in a joint configuration",
		func(c raft.Configuration) []raft.NodeID { return c.Outgoing }),
	configuration("learners", "the learners", func(c raft.Configuration) []raft.NodeID { return c.Learners }),
	configuration("readOnly", "the read-only peers", func(c raft.Configuration) []raft.NodeID { return c.ReadOnly }),
	configuration("members", "all members, of any role", func(c raft.Configuration) []raft.NodeID { return c.Members() }),
	configuration("joint", "the configuration is joint (Cold,new)", func(c raft.Configuration) bool { return c.Joint() }),
	core("config.index", "index of the configuration's log entry", (*raft.Raft).ConfigurationIndex),
	core("config.committed", "the node knows that the configuration is committed",
		func(r *raft.Raft) bool { return r.ConfigurationIndex() <= r.Commit() }),

	core("snapshot.index", "index of its latest snapshot", func(r *raft.Raft) uint64 { return r.LatestSnapshot().Index }),
	core("snapshot.chunks", "number of chunks in its latest snapshot", func(r *raft.Raft) uint64 { return r.LatestSnapshot().Chunks }),
	core("snapshot.received", "chunks received so far of an incoming snapshot",
		func(r *raft.Raft) uint64 { return r.ReceivedSnapshot().Next }),

	typedField("stateMachine.hash", "hash of its state", func(s *stage, i int) (string, error) {
		n, err := s.running(i)
		if err != nil {
			return "", err
		}
		return fsm.HashText(n.Status().StateHash), nil
	}),
	{name: "stateMachine.*", kind: kindText, doc: "the value of a key; plain commands write `data`",
		words: keys, get: stored},

	{name: "lists.*", kind: kindList, doc: "the values in a list of session-bound items",
		words: func(*stage, int) []string { return nil }, get: items},

	peer("match", "last entry that a peer is known to have", func(p raft.PeerProgress) uint64 { return p.Match }),
	peer("next", "next entry to send to the peer", func(p raft.PeerProgress) uint64 { return p.Next }),
	peer("state", "probe, replicate or snapshot", func(p raft.PeerProgress) string { return p.State }).oneOf("probe",
		"replicate", "snapshot"),
	peer("inFlight", "unacknowledged appends", func(p raft.PeerProgress) int { return p.InFlight }),
	core("upstream", "on a read-only peer: the node that it replicates from",
		func(r *raft.Raft) raft.NodeID { return r.Status().Upstream }),

	lookField("disk.term", "the term that is durable", func(n sim.Look) uint64 { return n.Durable.Term }),
	lookField("disk.vote", "the vote that is durable", func(n sim.Look) raft.NodeID { return n.Durable.Vote }),
	lookField("disk.lastIndex", "index of the last entry that is durable", func(n sim.Look) uint64 { return n.Durable.Last }),
	lookField("disk.hangs", "its process waits for its disk", func(n sim.Look) bool { return n.Hangs }),
	lookField("disk.full", "its disk is full; can be set", func(n sim.Look) bool { return n.Full }).settable(
		func(s *stage, i int, v value) error {
			s.hand.Fill(i, v.flag)
			return nil
		}),
}

var clusterFields = []field{
	sure("hasLeader", "a running node is leader", func(s *stage, _ int) bool { return s.leader() >= 0 }),
	sure("leader", "the running leader of the latest term", func(s *stage, _ int) []int {
		if l := s.leader(); l >= 0 {
			return []int{l}
		}
		return nil
	}),
	sure("leaders", "all nodes that are leader, of any term", func(s *stage, _ int) (found []int) {
		for i := range s.hand.Len() {
			if role(s.hand.Look(i)) == "leader" {
				found = append(found, i)
			}
		}
		return found
	}),
	highest("term", "the latest term of a running node", (*raft.Raft).Term),
	highest("commit", "the highest commit index of a running node", (*raft.Raft).Commit),
	sure("members", "all members, according to the latest leader",
		func(s *stage, _ int) []raft.NodeID { return s.hand.Members().Members() }),
	sure("voters", "all voters, according to the latest leader", func(s *stage, _ int) []raft.NodeID { return s.hand.Members().Voters }),
	typedField("down", "the nodes that are not running",
		func(s *stage, _ int) ([]int, error) { return s.part(part{text: "down", node: -1}) }),
	sure("time", "ticks since the beginning", func(s *stage, _ int) int { return s.hand.Ticks() }),
}

// highest returns a field for the maximum of a value over all running nodes.
func highest(name, doc string, of func(*raft.Raft) uint64) field {
	return sure(name, doc, func(s *stage, _ int) (most uint64) {
		for i := range s.hand.Len() {
			if n := s.hand.Look(i); n.Alive {
				most = max(most, of(n.Replica.Core()))
			}
		}
		return most
	})
}

var messageFields = []field{
	sure("count", "messages in flight, including held ones", func(s *stage, _ int) int { return len(s.hand.Flights()) }),
	sure("held", "messages held", func(s *stage, _ int) (held int) {
		for _, f := range s.hand.Flights() {
			if f.Held {
				held++
			}
		}
		return held
	}),
	{name: "*", kind: kindNumber, doc: "messages of one kind: `messages.append`", words: kinds,
		get: func(s *stage, _ int, arg string) (value, error) {
			kind, ok := messageKind(arg)
			if !ok {
				return value{}, fmt.Errorf("unknown message kind %q", arg)
			}
			return valueOf(len(s.matching(filter{kind: kind}))), nil
		}},
}

// answer returns a field of a client's latest response.
func answer[T any](name, doc string, of func(*response) T) field {
	return typedField("lastResponse."+name, doc, func(s *stage, i int) (v T, err error) {
		r := s.clients[i].last
		if r == nil {
			return v, fmt.Errorf("%s has no response yet", s.clients[i].name)
		}
		return of(r), nil
	})
}

var clientFields = []field{
	sure("pending", "its unanswered requests", func(s *stage, i int) int { return len(s.clients[i].waiting) }),
	sure("session", "its session, or 0", func(s *stage, i int) uint64 { return s.clients[i].session }),
	answer("ok", "its latest request succeeded", func(r *response) bool { return r.err == nil && r.refusal() == "" }),
	answer("value", "what it read, or none", func(r *response) string { return r.result.Value }),
	answer("error", "why it failed, or none", (*response).refusal),
	answer("revision", "index of the entry that wrote the value", func(r *response) uint64 { return r.result.Revision }),
	answer("index", "last entry that the responding node had applied", func(r *response) uint64 { return r.result.Index }),
	answer("node", "the node that responded", func(r *response) raft.NodeID { return r.result.Node }),
	answer("repeated", "the command had been applied before", func(r *response) bool { return r.result.Repeated }),
	answer("byLease", "the read was served under a leader's lease", func(r *response) bool { return r.result.Lease }),
}

// later returns a field for a setting that can be changed. A change affects only processes that start afterward.
func later(name, doc string) field {
	k := clusterSettings[slices.IndexFunc(clusterSettings, func(k setting) bool { return k.name == name })]
	return sure(name, doc, func(s *stage, _ int) (n int) {
		s.hand.Configure(func(o *sim.ManualOptions) { n = *k.at(o).(*int) })
		return n
	}).settable(func(s *stage, _ int, v value) error {
		if v.number < uint64(k.least) || v.number > uint64(k.most) {
			return fmt.Errorf("%s must be from %d to %d, not %d", name, k.least, k.most, v.number)
		}
		s.hand.Configure(func(o *sim.ManualOptions) { k.set(o, int(v.number)) })
		return nil
	})
}

var settingFields = []field{
	later("maxLeaderTicks", "after how many ticks a leader steps down; 0: no limit"),
	later("leaseDrift", "maximum clock rate difference for lease reads, in percent; 0 disables leases"),
	later("promotionLag", "how many entries a learner may be behind and still be promoted"),
	later("chunkBytes", "approximate size of a snapshot chunk"),
}

// A path is a parsed dotted name, such as leader.term.
type path struct {
	text   string
	column int
	owner  owner
	nodes  selector // for ownerNode
	client int      // for ownerClient; -1 for the client answered last
	field  *field
	arg    string
}

// path parses a dotted name, whose first component may be a comma-separated list of nodes.
func (p *parser) path() path {
	found := path{column: p.column()}
	start := p.at
	for p.at+1 < len(p.tokens) && p.tokens[p.at+1].text == "," {
		found.nodes.parts = append(found.nodes.parts, p.node().parts...)
		p.at++
	}
	p.accept("a")
	p.offerName()
	if !p.more() || p.tokens[p.at].quoted || !strings.Contains(p.tokens[p.at].text, ".") {
		p.wanted("a name such as leader.term")
		return found
	}
	head, rest, _ := strings.Cut(p.tokens[p.at].text, ".")
	switch of := slices.Index(ownerWords, head); {
	case of > 0:
		found.owner = owner(of)
	case head == "lastResponse":
		found.owner, found.client, rest = ownerClient, -1, "lastResponse."+rest
	case slices.Contains(p.clients, head):
		found.owner, found.client = ownerClient, slices.Index(p.clients, head)
	case head == "any":
		found.nodes = selector{parts: []part{{text: "all", node: -1}}, any: true}
	default:
		_, isNode := nodeName(head)
		if !isNode && !slices.Contains(groupNames(), head) && !slices.Contains(p.lets, head) {
			p.refuse(&Error{
				Column: p.column(), Text: fmt.Sprintf("%q is not a valid name: %q is unknown", p.tokens[p.at].text, head),
				Suggestion: plaintext.Nearest(head, append(append(groupNames(), p.clients...), p.lets...)),
			})
		}
		found.nodes.parts = append(found.nodes.parts, p.selects(head).parts...)
	}
	if len(found.nodes.parts) > 0 && found.owner != ownerNode {
		p.fail("%q does not refer to a node", p.tokens[p.at].text)
	}
	var names []string
	for i := range fields(found.owner) {
		f := &fields(found.owner)[i]
		names = append(names, f.name)
		if arg, ok := match(f.name, rest); ok {
			found.field, found.arg = f, arg
			break
		}
	}
	if found.field == nil {
		p.refuse(&Error{Column: p.column() + len(head) + 1, Text: fmt.Sprintf("unknown name %q in %q", rest,
			p.tokens[p.at].text), Suggestion: plaintext.Nearest(rest, names)})
	}
	p.at++
	for _, t := range p.tokens[start:p.at] {
		found.text += t.text
	}
	return found
}

// full returns the field's name with word substituted for its * or #.
func (f *field) full(word string) string {
	return strings.NewReplacer("*", word, "#", word).Replace(f.name)
}

// match reports whether name matches a field's pattern, and returns the text that matched its * or #.
func match(pattern, name string) (arg string, ok bool) {
	at := strings.IndexAny(pattern, "*#")
	if at < 0 {
		return "", pattern == name
	}
	before, after := pattern[:at], pattern[at+1:]
	if len(name) <= len(before)+len(after) || !strings.HasPrefix(name, before) || !strings.HasSuffix(name, after) {
		return "", false
	}
	arg = name[len(before) : len(name)-len(after)]
	if pattern[at] == '#' {
		_, err := strconv.ParseUint(arg, 10, 64)
		return arg, err == nil
	}
	return arg, !strings.Contains(arg, ".")
}

// of returns the indexes of the nodes or the client that a path currently refers to. For other owners it returns one
// placeholder.
func (s *stage) of(p *path) []int {
	switch {
	case p.owner == ownerNode:
		return s.pick(p.nodes)
	case p.owner == ownerClient && p.client < 0:
		return []int{s.lastClient}
	}
	return []int{p.client}
}

// get evaluates a path that must have exactly one value.
func (s *stage) get(p *path) (v value) {
	of := s.of(p)
	if len(of) > 1 {
		s.fail(fmt.Errorf("%s has %d values, but exactly one is needed", p.text, len(of)))
	}
	if s.err == nil {
		v, s.err = p.field.get(s, of[0], p.arg)
	}
	return v
}
