package faults

import (
	"context"
	"errors"
	"fmt"
	"time"

	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/player"
	"coup/nemesis/reconfig"
	"coup/nemesis/script"
	"coup/raftnode/raft"
)

// minReconfigNodes is the minimum number of nodes: three that stay members, and two that are added and removed.
const minReconfigNodes = 5

// The parts of the script of joint-reconfig. If a turn has an event, its race ends once a leader is suspended there.
const (
	startSpare = "start spare node as spare"
	beginTurn  = "wait 50ms to 500ms; choose leader as old; "
	race       = "race changes of spare+any+any as suspended; "
	election   = "; wait until leader other than suspended; "

	crashSuspended   = race + "crash suspended" + election + "start suspended"
	isolateSuspended = race + "isolate suspended" + election + "heal"
	pauseSuspended   = race + "pause suspended" + election + "resume suspended"
	deposeFirst      = "isolate old; " + race + "heal"
)

// jointReconfig makes several admin clients send conflicting membership changes concurrently, and injects leader
// failures during the resulting joint configurations.
var jointReconfig = player.Scripted{
	Inject: startSpare,
	Held:   beginTurn + crashSuspended,
	Vary:   raceForever,
}.On(nemesis.Fault{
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
})

// reconfigurer holds the primitives of joint-reconfig.
type reconfigurer struct {
	adminSession
	jointTally
	held    *reconfig.Held
	rng     nemesis.Rand
	movable []string           // the nodes that are added and removed; the spare is last
	now     raft.Configuration // the latest that a majority agreed on
	lineage lineage
	breach  string // the violation found, if any; it ends the turns

	planned   []turn // what is left of the shuffled round
	turn      turn   // the current one
	suspended *held  // its leader, once that has reached the event
	responses func() // waits for the commands of the turn, and records their results
}

func raceForever(ctx context.Context, s *nemesis.Scene, sc *player.Scripted) error {
	members, err := holdMembers(ctx, s)
	if err != nil {
		return err
	}
	r := &reconfigurer{raftnodes: raftnodesOf(s.Cluster), held: members, rng: s.Rand, responses: func() {}}
	r.movable = nemesis.Shuffled(s.Others(), s.Rand)[:2]
	if s.Rand.IntN(2) == 0 {
		r.movable[0] = s.Leader
	}
	sc.Held = ""
	sc.More = r.nextTurn
	sc.Own = player.Own{Active: r,
		Primitives: map[script.Form]player.Primitive{script.StartSpare: r.startSpare, script.Choose: r.findLeader,
			script.Race: r.race, script.AwaitLeader: r.succeed},
		Evidence: func(o *nemesis.Outcome) {
			o.Targets = r.movable
			o.Members = recordOf(r.now)
		}}
	return nil
}

// startSpare also discards the events that the nodes recorded earlier.
func (r *reconfigurer) startSpare(ctx context.Context, step *player.Step) (err error) {
	step.Nodes, err = r.held.StartSpares(ctx, 1)
	r.movable = append(r.movable, step.Nodes...)
	if err != nil {
		return err
	}
	if r.now, err = r.agreed(ctx); err != nil {
		return err
	}
	err = r.gather(ctx)
	r.tally = nemesis.JointChanges{}
	return err
}

// A turn is one race.
type turn struct {
	steps string
	at    string // the event at which the leader is suspended during its failure; may be empty
}

// nextTurn ends a turn, and returns the steps of the next. Each round starts with a kill, so that even short runs have
// one.
func (r *reconfigurer) nextTurn(ctx context.Context) ([]script.Step, error) {
	r.responses()
	_ = r.gather(ctx) // if this fails, the next turn or Heal repeats it
	if r.breach != "" || r.held.Violation() != nil {
		return nil, nil
	}
	if len(r.planned) == 0 {
		at := nemesis.Shuffled([]string{jointEntered, jointAcknowledged, jointLeft}, r.rng)
		r.planned = []turn{{crashSuspended, at[0]}, {isolateSuspended, at[1]}, {crashSuspended, at[2]},
			{isolateSuspended, at[0]}, {pauseSuspended, at[r.rng.IntN(3)]}, {steps: deposeFirst}, {steps: race}}
		rest := r.planned[1:]
		r.rng.Shuffle(len(rest), func(i, j int) { rest[i], rest[j] = rest[j], rest[i] })
	}
	r.turn = r.planned[0]
	r.planned = r.planned[1:]
	return script.MustContinue(startSpare, beginTurn+r.turn.steps), nil
}

const (
	// orderBound is how long a turn waits for a leader to reach its event.
	orderBound = 4 * time.Second
	// agreeTime is how long a turn waits for a majority to agree on a final configuration.
	agreeTime = 6 * time.Second
	// electTime is how long to wait for another leader.
	electTime = 4 * time.Second
)

// findLeader selects the leader that has confirmed the members.
func (r *reconfigurer) findLeader(ctx context.Context, step *player.Step) error {
	if !r.verifyMembership(ctx) {
		r.planned = append([]turn{r.turn}, r.planned...)
		return player.ErrGiveUp
	}
	step.Nodes = []string{r.leader}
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
	if err := r.lineage.advance(r.now, now); err != nil {
		r.breach = err.Error()
		return false
	}
	r.now = now
	return r.held.Settle(ctx) == nil
}

// race sends the commands of a turn. It selects the leader that they bring to the turn's event.
func (r *reconfigurer) race(ctx context.Context, step *player.Step) error {
	if r.turn.steps == deposeFirst {
		return r.raceSuccessor(ctx, step)
	}
	nodes := nemesis.IDs(r.Cluster)
	point := cluster.Point{Event: r.turn.at, Hold: longestHold, Leading: true}
	if r.turn.at != "" && r.setFailpoint(ctx, point, nodes) != nil {
		return player.ErrGiveUp
	}
	var over <-chan struct{}
	if over, r.responses = r.sendAll(ctx, r.chooseCommands()...); r.turn.at == "" {
		return nil
	}
	if r.suspended, _ = r.awaitHeld(ctx, r.turn.at, nodes, orderBound, over); r.suspended == nil {
		return player.ErrGiveUp // all commands may have been refused
	}
	r.note(r.suspended.report)
	step.Nodes = []string{r.suspended.node}
	return nil
}

// succeed counts the failure of the suspended leader if it was verified before that would have resumed. Three times out
// of four, it then waits for the next leader.
func (r *reconfigurer) succeed(ctx context.Context, step *player.Step) error {
	others := nemesis.Without(nemesis.IDs(r.Cluster), r.suspended.node)
	unproven := step.Proven()
	state, _ := r.Process(ctx, r.suspended.node) // a pause that fails does not end the script
	missed := r.turn.steps == pauseSuspended && state.State != "paused"
	if unproven == nil && !missed && time.Now().Before(r.suspended.until) {
		r.count(r.turn, r.witness(ctx, others))
	} else {
		r.tally.Late++
	}
	living := others
	if r.turn.steps == isolateSuspended {
		living = append(living, r.suspended.node)
	}
	_ = r.setFailpoint(ctx, cluster.Point{}, living) // or the next leader would be suspended at the same event
	if r.rng.IntN(4) > 0 {
		r.elected(ctx, others)
	}
	r.responses()
	return unproven
}

// raceSuccessor sends a command to the partitioned leader before it notices. The other commands go to its successor.
func (r *reconfigurer) raceSuccessor(ctx context.Context, step *player.Step) error {
	leader, entered := r.leader, r.tally.Entered
	commands := r.chooseCommands()
	commands[0].alone = true
	_, r.responses = r.sendAll(ctx, commands[0]) // the probes take long enough for the leader to step down
	if err := step.Proven(); err != nil {
		return err
	}
	if commands[1].node = r.elected(ctx, nemesis.Without(nemesis.IDs(r.Cluster), leader)); commands[1].node != "" {
		_, responses := r.sendAll(ctx, commands[1:]...)
		responses()
	}
	r.responses()
	// Count the old leader's joint configurations before those of its successor are collected.
	if report, err := r.Cluster.(cluster.FailpointSetter).SetFailpoint(ctx, leader, cluster.Point{}); err == nil {
		r.note(report)
		if r.tally.Entered > entered && !committed(report) {
			r.tally.Deposed++
		}
	}
	return nil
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
func (r *reconfigurer) gather(ctx context.Context) error {
	return r.Prove(ctx, func(ctx context.Context) error {
		return r.Each(nemesis.IDs(r.Cluster), func(id string) error {
			report, err := r.Cluster.(cluster.FailpointSetter).SetFailpoint(ctx, id, cluster.Point{})
			if err == nil && report.Point.Holding {
				err = fmt.Errorf("%s is still suspended", id)
			}
			r.note(report)
			return err
		})
	})
}

// Heal implements Installed. It verifies that no node is suspended and that the commands explain the membership. It
// then restores the original members.
func (r *reconfigurer) Heal(ctx context.Context) nemesis.Outcome {
	ctx, cancel := r.Healing(ctx)
	defer cancel()
	r.responses()
	err := r.gather(ctx)
	unchecked := !r.over && r.lineage.hasCommands() && r.breach == ""
	if err == nil && unchecked && !r.verifyMembership(ctx) && r.breach == "" && r.held.Violation() == nil {
		err = errors.New("no majority agrees on a final membership")
	}
	if err != nil {
		return nemesis.Outcome{Result: nemesis.ResultNotHealed, Reason: err.Error(), Breach: r.breach,
			Membership: r.held.History()}
	}
	r.over = true
	outcome := r.held.Heal(ctx)
	outcome.Changes = r.tally.Entered
	outcome.Breach = r.breach
	outcome.Joint = new(r.tally)
	return outcome
}
