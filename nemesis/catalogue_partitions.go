package nemesis

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/cluster"
	"coup/nemesis/script"
)

// This file has the built-in scripts that partition nodes in stages, or halt a partitioned leader.

// changingPartition fills in f as a fault that only cuts and restores links.
func changingPartition(f Fault) Fault {
	f.Class = ClassNetwork
	f.Minimum = 3
	f.Uses = append([]Ability{ToCut}, f.Uses...)
	f.Proof = stepProof
	if f.Takes == nil {
		f.Takes = []Resource{ClaimLinks}
	}
	return f
}

var flapping = scripted{
	inject: "isolate any as victim",
	held:   "wait 50ms to 700ms; heal victim; wait 50ms to 700ms; isolate victim",
	vary:   flapForever,
}.on(changingPartition(Fault{
	Name: "flapping", KeepsQuorum: true, Groups: partitions, Instant: true,
	Summary: "repeatedly partition and reconnect one node, faster than elections can settle",
}))

// flapForever aims half of the injections at the leader.
func flapForever(_ context.Context, s *Scene, sc *scripted) error {
	victim := theLeader(s)
	if s.Rand.IntN(2) == 0 {
		victim = aFollower(s)
	}
	steps := make([]script.Step, 32)
	for i := range steps {
		steps[i] = script.Step{Form: []script.Form{script.Isolate, script.Heal}[i%2], Nodes: victim,
			After: DrawTime(s.Rand, 50*time.Millisecond, 700*time.Millisecond)}
	}
	sc.cast = map[string][]string{"victim": victim}
	sc.held = ""
	sc.more = func(context.Context) []script.Step { return slices.Concat(steps[1:], steps[:1]) }
	return nil
}

var swizzle = scripted{
	inject: "isolate any as v1",
	held:   "after 100ms: isolate any except v1 as v2; after 200ms: heal v2; after 100ms: heal v1",
	vary:   swizzleSome,
}.on(changingPartition(Fault{
	Name: "swizzle", Groups: partitions, Instant: true,
	Summary: "partition nodes one at a time, then reconnect them one at a time in a different order",
}))

// swizzleSome chooses two or more victims.
func swizzleSome(_ context.Context, s *Scene, sc *scripted) error {
	nodes := IDs(s.Cluster)
	victims := Shuffled(nodes, s.Rand)[:2+s.Rand.IntN(len(nodes)-1)]
	delay := func() time.Duration { return DrawTime(s.Rand, 50*time.Millisecond, 300*time.Millisecond) }
	*sc = scripted{targets: "victims", cast: map[string][]string{"victims": victims}}
	sc.inject = "choose all as victims\n"
	var names []string
	for i := range victims {
		names = append(names, fmt.Sprint("v", i+1))
		sc.cast[names[i]] = victims[i : i+1]
		sc.inject += "choose any as " + names[i] + "\n"
		if after := delay(); i > 0 {
			sc.held += fmt.Sprintf("after %v: isolate %s\n", after, names[i])
		}
	}
	sc.inject += "isolate v1"
	back := Shuffled(names, s.Rand)
	if slices.Equal(back, names) {
		slices.Reverse(back)
	}
	for _, name := range back {
		sc.held += fmt.Sprintf("after %v: heal %s\n", delay(), name)
		sc.healing += "heal " + name + "\n"
	}
	return nil
}

const (
	// leaderPollInterval is the interval of polling for a leader. It is short compared with an election.
	leaderPollInterval = 15 * time.Millisecond
	// longestLeadership is the longest delay before a new leader is partitioned: about the shortest election timeout.
	longestLeadership = 500 * time.Millisecond
)

var leaderChurn = scripted{
	inject: "isolate leader as old",
	held: `
wait until leader other than old as new
wait 1ms to 500ms
isolate new
heal old`,
	vary: func(_ context.Context, s *Scene, sc *scripted) error {
		c := &churn{Scene: s}
		*sc = scripted{first: c.depose(s.Leader), held: fmt.Sprint("wait ", leaderPollInterval), more: c.poll}
		return nil
	},
}.on(changingPartition(Fault{
	Name:    "leader-churn",
	Summary: "partition every new leader within 500 ms of its election, and each time reconnect a former leader",
	Details: "Clients can still reach a partitioned leader, so it appends entries that it cannot commit. Half of these " +
		"leaders can still reach one follower, which may become the next leader. As a result, logs end in conflicting " +
		"entries from several terms, and the longest log is not the most up to date (Raft paper, section 5.4 and figures 7 " +
		"and 8). A majority is always connected, but has a leader only briefly.",
	Role: Role{RoleLeader, "isolated"}, Groups: partitions,
}))

// A churn generates the steps of leader-churn.
type churn struct {
	*Scene
	deposed []string // the partitioned leaders, oldest first
	due     string   // the leader whose delay has begun; may be empty
}

// depose partitions a leader, and reconnects the oldest ones so that a majority stays connected.
func (c *churn) depose(leader string) []script.Step {
	nodes, victim := IDs(c.Cluster), script.Selector{leader}
	steps := []script.Step{{Form: script.Isolate, Nodes: victim}}
	if others := Without(nodes, leader); c.Rand.IntN(2) == 0 {
		steps = []script.Step{{Form: script.DropTo, Nodes: victim, Others: others},
			{Form: script.Drop, Nodes: victim, Others: Without(others, Shuffled(others, c.Rand)[0])}}
	}
	c.deposed = append(c.deposed, leader)
	c.due = ""
	if excess := len(c.deposed) - 1 - c.Rand.IntN((len(nodes)-1)/2); excess > 0 {
		steps = append(steps, script.Step{Form: script.Heal, Nodes: c.deposed[:excess]})
		c.deposed = c.deposed[excess:]
	}
	return steps
}

// poll looks for a new leader, and deposes it either at once or after a random delay.
func (c *churn) poll(ctx context.Context) []script.Step {
	wait := script.Step{Form: script.Wait, Time: leaderPollInterval}
	switch leader, _ := currentLeader(ctx, c.View); {
	case leader == "" || slices.Contains(c.deposed, leader):
		c.due = ""
	case leader != c.due && c.Rand.IntN(2) == 0:
		c.due = leader
		wait.Time = DrawTime(c.Rand, 0, longestLeadership)
	default:
		return append(c.depose(leader), wait)
	}
	return []script.Step{wait}
}

// crashBridge leaves one node as the only link between two halves, and crashes it repeatedly.
var crashBridge = scripted{
	inject: `
choose follower as bridge
choose minority except bridge as far
choose all except bridge+far as near
cut far from near
after 250ms: crash bridge`,
	held:    "wait 50ms to 400ms; start bridge; wait 300ms to 1.5s; crash bridge",
	healing: "heal",
	targets: "bridge",
	vary:    crashForever,
}.on(Fault{
	Name: "crash-bridge", Summary: "partition the cluster into two halves joined by a single node, and crash that node " +
		"repeatedly",
	Details: "Each half can form a majority with the bridge node. If that node loses any state in a crash, two leaders " +
		"can be elected.",
	Affects: SomeTargets,
	Class:   ClassProcess, Evidence: []Evidence{OfDeath, OfLinks}, Groups: []string{"process"}, Instant: true,
	Minimum: 3, Uses: []Ability{ToCut, ToKill}, Proof: ProbesProof + "; " + killProof,
})

func crashForever(_ context.Context, s *Scene, sc *scripted) error {
	followers := Shuffled(s.others(), s.Rand)
	bridge, far := followers[:1], followers[1:1+len(followers)/2]
	if err := Claim(s.View, ClaimLinks, Resource{TheProcess, bridge[0]}); err != nil {
		return err
	}
	var steps []script.Step
	for _, turn := range DrawRhythm(s.Rand) {
		steps = append(steps, script.Step{After: turn.down, Form: script.Start, Nodes: bridge},
			script.Step{After: turn.up, Form: script.Crash, Nodes: bridge})
	}
	if cluster.IsSequential(s.Cluster) { // no time passes in an injection
		sc.inject = strings.Replace(sc.inject, "after 250ms:", "", 1)
	}
	sc.cast = map[string][]string{"bridge": bridge, "far": far}
	sc.held = ""
	sc.more = func(context.Context) []script.Step { return slices.Clone(steps) }
	return nil
}

func claimLeader(_ context.Context, s *Scene, _ *scripted) error {
	return Claim(s.View, Resource{TheProcess, s.Leader})
}

// killIsolatedLeader leaves a node with uncommitted entries on its disk, and makes it recover without its peers.
var killIsolatedLeader = scripted{
	inject: "isolate leader as old",
	held:   "wait 100ms to 400ms; crash old",
	vary:   claimLeader,
}.on(Fault{
	Name: "kill-isolated-leader", Strategy: "failover",
	Summary: "partition the leader from all other nodes, kill it within 400 ms, and restart it before the partition ends",
	Details: "Entries that the leader accepted while partitioned are on its disk, but are never committed.",
	Class:   ClassNetwork, Role: Role{RoleLeader, "isolated"}, KeepsQuorum: true, OnRequest: true, Minimum: 3,
	Uses: []Ability{ToCut, ToKill}, Takes: []Resource{ClaimLinks}, Proof: cutProof + "; " + killProof,
})

// pauseIsolatedLeader finds a leader that serves reads without confirming that it still leads. After a plain pause, the
// messages of the next leader are waiting for it, and usually depose it before a client's request is handled.
var pauseIsolatedLeader = scripted{
	inject:  "pause leader as old; isolate old",
	healing: "resume old; wait 250ms",
	vary:    claimLeader,
}.on(Fault{
	Name: "pause-isolated-leader", Strategy: "failover",
	Summary: "pause the leader and partition it from all other nodes; it resumes 250 ms before the partition ends",
	Details: "When it resumes, only clients can reach it, and it has not noticed that it was replaced.",
	Class:   ClassProcess, Role: Role{RoleLeader, "paused and isolated"}, KeepsQuorum: true, Halts: true, OnRequest: true,
	Minimum: 3, RealNodes: true, Evidence: []Evidence{OfFreezing, OfLinks},
	Uses: []Ability{ToFreeze, ToCut, toWait}, Takes: []Resource{ClaimLinks}, Proof: pauseProof + "; " + cutProof,
})
