package sim

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"coup/raftnode/actionlog"
	"coup/raftnode/fsm"
	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
	"coup/raftnode/replica"
)

// A Script records the inputs to the nodes of a simulated run as lines of the scenario language (see package scenario).
// Playing the lines on a ManualCluster reproduces the run. Node n1 is called raft-0 in the script. Recording does not
// affect the run, and it stops when Settle begins.
//
// Lost messages are not recorded, because under manual control a message arrives only when a line delivers it. Link
// failures and clock rates are not recorded either, because the order of the lines captures their effects.
type Script struct {
	lines    []string
	over     bool
	turns    []int             // by node: index in lines of the slot before its latest input
	hangs    []bool            // by node: the script has made its disk hang
	since    []time.Duration   // by node: when the hanging write was issued
	unsure   int               // writes that the crashing node could lose on replay
	flights  map[lane][]uint64 // IDs of the messages in flight, oldest first
	sessions map[uint64]string // by session: the client that opened it
	opened   int               // number of requests to open a session
	sequence uint64            // sequence number of the latest session command
}

// A lane is the sender, receiver and type by which a script line selects a message.
type lane struct {
	from, to int
	kind     raft.MessageType
}

// Lines returns the script so far. The first line creates the cluster.
func (s *Script) Lines() []string {
	return slices.DeleteFunc(slices.Clone(s.lines), func(line string) bool { return line == "" })
}

// begin writes the line that creates the cluster. It is called after the nodes have started.
func (s *Script) begin(w *World) {
	if s == nil {
		return
	}
	p := &w.operators
	settings := []string{fmt.Sprintf("seed %d", w.options.Seed)}
	for _, x := range []struct {
		name         string
		is, standard int
	}{
		{"electionTicks", w.options.ElectionTicks, 10},
		{"heartbeatTicks", w.options.HeartbeatTicks, 2},
		{"snapshotEvery", int(p.snapshots.Every), 0},
		{"snapshotKeep", int(p.snapshots.Keep), 0},
		{"snapshotSpare", int(p.snapshots.Spare), 0},
		{"chunkBytes", p.snapshots.ChunkBytes, 0},
		{"level", int(w.firstLevel()), fsm.FirstLevel},
		{"keptAnswers", p.memory.Answers, 0},
		{"sessionKeys", p.memory.Keys, 0},
		{"promotionLag", p.raft.PromotionLag, 0},
		{"uncommittedBytes", p.raft.MaxUncommittedBytes, 0},
		{"appendBytes", p.raft.MaxMessageBytes, 0},
		{"inFlightBytes", p.raft.MaxInFlightBytes, 0},
		{"committedBytes", p.raft.MaxCommittedBytes, 0},
		{"leaseDrift", w.ambientFault.drift, 0},
		{"maxLeaderTicks", p.raft.MaxLeaderTicks, 0},
	} {
		if x.is != x.standard {
			settings = append(settings, fmt.Sprintf("%s %d", x.name, x.is))
		}
	}
	if p.raft.MaxLeaderTicks > 0 && p.raft.AtMaxLeaderTicks == raft.Exit {
		settings = append(settings, "atMaxLeaderTicks exit")
	}
	line := fmt.Sprintf("cluster of %d with %s", w.options.Nodes, strings.Join(settings, ", "))
	if w.options.Store == StorePebble {
		line += " on pebble"
	}
	s.lines = []string{line}
	s.turns, s.hangs = make([]int, stride), make([]bool, stride)
	s.since = make([]time.Duration, stride)
	s.flights, s.sessions = map[lane][]uint64{}, map[uint64]string{}
}

// end stops recording, before the world is healed.
func (s *Script) end() {
	if s != nil {
		s.over = true
	}
}

// off reports whether recording is disabled.
func (s *Script) off() bool { return s == nil || s.over || len(s.lines) == 0 }

func (s *Script) add(format string, args ...any) {
	if !s.off() {
		s.lines = append(s.lines, fmt.Sprintf(format, args...))
	}
}

// input records an input that may start a node's turn.
func (s *Script) input(n *node, format string, args ...any) {
	if s.off() {
		return
	}
	s.turns[n.index] = len(s.lines)
	s.lines = append(s.lines, "") // slot for a fault that affects the turn's writes
	s.add(format, args...)
}

// ticks records a tick.
func (s *Script) ticks(n *node) {
	if !s.off() {
		s.input(n, "tick %d 1", n.index)
	}
}

// ticked replaces a tick that started an election with a campaign line, so that a replay need not wait for the timeout.
func (s *Script) ticked(n *node, before raft.Role, term uint64) {
	if s.off() || !n.alive() {
		return
	}
	c := n.replica.Core()
	began := c.Role() != before || c.Term() != term
	if began && (c.Role() == raft.PreCandidate || c.Role() == raft.Candidate || before == raft.Follower &&
		c.Role() == raft.Leader) {
		s.lines[s.turns[n.index]+1] = fmt.Sprintf("campaign %d", n.index)
	}
}

// waits records that the node's latest turn is waiting for a write, as a hanging disk.
func (s *Script) waits(n *node) {
	if s.off() || s.hangs[n.index] {
		return
	}
	s.lines[s.turns[n.index]] = fmt.Sprintf("hang write of %d", n.index)
	s.hangs[n.index], s.since[n.index] = true, n.world.now
}

// flushes records that a node's hanging writes have become durable.
func (s *Script) flushes(n *node) {
	if s.off() || !s.hangs[n.index] {
		return
	}
	s.hangs[n.index] = false
	s.input(n, "flush %d", n.index)
}

// crashes records a crash. Some writes that are not yet durable may survive it; see crashed.
func (s *Script) crashes(n *node) {
	if s.off() {
		return
	}
	if n.cursor > n.world.now {
		s.waits(n)
	}
	// On replay, these messages are sent even though here they were not. Nothing delivers them, but they count as in
	// flight.
	left := 0
	switch n.doom {
	case doomAtOnce:
		left = n.early
	case doomBetweenMessages:
		left = len(n.said)
	}
	for _, x := range n.said[:left] {
		if x.packet != nil {
			s.leaves(x.packet)
		}
	}
	since := n.world.now
	if s.hangs[n.index] {
		since = s.since[n.index]
	}
	s.unsure = 0
	for _, x := range n.disk.journal {
		if x.durable > since {
			s.unsure++
		}
	}
	s.hangs[n.index] = false
	s.add("crash %d", n.index)
}

// crashed amends the latest crash line with the number of hanging writes that survived, given the number lost.
func (s *Script) crashed(n *node, lost int) {
	if s.off() {
		return
	}
	last := len(s.lines) - 1
	switch turn := s.turns[n.index]; {
	case s.lines[last] == fmt.Sprintf("crash %d", n.index) && s.unsure > lost:
		s.lines[last] += fmt.Sprintf(" keeping %d", s.unsure-lost)
	case s.lines[turn] == fmt.Sprintf("fail write of %d", n.index) && lost == 0:
		s.lines[turn] += " keeping it"
	}
}

// dies records the failed write that made a node exit, if that was the cause.
func (s *Script) dies(n *node, err error) {
	if s.off() || !errors.Is(err, errSync) {
		return
	}
	s.lines[s.turns[n.index]] = fmt.Sprintf("fail write of %d", n.index)
	s.hangs[n.index] = false
}

// leaves tracks an outgoing message. It adds no line, since nodes send messages on their own.
func (s *Script) leaves(p *packet) {
	if s.off() || p.to < 0 {
		return
	}
	on := lane{p.from, p.to, p.m.Type}
	s.flights[on] = append(s.flights[on], p.m.ID)
}

// which returns the selector for a packet, counting from the newest message in its lane, and marks the packet as no
// longer in flight.
func (s *Script) which(p *packet) (words string, found bool) {
	on := lane{p.from, p.to, p.m.Type}
	flights := s.flights[on]
	at := slices.Index(flights, p.m.ID)
	if at < 0 {
		return "", false
	}
	newer := len(flights) - 1 - at
	nth := ""
	switch {
	case newer == 0:
		nth = "last "
	case at == 0:
	default:
		nth = Ordinal(newer+1) + " last "
	}
	s.flights[on] = slices.Delete(flights, at, at+1)
	return fmt.Sprintf("%s%s from %d to %d", nth, MessageWord(p.m.Type), p.from, p.to), true
}

// arrives records the delivery of a packet to n, preceded by a duplication if another copy is still to come.
func (s *Script) arrives(n *node, p *packet) {
	if s.off() {
		return
	}
	if p.copies > 0 {
		if words, found := s.which(p); found {
			on := lane{p.from, p.to, p.m.Type}
			s.add("duplicate %s", words)
			s.flights[on] = append(s.flights[on], p.m.ID, p.m.ID)
		}
	}
	if words, found := s.which(p); found {
		s.input(n, "deliver %s", words)
	}
}

// misses records the delivery of a request to a node that is down, which makes the request fail at its sender.
func (s *Script) misses(r *request) {
	if s.off() || r.to < 0 {
		return
	}
	for on, flights := range s.flights {
		if on.from == r.node.index && on.to == r.to && !on.kind.IsReply() && slices.Contains(flights, r.id) {
			if words, found := s.which(&packet{from: on.from, to: on.to, m: raft.Message{ID: r.id, Type: on.kind}}); found {
				s.input(r.node, "deliver %s", words)
			}
			return
		}
	}
}

func (s *Script) givesUp(r *request) {
	if r.to >= 0 {
		s.input(r.node, "give up oldest %d to %d", r.node.index, r.to)
	}
}

// serves records a client operation.
func (s *Script) serves(n *node, c *call) {
	if s.off() {
		return
	}
	switch command, changes := c.command(); {
	case !changes:
		s.input(n, "client read %s%s at %d", word(c.op.Key), readsBy[c.how], n.index)
	case command.Op == fsm.CAS:
		s.input(n, "client cas %s %s %s at %d", word(command.Key), word(command.Expect), word(command.Value), n.index)
	case command.Op == fsm.Write:
		s.input(n, "client write %s %s at %d", word(command.Key), word(command.Value), n.index)
	default: // transactions and lists cannot be replayed, so substitute another log entry
		s.input(n, "client write %s other at %d", word(cmp.Or(command.Key, "k")), n.index)
	}
}

var readsBy = [...]string{replica.Linearizable: "", replica.Lease: " by lease", replica.Follower: " by follower"}

// word quotes text if necessary, so that it parses as one word.
func word(text string) string {
	if text == "" || strings.ContainsAny(text, " \t\"#,|()[]-") {
		return strconv.Quote(text)
	}
	return text
}

// readsStale records a stale read.
func (s *Script) readsStale(n *node, key string) {
	s.input(n, "client read %s stale at %d", word(key), n.index)
}

// sends records a command of the session client. In the script, each session belongs to a separate client.
func (s *Script) sends(n *node, c *fsm.Command) {
	if s.off() {
		return
	}
	if c.Op == fsm.OpenSession {
		s.opened++
		s.add("new client s%d", s.opened)
		s.input(n, "client s%d open session for %d ticks at %d", s.opened,
			c.TTL*uint64(time.Millisecond)/uint64(n.world.options.Tick), n.index)
		return
	}
	client, known := s.sessions[c.Session]
	switch {
	case !known:
	case c.Sequence == s.sequence:
		s.input(n, "client %s retry at %d", client, n.index)
	default:
		s.sequence = c.Sequence
		s.input(n, "client %s %s at %d", client, changes(c), n.index)
	}
}

// touches records a plain write as a substitute for a command that scenarios cannot express, such as a session
// keep-alive.
func (s *Script) touches(n *node) { s.input(n, "client write k other at %d", n.index) }

// repeats records a late duplicate of an earlier command.
func (s *Script) repeats(n *node, c *fsm.Command) {
	if s.off() {
		return
	}
	if client, known := s.sessions[c.Session]; known {
		s.input(n, "client %s retry %d at %d", client, c.Sequence, n.index)
	}
}

// changes formats a command in the scenario language. List items are represented as keys.
func changes(c *fsm.Command) string {
	switch c.Op {
	case fsm.CAS:
		return fmt.Sprintf("cas %s %s %s", word(c.Key), word(c.Expect), word(c.Value))
	case fsm.Delete, fsm.Delist:
		return "delete " + word(c.Key)
	case fsm.Transact:
		return "write pair/1 new with session and write pair/2 new with session"
	}
	return fmt.Sprintf("write %s %s", word(c.Key), word(c.Value))
}

// sender returns the number of the client that most recently asked to open a session, to be passed to opens.
func (s *Script) sender() int {
	if s == nil {
		return 0
	}
	return s.opened
}

// opens records the session ID that a client received.
func (s *Script) opens(client int, session uint64) {
	if !s.off() {
		s.sessions[session], s.sequence = fmt.Sprintf("s%d", client), 0
	}
}

// orders records an admin command.
func (s *Script) orders(n *node, o order, to raft.NodeID) {
	if o == orderTransfer {
		s.transfers(n, n.world.find(to))
		return
	}
	what := [...]string{orderStepDown: "step down", orderSnapshot: "snapshot", orderTruncate: "truncate"}[o]
	s.input(n, "client %s at %d", what, n.index)
}

func (s *Script) transfers(n *node, to int) {
	if to >= 0 {
		s.input(n, "client transfer to %d at %d", to, n.index)
	}
}

// asks records a membership request.
func (s *Script) asks(n *node, changes []confchange.Change) {
	if s.off() {
		return
	}
	if changes[0].Op == confchange.Move { // scenarios have no addresses, so substitute another log entry
		s.touches(n)
		return
	}
	var parts []string
	for _, c := range changes {
		part := fmt.Sprintf("%s %d", c.Op, n.world.find(c.Node))
		switch c.Op {
		case confchange.AddLearner:
			part = fmt.Sprintf("add %d as learner", n.world.find(c.Node))
		case confchange.AddReadOnly:
			part = fmt.Sprintf("add %d as read-only", n.world.find(c.Node))
		}
		parts = append(parts, part)
	}
	s.input(n, "client %s at %d", strings.Join(parts, " and "), n.index)
}

// starts records a process start. The first start of a joining node also creates the node.
func (s *Script) starts(n *node) {
	switch {
	case s.off():
	case n.life > 0:
		s.input(n, "start %d", n.index)
	case n.readOnly:
		var from []string
		for _, id := range n.upstreams {
			from = append(from, strconv.Itoa(n.world.find(id)))
		}
		s.input(n, "new raft-%d read-only from %s", n.index, strings.Join(from, ","))
	default:
		s.input(n, "new raft-%d", n.index)
	}
}

// started removes the line for a start that failed, for example on a corrupt disk, or records that the new process is
// waiting for a write.
func (s *Script) started(n *node, err error) {
	switch {
	case s.off() || n.world.failure != nil:
	case err != nil:
		s.lines[s.turns[n.index]+1] = ""
	case n.waits:
		s.waits(n)
	}
}

// happens records any other event on a node.
func (s *Script) happens(n *node, what string) { s.add("%s %d", what, n.index) }

func (s *Script) fills(n *node, full bool) { s.add("set %d.disk.full to %t", n.index, full) }

// pauses and resumes record only actual transitions, since a process can be paused for two reasons at once.
func (s *Script) pauses(n *node) {
	if n.frozen != n.stalled {
		s.add("pause %d", n.index)
	}
}

func (s *Script) resumes(n *node) {
	if !n.frozen && !n.stalled {
		s.input(n, "resume %d", n.index)
	}
}

// Ordinal formats n as an English ordinal, such as "2nd" or "3rd".
func Ordinal(n int) string {
	switch {
	case n%100 >= 11 && n%100 <= 13:
	case n%10 == 1:
		return fmt.Sprintf("%dst", n)
	case n%10 == 2:
		return fmt.Sprintf("%dnd", n)
	case n%10 == 3:
		return fmt.Sprintf("%drd", n)
	}
	return fmt.Sprintf("%dth", n)
}

// MessageWord returns the name of a message type in the scenario language.
func MessageWord(t raft.MessageType) string {
	switch t {
	case raft.MsgSnapshot:
		return "chunk"
	case raft.MsgSnapshotReply:
		return "chunk-reply"
	}
	return actionlog.TypeName(t)
}
