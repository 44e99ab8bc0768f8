package faults

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/primitive"
	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
)

// minReconfigNodes is the minimum number of nodes: three that stay members, and two that are added and removed.
const minReconfigNodes = 5

// jointReconfig makes several admin clients send conflicting membership changes concurrently, and injects leader
// failures during the resulting joint configurations. Two of the voters and one spare node are added and removed. At
// least three voters are never touched, so that a majority of every configuration survives the loss of one node.
var jointReconfig = nemesis.Fault{
	Name:    "joint-reconfig",
	Summary: "change the membership from several admin clients at once, and fail leaders during joint consensus",
	Details: "Two or three admin clients send commands concurrently: one to the leader, and one, often the inverse, to " +
		"another node. Two of the voters and one extra node are added and removed. At least three voters are never " +
		"changed, so a majority of every configuration survives the loss of one node. Usually, the leader is " +
		"killed, partitioned or paused while it is suspended in joint consensus, or is partitioned before it receives its " +
		"command. A membership that the commands cannot explain, for example because an acknowledged change was lost, is a " +
		"violation. A run in which no leader was killed or partitioned during joint consensus is inconclusive.",
	Affects: nemesis.SomeTargets,
	Class:   nemesis.ClassMembership, KeepsQuorum: true, CountsJoint: true, Minimum: minReconfigNodes, Failpoints: true,
	Uses: []nemesis.Ability{
		nemesis.RoomForOne, nemesis.ToHold, nemesis.ToGrow, nemesis.ToKill, nemesis.ToCut, nemesis.ToFreeze,
	},
	Takes: nemesis.ClaimEverything, // it may kill, pause or partition any leader
	Proof: "the leader reports that it is still suspended in joint consensus when the fault against it is verified; the " +
		"commands explain the membership; after healing, the original membership is restored",
	Do: func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
		a, leader, err := newVotersFault(ctx, s)
		if err != nil {
			return nil, nemesis.Skipped(err)
		}
		r := &reconfigurer{memberFault: a, rng: s.Rand, moments: map[moment]bool{}}
		r.Step = r.runTurn
		r.Rests = func(int) time.Duration { return nemesis.DrawTime(r.rng, 50*time.Millisecond, 500*time.Millisecond) }
		err = r.begin(ctx, leader)
		return r, nemesis.Outcome{Result: nemesis.ResultInstalled, Targets: r.movable, Members: recordOf(r.now)}.Unless(err)
	},
}

// reconfigurer is an active joint-reconfig fault.
type reconfigurer struct {
	*memberFault
	rng     nemesis.Rand
	movable []string           // the nodes that are added and removed; the spare is last
	now     raft.Configuration // the latest that a majority agreed on

	planned  []leaderFault      // the remaining faults of the shuffled round
	injected nemesis.Successive // the active fault on the leader
	done     [][]confchange.Change
	unknown  []unknownResult // commands that may have taken effect, or still may

	moments map[moment]bool // events that have already been counted
	tally   nemesis.JointChanges
	over    bool   // the members are being restored, so changes no longer count
	breach  string // the violation found, if any; it ends the turns
}

// A moment identifies an event, so that it is counted once. Only one leader enters a given joint configuration, but
// several may leave it.
type moment struct {
	event       string
	term, index uint64
}

// An unknownResult is a command that got no response.
type unknownResult struct {
	changes []confchange.Change
	until   time.Time // the command can take effect until then
}

// begin starts the spare node, and discards the events that the nodes recorded earlier.
func (r *reconfigurer) begin(ctx context.Context, leader string) error {
	r.Add = 1
	if err := r.startNewNodes(ctx); err != nil {
		return err
	}
	r.movable = nemesis.Shuffled(nemesis.Without(r.before, leader), r.rng)[:2]
	if r.rng.IntN(2) == 0 {
		r.movable[0] = leader
	}
	r.movable = append(r.movable, r.added...)
	var err error
	if r.now, err = r.agreed(ctx); err != nil {
		return err
	}
	err = r.gather(ctx, nemesis.IDs(r.Cluster))
	r.tally = nemesis.JointChanges{}
	return err
}

// A leaderFault describes what happens to the leader in one turn.
type leaderFault struct {
	deed   *primitive.Action // nil for no fault
	at     string            // the event at which the leader is held during the fault
	depose bool              // partition the leader before it receives its command
}

// nextFault returns the next fault of a shuffled round. Each round starts with a kill, so that even short runs have
// one.
func (r *reconfigurer) nextFault() leaderFault {
	if len(r.planned) == 0 {
		at := []string{jointEntered, jointAcknowledged, jointLeft}
		r.rng.Shuffle(len(at), func(i, j int) { at[i], at[j] = at[j], at[i] })
		r.planned = []leaderFault{
			{deed: &primitive.Killing, at: at[0]}, {deed: &primitive.Isolating, at: at[1]},
			{deed: &primitive.Killing, at: at[2]},
			{deed: &primitive.Isolating, at: at[0]}, {deed: &primitive.Freezing, at: at[r.rng.IntN(3)]}, {depose: true}, {},
		}
		rest := r.planned[1:]
		r.rng.Shuffle(len(rest), func(i, j int) { rest[i], rest[j] = rest[j], rest[i] })
	}
	f := r.planned[0]
	r.planned = r.planned[1:]
	return f
}

const (
	// orderBound is how long an admin client waits for a response.
	orderBound = 4 * time.Second
	// agreeTime is how long a turn waits for a majority to agree on a final configuration.
	agreeTime = 6 * time.Second
	// witnessTime is the timeout for querying the other nodes' configurations. It is shorter than an election.
	witnessTime = 500 * time.Millisecond
	// electTime is how long to wait for another leader.
	electTime = 4 * time.Second
)

// runTurn runs one turn, in which each admin client sends a command.
func (r *reconfigurer) runTurn(ctx context.Context) error {
	if r.injected.End(ctx) != nil || !r.verifyMembership(ctx) {
		return nil // the next turn retries, unless a violation was found
	}
	if f := r.nextFault(); f.depose {
		r.depose(ctx)
	} else {
		r.reconfigure(ctx, f)
	}
	// If this fails, the next turn or Heal retries it. Heal also verifies the result.
	_ = r.injected.End(ctx)
	_ = r.gather(ctx, nemesis.IDs(r.Cluster))
	return nil
}

// verifyMembership waits until a majority agrees on a final configuration, and checks that the commands explain it. It
// reports whether another turn may follow.
func (r *reconfigurer) verifyMembership(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, agreeTime)
	defer cancel()
	now, err := r.members(ctx)
	if err != nil {
		return false
	}
	var perhaps [][]confchange.Change
	for _, d := range r.unknown {
		perhaps = append(perhaps, d.changes)
	}
	if !reachable(r.now, now, r.done, perhaps) {
		// An acknowledged change was lost, a refused one took effect, or a change happened that was never requested.
		r.breach = fmt.Sprintf(
			"from the voters %v and learners %v, the acknowledged commands %v and the indeterminate commands %v cannot produce the voters %v and learners %v",
			r.now.Voters, r.now.Learners, r.done, perhaps, now.Voters, now.Learners)
		r.Step = nil
		return false
	}
	r.now, r.done = now, nil
	r.unknown = slices.DeleteFunc(r.unknown, func(d unknownResult) bool { return time.Now().After(d.until) })
	return true
}

// sendAll sends all commands concurrently. over is closed when all have finished. heard waits for that and records the
// results.
func (r *reconfigurer) sendAll(ctx context.Context, given ...adminCommand) (over <-chan struct{}, heard func()) {
	errs, ended := make([]error, len(given)), make(chan struct{})
	var group sync.WaitGroup
	for i, o := range given {
		group.Go(func() { errs[i] = r.sendCommand(ctx, orderBound, o) })
	}
	go func() {
		group.Wait()
		close(ended)
	}()
	return ended, func() {
		<-ended
		for i, o := range given {
			r.recordResult(o, errs[i])
		}
	}
}

// sendCommand sends a command and waits up to bound for the response.
func (m *adminSession) sendCommand(ctx context.Context, bound time.Duration, o adminCommand) error {
	nodes := slices.Clone(m.Cluster.Nodes())
	if o.alone {
		nodes = slices.DeleteFunc(nodes, func(n cluster.Node) bool { return n.ID != o.node })
	}
	operator, err := connect(nodes)
	if err != nil {
		return err
	}
	defer operator.Close()
	ctx, cancel := context.WithTimeout(ctx, bound)
	defer cancel()
	return m.send(ctx, operator, o)
}

// recordResult records the result of a command.
func (r *reconfigurer) recordResult(o adminCommand, err error) {
	r.tally.Orders++
	switch {
	case err == nil:
		r.tally.Done++
		r.done = append(r.done, o.changes)
	case definite(err):
		r.tally.Refused++
	default:
		r.tally.Uncertain++
		r.pendingUntil = time.Now().Add(pendingTime)
		r.unknown = append(r.unknown, unknownResult{o.changes, r.pendingUntil})
	}
}

// changes lists the commands that fit the current configuration. Unless any is set, it lists only those that change the
// voters.
func (r *reconfigurer) changes(any bool) (all [][]confchange.Change) {
	one := func(op confchange.Op, id string) { all = append(all, changesOf(op, []string{id})) }
	var in, out []string
	for _, id := range r.movable {
		switch node := raft.NodeID(id); {
		case slices.Contains(r.now.Voters, node):
			in = append(in, id)
			one(confchange.Remove, id)
			one(confchange.Demote, id)
		case r.now.Contains(node):
			one(confchange.Promote, id)
			if any {
				one(confchange.Remove, id)
			}
		default:
			out = append(out, id)
			all = append(all, r.additions([]string{id}))
		}
	}
	for _, a := range in {
		for _, b := range out {
			all = append(all, append(changesOf(confchange.Remove, []string{a}), r.additions([]string{b})...))
		}
	}
	return all
}

// inverse returns changes that undo or conflict with the given ones.
func (r *reconfigurer) inverse(changes []confchange.Change) (all []confchange.Change) {
	for _, c := range changes {
		switch c.Op {
		case confchange.Add, confchange.Promote, confchange.Demote:
			all = append(all, confchange.Change{Op: confchange.Remove, Node: c.Node})
		default:
			all = append(all, r.additions([]string{string(c.Node)})...)
		}
	}
	return all
}

// chooseCommands picks two or three random commands. The first goes to the leader. The second goes to another node, and
// half of the time is the inverse of the first.
func (r *reconfigurer) chooseCommands(leader string) []adminCommand {
	voting := r.changes(false)
	first := voting[r.rng.IntN(len(voting))]
	others := nemesis.Shuffled(nemesis.Without(nemesis.IDs(r.Cluster), leader), r.rng)
	given := []adminCommand{{node: leader, changes: first, client: 1}}
	for i := range 1 + r.rng.IntN(2) {
		any := r.changes(true)
		changes := any[r.rng.IntN(len(any))]
		if i == 0 && r.rng.IntN(2) == 0 {
			changes = r.inverse(first)
		}
		given = append(given, adminCommand{node: others[i], changes: changes, client: 2 + i})
	}
	return given
}

// reconfigure runs a turn: it sends the commands, and injects f when they bring a leader to f's event.
func (r *reconfigurer) reconfigure(ctx context.Context, f leaderFault) {
	nodes := nemesis.IDs(r.Cluster)
	if f.deed != nil && r.setFailpoint(ctx, cluster.Point{Event: f.at, Hold: longestHold, Leading: true}, nodes) != nil {
		return
	}
	over, heard := r.sendAll(ctx, r.chooseCommands(r.leader)...)
	if f.deed != nil {
		// It is not an error if no leader reaches the event, because all commands may have been refused.
		if h, _ := r.awaitHeld(ctx, f.at, nodes, orderBound, over); h != nil {
			r.inject(ctx, f, h)
		}
	}
	heard()
}

// inject applies f to the held leader, and counts it if it is verified before the hold ends. Three times out of four,
// it then waits for the next leader.
func (r *reconfigurer) inject(ctx context.Context, f leaderFault, h *held) {
	r.note(h.report)
	injected, outcome := f.deed.Hit(ctx, r.Cluster, []string{h.node})
	if injected != nil {
		r.injected.Now = injected
	}
	others := nemesis.Without(nemesis.IDs(r.Cluster), h.node)
	if outcome.Result == nemesis.ResultInstalled && time.Now().Before(h.until) {
		r.count(f, r.witness(ctx, others))
	} else {
		r.tally.Late++
	}
	living := others
	if f.deed == &primitive.Isolating {
		living = append(living, h.node)
	}
	// Clear the failpoints, or the next leader would be held at the same event.
	_ = r.setFailpoint(ctx, cluster.Point{}, living)
	if r.rng.IntN(4) > 0 {
		r.elected(ctx, others)
	}
}

// count records a leader failure during a joint change.
func (r *reconfigurer) count(f leaderFault, witnessed bool) {
	*map[*primitive.Action]*int{
		&primitive.Killing: &r.tally.Killed, &primitive.Isolating: &r.tally.Cut,
		&primitive.Freezing: &r.tally.Paused,
	}[f.deed]++
	*map[string]*int{
		jointEntered: &r.tally.AtEntered, jointAcknowledged: &r.tally.AtAcknowledged,
		jointLeft: &r.tally.AtLeft,
	}[f.at]++
	if witnessed {
		r.tally.Witnessed++
	}
}

// witness reports whether any of the nodes reports a joint configuration.
func (r *reconfigurer) witness(ctx context.Context, asked []string) bool {
	ctx, cancel := context.WithTimeout(ctx, witnessTime)
	defer cancel()
	var joint atomic.Bool
	_ = r.with(func(nodes operator) error {
		return r.Each(asked, func(id string) error {
			if c, err := nodes.Configuration(ctx, id); err == nil && c.Joint() {
				joint.Store(true)
			}
			return nil
		})
	})
	return joint.Load()
}

// depose partitions the leader and sends it a command before it notices. The other commands go to its successor.
func (r *reconfigurer) depose(ctx context.Context) {
	nodes, leader, network := nemesis.IDs(r.Cluster), r.leader, r.Cluster.(cluster.Partitioner)
	others := nemesis.Without(nodes, leader)
	given := r.chooseCommands(leader)
	given[0].alone = true
	links := nemesis.Between([]string{leader}, others)
	s := &nemesis.Partition{Executor: r.Executor, Network: network, Nodes: nodes, Targets: []string{leader}, Links: links,
		Left: links}
	before, alone := r.tally.Entered, func() {}
	r.injected.Now = s
	err := network.Cut(ctx, links)
	if err == nil { // the probes take long enough for the leader to step down
		_, alone = r.sendAll(ctx, given[0])
		_, err = s.Become(ctx, links)
	}
	if err == nil {
		if next := r.elected(ctx, others); next != "" {
			given[1].node = next
			_, others := r.sendAll(ctx, given[1:]...)
			others()
		}
	}
	alone()
	// Count the old leader's joint configurations before those of its successor are collected.
	if report, err := r.Cluster.(cluster.FailpointSetter).SetFailpoint(ctx, leader, cluster.Point{}); err == nil {
		r.note(report)
		if r.tally.Entered > before && !committed(report) {
			r.tally.Deposed++
		}
	}
}

// committed reports whether a node has left the joint configuration that it entered last.
func committed(report cluster.Failpoints) bool {
	for _, m := range slices.Backward(report.Moments) {
		switch m.Event {
		case jointLeft:
			return true
		case jointEntered:
			return false
		}
	}
	return false
}

// elected waits until one of the nodes is leader, and returns it. It returns "" after electTime.
func (r *reconfigurer) elected(ctx context.Context, among []string) (leader string) {
	ctx, cancel := context.WithTimeout(ctx, electTime)
	defer cancel()
	_ = r.with(func(nodes operator) error {
		return nemesis.Eventually(ctx, operatorPause, func() error {
			for _, id := range among {
				if s, err := nodes.Status(ctx, id); err == nil && s.Role == raft.Leader.String() {
					leader = id
					return nil
				}
			}
			return nemesis.ErrNoLeader
		})
	})
	return leader
}

// gather clears all failpoints and records the events that the nodes report. It retries nodes that do not respond.
func (r *reconfigurer) gather(ctx context.Context, nodes []string) error {
	var mu sync.Mutex
	return r.Prove(ctx, func(ctx context.Context) error {
		return r.Each(nodes, func(id string) error {
			report, err := r.Cluster.(cluster.FailpointSetter).SetFailpoint(ctx, id, cluster.Point{})
			if err == nil && report.Point.Holding {
				err = fmt.Errorf("%s is still suspended", id)
			}
			mu.Lock()
			defer mu.Unlock()
			r.note(report)
			return err
		})
	})
}

// note counts the events that a node reports.
func (r *reconfigurer) note(report cluster.Failpoints) {
	if r.over {
		return
	}
	for _, m := range report.Moments {
		key := moment{m.Event, m.Term, m.Index}
		if m.Event == jointLeft {
			key.term = 0
		}
		if m.Index == 0 || r.moments[key] {
			continue
		}
		r.moments[key] = true
		switch m.Event {
		case jointEntered:
			r.tally.Entered++
		case jointLeft:
			r.tally.Committed++
		}
	}
}

// Heal implements Installed. It verifies that no node is held and that the commands explain the membership. It then
// restores the original members, and verifies that they, and no other nodes, are running.
func (r *reconfigurer) Heal(ctx context.Context) nemesis.Outcome {
	ctx, cancel := r.Healing(ctx)
	defer cancel()
	err := errors.Join(r.injected.End(ctx), r.gather(ctx, nemesis.IDs(r.Cluster)))
	if err == nil && len(r.done)+len(r.unknown) > 0 && r.breach == "" && !r.verifyMembership(ctx) && r.breach == "" {
		err = errors.New("no majority agrees on a final membership")
	}
	if err != nil {
		return nemesis.Outcome{
			Result: nemesis.ResultNotHealed, Targets: r.movable, Reason: err.Error(),
			Breach: cmp.Or(r.breach, r.broken), Membership: r.requests.soFar(),
		}
	}
	// The following changes only restore the membership, so they are not counted.
	r.done, r.unknown, r.over = nil, nil, true
	outcome := r.memberFault.Heal(ctx)
	outcome.Targets, outcome.Changes, outcome.Breach = r.movable, r.tally.Entered, cmp.Or(r.breach, r.broken)
	tally := r.tally
	outcome.Joint = &tally
	return outcome
}
