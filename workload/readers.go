package workload

import (
	"math/rand/v2"
	"slices"
	"time"

	"coup/history"
)

// The pace of readers is measured in ticks. A tick is the mean time between two operations of the load, so readers at
// most double its rate, and add a tenth while the cluster is calm.
const (
	urgentTicks     = 2  // between reads at a node just after an event, and between reads of its audit
	faultedTicks    = 10 // between reads at a node that is under a fault
	outageTicks     = 15 // between reads at each node during a long outage
	backgroundTicks = 10 // between background reads, which no event triggers
	stallTicks      = 25 // without an acknowledged change, after which the cluster counts as stalled
)

const (
	urgentTime = 1500 * time.Millisecond // for which a node is read at the highest rate after an event
	// electionTime is how long into a stall all nodes are read at the highest rate. Any of them may be the next leader.
	electionTime = 3 * time.Second
	// blockedTime is how long a read may be in flight before another is sent to the same node.
	blockedTime = 400 * time.Millisecond
	// retryTime is how long a change must take to count as delayed. TCP does not retransmit sooner.
	retryTime = 200 * time.Millisecond
	// freezePause is the minimum time between two freezes that no fault triggered. It limits the number of keys.
	freezePause = 2 * time.Second

	recentKeys     = 10 // number of most recently written keys to track
	maxPerNode     = 3  // maximum reads in flight at one node
	reservedSlots  = 2  // readers that are kept free for the first read after an event
	auditedLatest  = 50 // most recently written keys in an audit
	auditedDeleted = 30 // deleted keys in an audit
	auditedOthers  = 50 // keys in an audit that are chosen at random from the whole run
	auditedDelayed = 20 // keys in an audit whose change was delayed
)

// readers adds read-only clients to a load, and directs them to the nodes and keys that are most likely to reveal bugs:
//
//   - A deposed leader may serve stale data. The most recently written key is read continuously at a node under a
//     fault, so a read is also waiting in the node's socket when it resumes from a pause.
//   - A new leader or a restarted node may serve reads before it has applied its log. While writes stall, the most
//     recently written keys are read at every node. Those keys are frozen, so that no later write hides a loss.
//   - A node that recovers from its disk or from a snapshot may lose, corrupt or resurrect keys. It gets an audit: a
//     series of reads of changed, deleted and old keys, and of those whose change was delayed.
//
// Readers write in two cases. They send a write to a leader that a fault has just hit, which leaves an uncommitted
// entry in its log. And since the writers may all be blocked at that leader, they send one to the first node that
// serves during a stall. Without a newer write, the deposed leader's data could not be stale.
type readers struct {
	Load
	base   *pace
	target target
	random *rand.Rand
	slots  *slots
	tick   time.Duration

	nodes      []string
	state      map[string]*nodeState
	leader     string
	inFlight   map[int]probe // by process
	next       time.Duration // earliest time of the next operation by any reader
	background time.Duration // when the next background read is due

	recent  []string              // keys whose change was acknowledged last, newest first
	frozen  []string              // recent, as it was at the last freezes, newest first
	all     []string              // keys that may have been changed, in the order of the first one
	known   map[string]bool       // the keys in all
	deleted []string              // the latest keys that were deleted and not written again, oldest first
	delayed []string              // the latest keys whose change was slow or got no response, oldest first
	invoked map[int]time.Duration // when each ordinary client sent its operation

	lastChange time.Duration // when a change was last acknowledged
	usualGap   time.Duration // moving average of the time between two such changes
	stalled    bool
	stalledAt  time.Duration
	frozenAt   time.Duration
}

// target describes a workload's objects for the readers.
type target struct {
	read   func(key string) Op
	write  func() Op             // writes a new key; nil if the load has no such operation
	freeze func(keys []string)   // nil if a write never hides an earlier one
	ended  func(history.Event)   // receives the completion of a write; nil if write is nil
	spared func(key string) bool // selects keys that are saved for the final reads; may be nil
}

// spares reports whether audits and background reads must leave a key alone.
func (t target) spares(key string) bool { return t.spared != nil && t.spared(key) }

// nodeState is the readers' view of a node.
type nodeState struct {
	faults      int  // active faults that target it
	down        bool // it does not respond to status requests
	urgentUntil time.Duration
	fresh       bool // an event has happened since the last read was sent
	open        int  // operations of readers in flight
	last        time.Duration
	serving     bool // its last read succeeded
	audit       []string
	wantsWrite  bool
	wrote       time.Duration
}

// probe is an operation of a reader.
type probe struct {
	node    string
	invoked time.Duration
}

// withReaders adds the number of read-only clients in Options.Readers to load. base is the load's pace.
func withReaders(load Load, base *pace, t target) Load {
	o := base.options
	if o.Readers <= 0 {
		return load
	}
	random := rand.New(rand.NewPCG(o.Seed, stream("readers")))
	g := &readers{Load: load, base: base, target: t, random: random, nodes: o.Nodes,
		slots: newSlots(o.Concurrency, o.Readers, o.Nodes, random),
		tick:  max(time.Millisecond, time.Duration(float64(time.Second)/o.Rate)),
		state: map[string]*nodeState{}, inFlight: map[int]probe{}, known: map[string]bool{}, frozenAt: -freezePause,
		invoked: map[int]time.Duration{}}
	base.slots.stride += o.Readers
	base.others, g.slots.stride = g.slots, base.slots.stride
	return g
}

func (g *readers) node(name string) *nodeState {
	if g.state[name] == nil {
		g.state[name] = new(nodeState)
	}
	return g.state[name]
}

// Ask implements Generator.
func (g *readers) Ask(nodes []string) {
	g.Load.Ask(nodes)
	g.nodes = nodes
}

// Notify implements Listener.
func (g *readers) Notify(now time.Duration, n Notice) {
	if listener, ok := g.Load.(Listener); ok {
		listener.Notify(now, n)
	}
	if n.Kind == FaultInjected || n.Kind == NodeDown && now-g.frozenAt >= freezePause {
		g.freeze(now)
	}
	switch {
	case n.Kind == FocusBegan && g.target.write != nil && slices.Contains(g.nodes, g.leader):
		g.base.focus = g.leader
	case n.Kind == FocusEnded || n.Kind == Recovered:
		g.base.focus = ""
	}
	for _, name := range n.Nodes {
		s := g.node(name)
		switch n.Kind {
		case FaultInjected:
			s.faults++
			s.fresh, s.wantsWrite = true, name == g.leader
		case NodeDown:
			s.down = true
		case FaultHealed:
			s.faults = max(0, s.faults-1)
			g.inspect(now, s)
		case NodeUp:
			s.down = false
			g.inspect(now, s)
		case LeaderElected:
			if g.leader != "" {
				g.node(g.leader).prioritize(now)
				g.inspect(now, s)
				s.wantsWrite = g.stalled
			}
			g.leader = name
		}
	}
}

func (s *nodeState) prioritize(now time.Duration) { s.urgentUntil, s.fresh = now+urgentTime, true }

func (s *nodeState) suspect(now time.Duration) bool {
	return s.faults > 0 || s.down || now < s.urgentUntil
}

// inspect schedules an immediate read and an audit for a node.
func (g *readers) inspect(now time.Duration, s *nodeState) {
	s.prioritize(now)
	s.audit = nil
	listed := map[string]bool{}
	add := func(key string) {
		if !listed[key] && !g.target.spares(key) {
			listed[key] = true
			s.audit = append(s.audit, key)
		}
	}
	for i := range max(auditedLatest, auditedDeleted, auditedOthers) {
		for n := 3 * i; n < min(3*i+3, len(g.delayed)); n++ {
			add(g.delayed[len(g.delayed)-1-n])
		}
		for _, key := range g.frozen[min(2*i, len(g.frozen)):min(2*i+2, len(g.frozen))] {
			add(key)
		}
		if i < min(auditedLatest, len(g.all)) {
			add(g.all[len(g.all)-1-i])
		}
		if i < min(auditedDeleted, len(g.deleted)) {
			add(g.deleted[len(g.deleted)-1-i])
		}
		if i < min(auditedOthers, len(g.all)) {
			add(g.all[g.random.IntN(len(g.all))])
		}
	}
}

// freeze keeps the keys that were written last from being overwritten.
func (g *readers) freeze(now time.Duration) {
	g.frozenAt = now
	g.frozen = slices.Concat(g.recent, g.frozen[:min(len(g.frozen), recentKeys)])
	if g.target.freeze != nil {
		g.target.freeze(g.recent)
	}
}

// stallsAt returns the time at which the cluster counts as stalled, unless a write is acknowledged before then.
func (g *readers) stallsAt() time.Duration {
	return g.lastChange + max(g.ticks(stallTicks), 8*g.usualGap)
}

// ticks returns the length of n ticks, which are longer in a light phase.
func (g *readers) ticks(n time.Duration) time.Duration {
	if g.base.light {
		n *= lightFactor
	}
	return n * g.base.scaled(g.tick)
}

// Next implements Generator.
func (g *readers) Next(now time.Duration) Next {
	next := g.Load.Next(now)
	if next.Kind == Invoke {
		g.invoked[next.Op.Process] = now
	}
	if next.Kind != Wait || g.base.recovered || len(g.recent) == 0 {
		return next
	}
	if !g.stalled && now >= g.stallsAt() {
		if g.stalled, g.stalledAt = true, now; now-g.frozenAt >= freezePause {
			g.freeze(now)
		}
	}
	if !g.stalled {
		next.At = min(next.At, g.stallsAt())
	}
	free := g.base.options.Readers - len(g.inFlight)
	if free == 0 {
		return next
	}
	node, due := "", g.background
	for _, name := range g.nodes {
		if at := g.due(now, g.node(name), free); at < due {
			node, due = name, at
		}
	}
	if due = max(due, g.next); now < due {
		next.At = min(next.At, due)
		return next
	}
	g.next = now + g.base.scaled(g.tick)
	op, p := g.choose(now, node)
	if p.node == "" {
		next.At = min(next.At, g.next)
		return next
	}
	op.Process, _, _ = g.slots.claim()
	op.Node, p.invoked = p.node, now
	s := g.node(p.node)
	s.open, s.last, g.inFlight[op.Process] = s.open+1, now, p
	return Next{Kind: Invoke, Op: op}
}

// due returns when a node is to be read next, or Never.
func (g *readers) due(now time.Duration, s *nodeState, free int) time.Duration {
	var ticks time.Duration
	switch {
	case s.open >= maxPerNode:
		return Never
	case s.fresh || s.wantsWrite:
		return 0
	case now < s.urgentUntil, g.stalled && now < g.stalledAt+electionTime, s.serving && len(s.audit) > 0:
		ticks = urgentTicks
	case s.faults > 0 || s.down:
		ticks = faultedTicks
	case g.stalled:
		ticks = outageTicks
	default:
		return Never
	}
	if s.open == 0 {
		return s.last + g.ticks(ticks)
	}
	if free <= reservedSlots {
		return Never
	}
	if s.serving && len(s.audit) > 0 && !g.stalled { // the next fault must not come before a slow node's audit is done
		return s.last + g.ticks(ticks)
	}
	return s.last + max(blockedTime, g.ticks(ticks))
}

// choose returns the next operation at a node, or a background read if node is empty. The probe has no node if there is
// nothing to do.
func (g *readers) choose(now time.Duration, node string) (Op, probe) {
	if node == "" {
		g.background = now + g.ticks(backgroundTicks)
		node = g.nodes[g.random.IntN(len(g.nodes))]
		if g.node(node).open > 0 {
			return Op{}, probe{}
		}
		if key := g.all[g.random.IntN(len(g.all))]; g.random.IntN(2) == 0 && !g.target.spares(key) {
			return g.local(key), probe{node: node}
		}
		return g.target.read(g.recent[0]), probe{node: node}
	}
	s := g.node(node)
	fresh, writes := s.fresh, s.wantsWrite && g.stalled && g.target.write != nil
	switch {
	case fresh:
		s.fresh = false
	case writes:
		s.wantsWrite, s.wrote = false, now
		return g.target.write(), probe{node: node}
	case s.serving && len(s.audit) > 0 && (!s.suspect(now) && !g.stalled || g.random.IntN(3) > 0):
		key := s.audit[0]
		s.audit, s.wantsWrite = s.audit[1:], false
		return g.local(key), probe{node: node}
	default:
		s.wantsWrite = false
		if g.random.IntN(4) == 0 {
			return g.target.read(g.recent[g.random.IntN(min(len(g.recent), 4))]), probe{node: node}
		}
	}
	return g.target.read(g.recent[0]), probe{node: node}
}

// local returns a read that the node serves from its own replica, if the system can do that.
func (g *readers) local(key string) Op {
	op := g.target.read(key)
	op.FollowerRead, op.Lease = true, false
	return op
}

// Completed implements Generator.
func (g *readers) Completed(e history.Event) {
	p, own := g.inFlight[e.Process]
	if !own {
		g.Load.Completed(e)
		g.changed(e)
		g.noteDelay(e)
		return
	}
	delete(g.inFlight, e.Process)
	g.slots.release(e)
	s := g.node(p.node)
	s.open--
	if e.F == history.Write {
		g.target.ended(e)
		g.changed(e)
		return
	}
	s.serving = e.Type == history.OK
	if s.serving && g.stalled && p.invoked >= g.stalledAt && s.faults == 0 && e.Time-s.wrote >= blockedTime &&
		g.target.write != nil {
		s.wantsWrite = true
	}
}

// noteDelay records the key of a change that the system has probably retried. If a copy takes effect again, it restores
// an old value.
func (g *readers) noteDelay(e history.Event) {
	took := e.Time - g.invoked[e.Process]
	delete(g.invoked, e.Process)
	if key, changes := changedKey(e); changes && e.Type != history.Fail && (e.Type != history.OK || took >= retryTime) &&
		!slices.Contains(g.delayed, key) {
		g.delayed = append(g.delayed[max(0, len(g.delayed)+1-auditedDelayed):], key)
	}
}

// changed records an operation if it is a write that may have taken effect.
func (g *readers) changed(e history.Event) {
	key, changes := changedKey(e)
	if !changes || e.Type == history.Fail {
		return
	}
	if !g.known[key] {
		g.known[key] = true
		g.all = append(g.all, key)
	}
	if e.Type != history.OK {
		return // audits still read the key, because a node may have applied the write although it was never committed
	}
	g.recent = slices.Insert(slices.DeleteFunc(g.recent, func(k string) bool { return k == key }), 0, key)
	g.recent = g.recent[:min(len(g.recent), recentKeys)]
	if e.F == history.Delete {
		g.deleted = append(g.deleted[max(0, len(g.deleted)-auditedDeleted):], key)
	} else if i := slices.Index(g.deleted, key); i >= 0 {
		g.deleted = slices.Delete(g.deleted, i, i+1)
	}
	if len(g.recent) > 1 { // an outage must not make the next one harder to notice
		g.usualGap += (min(e.Time, g.stallsAt()) - g.lastChange - g.usualGap) / 16
	}
	g.lastChange = max(g.lastChange, e.Time)
	if !g.stalled {
		return
	}
	// From now on a node that has missed the failover is stale.
	g.stalled = false
	for _, name := range g.nodes {
		s := g.node(name)
		if s.wantsWrite = false; s.suspect(e.Time) {
			s.prioritize(e.Time)
		}
	}
}

// changedKey returns a key that an operation changes.
func changedKey(e history.Event) (string, bool) {
	if e.F != history.Txn {
		return e.Key, e.F.Changes()
	}
	list, _ := e.Value.(history.List)
	for _, op := range list.Elements() {
		op, _ := op.(history.List)
		if parts := op.Elements(); len(parts) == 3 && (parts[0] == history.Text("append") || parts[0] == history.Text("add")) {
			key, ok := parts[1].(history.Text)
			return string(key), ok
		}
	}
	return "", false
}
