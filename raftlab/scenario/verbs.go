package scenario

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"coup/internal/judge/rules"
	"coup/raftlab/sim"
	"coup/raftnode/fsm"
	"coup/raftnode/raft"
)

// A verb is the first word of a statement, with its syntax and documentation.
type verb struct {
	name  string
	usage []string // its forms, as shown by help and in docs/node/scenarios.md
	help  string
	parse func(*parser) step // parses the rest of the statement
}

// A step executes a parsed statement.
type step func(*stage)

// tickLength is the duration of a tick, used to convert ticks to milliseconds.
const tickLength = 50 * time.Millisecond

// verbs returns all verbs in the order in which help lists them. It is a function to avoid an initialization cycle with
// try, which accepts other verbs.
func verbs() []verb {
	return []verb{
		{"cluster", []string{"cluster of N", "cluster of N with SETTING VALUE {, SETTING VALUE}",
			"cluster of N ... on pebble"},
			"Starts nodes raft-0 to raft-(N-1) on empty disks. Every scenario begins with it.", parseCluster},
		{"new", []string{"new raft-N", "new raft-N read-only from NODES", "new client NAME"},
			"Starts another node on an empty disk, or adds a client. A new node waits to be added as a member.", parseNew},
		{"tick", []string{"tick", "tick N", "tick NODES [N]", "tick bus [N]", "tick until CONDITION [within N]"},
			"Advances every node's clock, then delivers the messages in flight. With NODES, only advances those clocks; with bus, only delivers messages.",
			parseTick},
		{"check", []string{"check CONDITION"}, "Fails the scenario unless the condition holds.", parseCheck},
		{"client", []string{
			"client [NAME] VALUE {VALUE} [at NODE]", "client [NAME] write KEY VALUE | cas KEY OLD NEW | delete KEY",
			"client [NAME] write KEY VALUE [with session] {and WRITE | and delete KEY}",
			"client [NAME] if KEY is VALUE {and KEY is VALUE} then WRITE {and WRITE}",
			"client [NAME] watch KEY [after N] | enlist LIST VALUE | delist LIST",
			"client [NAME] read [KEY] [by lease | by follower | stale]",
			"client [NAME] read keys under PREFIX [N] [by follower] | read more keys [N]",
			"client [NAME] open session [for N ticks] | close session | retry [N]",
			"client [NAME] add NODES [as learner | as read-only] {and CHANGE}",
			"client [NAME] remove | promote | demote NODES {and CHANGE}",
			"client [NAME] transfer to NODE | step down | snapshot | truncate",
		}, "Sends a request to the leader, or to the node named after `at`. Plain words are commands that each write the key data, in order. `retry` resends the latest command, or the Nth command of the session. Operations joined by `and` form one transaction. A key written `with session` is deleted when the client's session ends, as is the client's item in a list. `read keys` returns each key with its value and the entry that wrote it, as in `k=1@7`. `watch` waits for changes after entry N, or after the last change that the client received. If a request is rejected immediately, the scenario fails; see try.",
			parseClient},
		{"try", []string{"try STATEMENT [expecting TEXT]"},
			"Runs a statement that must fail, with an error that contains the text.", parseTry},
		{"perhaps", []string{"perhaps STATEMENT"}, "Runs a statement that is allowed to fail, because only a bug would let it succeed.",
			parsePerhaps},
		{"set", []string{"set NAME to VALUE"}, "Changes a value: see `help names`.", parseSet},
		{"let", []string{"let WORD be NAME", "let WORD be NODES"}, "Gives a name to a value, or to some nodes.", parseLet},
		{"campaign", []string{"campaign NODES"},
			"Expires the election timeout of nodes and ticks their clocks, so that they start an election.", parseCampaign},

		{"cut", []string{"cut NODES from NODES", "cut NODES to NODES"},
			"Cuts links in both directions (from) or in one direction (to). Messages in flight on those links are lost.", func(p *parser) step { return p.links(true) }},
		{"isolate", []string{"isolate NODES"}, "Partitions each node from all others.", parseIsolate},
		{"partition", []string{"partition NODES | NODES {| NODES}"}, "Cuts all links between the groups.", parsePartition},
		{"heal", []string{"heal", "heal NODES from NODES", "heal NODES to NODES"},
			"Restores links. `heal` alone restores all links and removes all message rules.", parseHeal},
		{"drop", messageUsage("drop"),
			"Drops messages: the oldest in flight, all in flight, the next ones sent, or every future one.",
			treating(sim.Delivery{Drop: true}, (*sim.ManualCluster).Drop)},
		{"hold", messageUsage("hold"), "Holds messages back until `deliver` or `release`.",
			treating(sim.Delivery{Hold: true}, func(h *sim.ManualCluster, n uint64) { h.Hold(n, true) })},
		{"duplicate", messageUsage("duplicate"), "Makes messages arrive twice.",
			treating(sim.Delivery{Twice: true}, (*sim.ManualCluster).Duplicate)},
		{"delay", []string{"delay next [N] MESSAGES by N", "delay every MESSAGES by N"}, "Makes messages take N more ticks.",
			parseDelay},
		{"deliver", []string{"deliver MESSAGES", "deliver [Nth] [last] MESSAGES", "deliver all [MESSAGES]"},
			"Delivers matching messages, including held ones: the oldest, the Nth, the last, the Nth from last, or all until none remain. Examples of MESSAGES are `append`, `append from 0 to 1` and `append among 0,1`.",
			parseDeliver},
		{"release", []string{"release [MESSAGES]"}, "Lets held messages arrive.", parseRelease},
		{"give", []string{"give up NODES to NODES", "give up oldest NODES to NODES"},
			"Times out all unanswered requests, or only the oldest.", parseGiveUp},

		{"crash", []string{"crash NODES [keeping N]", "crash NODES before WRITE", "crash NODES after WRITE"},
			"Kills processes. Unfinished disk writes are lost, except for the first N. With before or after, kills a process at its next matching write, just before or just after the write becomes durable.",
			parseCrash},
		{"start", []string{"start NODES"}, "Starts nodes that are down.", toEach((*sim.ManualCluster).Start)},
		{"wipe", []string{"wipe NODES"}, "Empties the disks of nodes that are down. They then wait to become members.",
			toEach((*sim.ManualCluster).Wipe)},
		{"pause", []string{"pause NODES"}, "Freezes processes. Messages to them wait.", toEach((*sim.ManualCluster).Pause)},
		{"resume", []string{"resume NODES"}, "Lets paused processes continue.", toEach((*sim.ManualCluster).Resume)},
		{"fail", []string{"fail WRITE of NODE [keeping it]"},
			"Makes the next matching write fail, which stops the node. The write is lost entirely or, with `keeping it`, is fully durable.", parseFail},
		{"hang", []string{"hang WRITE of NODE"},
			"Blocks the next matching write until `flush`. The node waits for the write, and a crash loses it.", parseHang},
		{"flush", []string{"flush NODES"}, "Completes blocked disk writes, so that all writes are durable.",
			func(p *parser) step { return p.each(func(s *stage, i int) { s.hand.Flush(i) }) }},
		{"corrupt", []string{"corrupt NODES"}, "Flips a bit on the disks of nodes that are down.", toEach(corrupt)},

		{"print", []string{"print", "print nodes | messages | logs", "print NAME"},
			"Prints all or part of the simulation's state. Following lines that begin with > give the expected output.",
			parsePrint},
		{"expect", []string{"expect violation CHECK"}, "Ends the scenario, which passes only if it violated this invariant.",
			parseExpect},
		{"end", []string{"end without healing"}, "Ends the scenario. Nothing is healed or checked afterwards.", parseEnd},
	}
}

func messageUsage(verb string) []string {
	return []string{verb + " [Nth] [last] MESSAGES", verb + " all MESSAGES", verb + " next [N] MESSAGES",
		verb + " every MESSAGES"}
}

func find(name string) *verb {
	if name == "restart" {
		name = "start"
	}
	all := verbs()
	if i := slices.IndexFunc(all, func(v verb) bool { return v.name == name }); i >= 0 {
		return &all[i]
	}
	return nil
}

func verbNames() []string { return each(verbs(), func(v verb) string { return v.name }) }

// each maps a function over a slice.
func each[T, U any](all []T, of func(T) U) (made []U) {
	for _, one := range all {
		made = append(made, of(one))
	}
	return made
}

// A setting is an option of the cluster statement.
type setting struct {
	name        string
	least, most int
	doc         string
	at          func(*sim.ManualOptions) any // returns the field, as *int or *uint64
}

func (k setting) set(o *sim.ManualOptions, n int) {
	switch at := k.at(o).(type) {
	case *int:
		*at = n
	case *uint64:
		*at = uint64(n)
	}
}

var clusterSettings = []setting{
	{"seed", 0, math.MaxInt, "seed for all random choices, such as timeouts",
		func(o *sim.ManualOptions) any { return &o.Seed }},
	{"electionTicks", 2, 1000, "minimum election timeout; default 10",
		func(o *sim.ManualOptions) any { return &o.Raft.ElectionTicks }},
	{"heartbeatTicks", 1, 999, "a leader's interval between heartbeats; default 2",
		func(o *sim.ManualOptions) any { return &o.Raft.HeartbeatTicks }},
	{"snapshotEvery", 0, 1 << 30, "entries applied between snapshots; default 0, only on request",
		func(o *sim.ManualOptions) any { return &o.Snapshots.Every }},
	{"snapshotKeep", 0, 1 << 30, "how many applied entries truncation leaves in the log",
		func(o *sim.ManualOptions) any { return &o.Snapshots.Keep }},
	{"snapshotSpare", 0, 1 << 30, "how many entries a leader leaves for peers further behind; default snapshotEvery",
		func(o *sim.ManualOptions) any { return &o.Snapshots.Spare }},
	{"level", fsm.FirstLevel, fsm.LatestLevel,
		"initial feature level of the state machine; 1 matches releases without transactions",
		func(o *sim.ManualOptions) any { return &o.Level }},
	{"chunkBytes", 1, 1 << 20, "approximate size of a snapshot chunk",
		func(o *sim.ManualOptions) any { return &o.Snapshots.ChunkBytes }},
	{"appendBytes", 1, 1 << 20, "maximum bytes of entries in an append, which can always hold one entry; default 1 MiB",
		func(o *sim.ManualOptions) any { return &o.Raft.MaxMessageBytes }},
	{"uncommittedBytes", 1, 1 << 30,
		"maximum bytes of uncommitted commands, beyond which a leader rejects more; default 64 MiB",
		func(o *sim.ManualOptions) any { return &o.Raft.MaxUncommittedBytes }},
	{"inFlightBytes", 1, 1 << 30, "maximum bytes of entries in flight to one node; default 4 MiB",
		func(o *sim.ManualOptions) any { return &o.Raft.MaxInFlightBytes }},
	{"committedBytes", 1, 1 << 30,
		"maximum bytes of committed entries applied in one batch, which can always hold one entry; default 1 MiB",
		func(o *sim.ManualOptions) any { return &o.Raft.MaxCommittedBytes }},
	{"promotionLag", 1, 1 << 30, "how many entries a learner may be behind and still be promoted; default 64",
		func(o *sim.ManualOptions) any { return &o.Raft.PromotionLag }},
	{"keptAnswers", 0, 1 << 20, "maximum number of unacknowledged responses that a session keeps; default 256",
		func(o *sim.ManualOptions) any { return &o.Memory.Answers }},
	{"sessionKeys", 0, 1 << 20, "maximum number of keys bound to a session; default 64",
		func(o *sim.ManualOptions) any { return &o.Memory.Keys }},
	{"keptChanges", 0, 1 << 30, "bytes of recent key changes kept for watches; default 8 MiB",
		func(o *sim.ManualOptions) any { return &o.Memory.ChangeBytes }},
	{"leaseDrift", 0, 50,
		"maximum clock rate difference for lease reads, in percent; default 0, no leases",
		func(o *sim.ManualOptions) any { return &o.Raft.LeaseDrift }},
	{"maxLeaderTicks", 0, 1 << 30, "after how many ticks a leader steps down; default 0, no limit",
		func(o *sim.ManualOptions) any { return &o.Raft.MaxLeaderTicks }},
}

func parseCluster(p *parser) step {
	if p.begun {
		p.at--
		return p.fail("a cluster already exists")
	}
	p.expect("of")
	n := p.number("the number of nodes", 1, maxNodes)
	o := sim.ManualOptions{Nodes: n, Seed: 1}
	if p.accept("with") {
		p.clusterSetting(&o)
		for p.accept(",") {
			p.clusterSetting(&o)
		}
	}
	if p.accept("on") {
		p.expect("pebble")
		o.Store = sim.StorePebble
	}
	p.begun, p.scope.nodes = true, n
	return func(s *stage) { s.fail(s.begin(o)) }
}

func (p *parser) clusterSetting(o *sim.ManualOptions) {
	var names []string
	for _, k := range clusterSettings {
		names = append(names, k.name)
		if p.accept(k.name) {
			k.set(o, p.number(k.name, k.least, k.most))
			return
		}
	}
	if !p.accept("atMaxLeaderTicks") {
		p.wanted("a setting", append(names, "atMaxLeaderTicks")...)
	}
	switch {
	case p.accept("step-down"):
		o.Raft.AtMaxLeaderTicks = raft.StepDown
	case p.accept("exit"):
		o.Raft.AtMaxLeaderTicks = raft.Exit
	default:
		p.wanted("step-down or exit", "step-down", "exit")
	}
}

func parseNew(p *parser) step {
	if p.accept("client") {
		name := p.newName("the name of a client")
		if slices.Contains(p.clients, name) || slices.Contains(p.lets, name) {
			p.at--
			return p.fail("%q already exists", name)
		}
		p.clients = append(p.clients, name)
		return func(s *stage) { s.newClient(name) }
	}
	next := name(p.scope.nodes)
	if !p.accept(next) && !p.accept(strings.TrimPrefix(next, "raft-")) {
		return p.wanted(fmt.Sprintf("%s, the next node, or client", next), next, "client")
	}
	if p.scope.nodes >= maxNodes {
		return p.fail("the cluster already has the maximum of %d nodes", maxNodes)
	}
	var upstreams *selector
	if p.accept("read-only") {
		p.expect("from")
		from := p.nodes()
		upstreams = &from
	}
	p.scope.nodes++
	return func(s *stage) {
		var from []raft.NodeID
		if upstreams != nil {
			from = s.ids(*upstreams)
		}
		if s.err == nil {
			s.addClock()
			s.fail(s.hand.Join(upstreams != nil, from))
		}
	}
}

// defaultWithin is the default limit of "tick until", in ticks.
const defaultWithin = 500

func parseTick(p *parser) step {
	if p.accept("until") {
		c := p.condition()
		within := defaultWithin
		if p.accept("within") {
			within = p.number("a number of ticks", 0, maxTicks)
		}
		return func(s *stage) { s.until(c, within) }
	}
	tick := (*stage).tick
	switch {
	case p.accept("bus"):
		tick = func(s *stage) { s.hand.Bus() }
	case p.isSelector() && (!p.isNumber() || len(p.tokens) > p.at+1):
		// A single number is a tick count. Two numbers are a node and a tick count.
		nodes := p.nodes()
		tick = func(s *stage) { s.each(nodes, s.tickNode) }
	}
	n := 1
	if p.more() && !p.peek("expecting") {
		n = p.number("a number of ticks", 1, maxTicks)
	}
	return func(s *stage) {
		for range n {
			if s.broken() || !s.spend() {
				return
			}
			tick(s)
			s.hangUp()
		}
	}
}

func parseCheck(p *parser) step {
	c := p.condition()
	return func(s *stage) {
		if ok, instead := s.holds(c); !ok {
			s.fail(&Error{Column: 1, Text: instead, State: s.state()})
		}
	}
}

// canFail returns the verbs that may follow try or perhaps.
func canFail() []string {
	return slices.DeleteFunc(verbNames(), func(v string) bool {
		return v == "cluster" || v == "try" || v == "perhaps" || v == "end" || v == "expect"
	})
}

// fallible parses the statement after try or perhaps.
func (p *parser) fallible() step {
	if !p.more() {
		return p.wanted("a statement", canFail()...)
	}
	v := find(p.tokens[p.at].text)
	if v == nil || !slices.Contains(canFail(), v.name) {
		return p.wanted("a verb that can fail", canFail()...)
	}
	p.at++
	return v.parse(p)
}

func parseTry(p *parser) step {
	do := p.fallible()
	expected := ""
	if p.accept("expecting") {
		var words []string
		for p.more() {
			words = append(words, p.word("a text"))
		}
		if expected = strings.Join(words, " "); expected == "" {
			return p.wanted("a part of the error")
		}
	}
	return func(s *stage) {
		s.trying = true
		do(s)
		s.trying = false
		switch err := s.wrong(); {
		case err == nil:
			s.fail(errors.New("it succeeded, but was expected to fail"))
		case !strings.Contains(err.Error(), expected):
			s.fail(fmt.Errorf("it fails with %q, which does not contain %q", err, expected))
		}
	}
}

func parsePerhaps(p *parser) step {
	if p.more() && p.tokens[p.at].text == "check" {
		return p.fail("perhaps cannot be used with check, which would then check nothing")
	}
	do := p.fallible()
	return func(s *stage) {
		do(s)
		_ = s.wrong() // the statement is allowed to fail
	}
}

func parseSet(p *parser) step {
	target := p.path()
	if p.err != nil {
		return nil
	}
	if target.field.set == nil {
		return p.refuse(&Error{Column: target.column, Text: fmt.Sprintf("%s cannot be set; these can: %s", target.text,
			strings.Join(settable(), ", "))})
	}
	p.expect("to")
	to := p.operand(target.field.kind)
	return func(s *stage) {
		v := s.value(to)
		for _, i := range s.of(&target) {
			if s.err == nil {
				s.fail(target.field.set(s, i, v))
			}
		}
	}
}

// settable returns the names of the fields that can be set.
func settable() (names []string) {
	for _, f := range nodeFields {
		if f.set != nil {
			names = append(names, "NODE."+f.name)
		}
	}
	for _, f := range settingFields {
		names = append(names, "settings."+f.name)
	}
	return names
}

func parseLet(p *parser) step {
	word := p.newName("a word to use as the name")
	if slices.Contains(p.clients, word) {
		p.at--
		return p.fail("%q is a client", word)
	}
	p.expect("be")
	remember := func() {
		if !slices.Contains(p.lets, word) {
			p.lets = append(p.lets, word)
		}
	}
	if p.isSelector() && !p.looksLikePath() {
		nodes := p.nodes()
		remember()
		return func(s *stage) { s.lets[word] = nodeSet(s.pick(nodes)...) }
	}
	from := p.path()
	remember()
	return func(s *stage) { s.lets[word] = s.get(&from) }
}

func parsePrint(p *parser) step {
	p.offer("nodes", "messages", "logs")
	p.offerName()
	switch {
	case !p.more():
		return func(s *stage) { s.out.WriteString(s.state()) }
	case p.accept("nodes"):
		return func(s *stage) { s.printNodes(&s.out) }
	case p.accept("messages"):
		return func(s *stage) { s.printMessages(&s.out) }
	case p.accept("logs"):
		return func(s *stage) { s.printLogs(&s.out) }
	}
	what := p.path()
	return func(s *stage) {
		for _, i := range s.of(&what) {
			v, err := what.field.get(s, i, what.arg)
			if s.fail(err); s.err != nil {
				return
			}
			fmt.Fprintf(&s.out, "%s is %s\n", s.whose(what, i), v)
		}
	}
}

func parseExpect(p *parser) step {
	p.expect("violation")
	check := p.word("a check such as I16")
	if !slices.Contains(checks, check) {
		p.at--
		return p.wanted("a check such as I16", checks...)
	}
	return func(s *stage) { s.expected = check }
}

// checks lists the names that "expect violation" accepts: Raft's rules and some of the simulator's own checks.
var checks = func() []string {
	var names []string
	for _, r := range rules.All() {
		if r.Kind == rules.Safety || r.Kind == rules.Liveness {
			names = append(names, r.Name)
		}
	}
	return append(names, "stale", "orders", "disk", "node")
}()

func parseEnd(p *parser) step {
	p.expect("without")
	p.expect("healing")
	return func(s *stage) { s.unhealed = true }
}
