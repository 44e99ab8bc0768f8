package catalogue

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/player"
	"coup/nemesis/script"
)

// This file has the built-in scripts that partition nodes in stages, or halt a partitioned leader.

// changingPartition fills in f as a fault that only cuts and restores links.
func changingPartition(f nemesis.Fault) nemesis.Fault {
	f.Class = nemesis.ClassNetwork
	f.Minimum = 3
	f.Uses = append([]nemesis.Ability{nemesis.ToCut}, f.Uses...)
	f.Proof = nemesis.StepProof
	if f.Takes == nil {
		f.Takes = []nemesis.Resource{nemesis.ClaimLinks}
	}
	return f
}

var flapping = player.Scripted{
	Inject: "isolate any as victim",
	Held:   "wait 50ms to 700ms; heal victim; wait 50ms to 700ms; isolate victim",
	Vary:   flapForever,
}.On(changingPartition(nemesis.Fault{
	Name: "flapping", KeepsQuorum: true, Groups: nemesis.PartitionGroups, Instant: true,
	Summary: "repeatedly partition and reconnect one node, faster than elections can settle",
}))

// flapForever aims half of the injections at the leader.
func flapForever(_ context.Context, s *nemesis.Scene, sc *player.Scripted) error {
	victim := nemesis.TheLeader(s)
	if s.Rand.IntN(2) == 0 {
		victim = nemesis.AFollower(s)
	}
	steps := make([]script.Step, 32)
	for i := range steps {
		steps[i] = script.Step{Form: []script.Form{script.Isolate, script.Heal}[i%2], Nodes: victim,
			After: nemesis.DrawTime(s.Rand, 50*time.Millisecond, 700*time.Millisecond)}
	}
	sc.Cast = map[string][]string{"victim": victim}
	sc.Held = ""
	sc.More = func(context.Context) ([]script.Step, error) { return slices.Concat(steps[1:], steps[:1]), nil }
	return nil
}

var swizzle = player.Scripted{
	Inject: "isolate any as v1",
	Held:   "after 100ms: isolate any except v1 as v2; after 200ms: heal v2; after 100ms: heal v1",
	Vary:   swizzleSome,
}.On(changingPartition(nemesis.Fault{
	Name: "swizzle", Groups: nemesis.PartitionGroups, Instant: true,
	Summary: "partition nodes one at a time, then reconnect them one at a time in a different order",
}))

// swizzleSome chooses two or more victims.
func swizzleSome(_ context.Context, s *nemesis.Scene, sc *player.Scripted) error {
	nodes := nemesis.IDs(s.Cluster)
	victims := nemesis.Shuffled(nodes, s.Rand)[:2+s.Rand.IntN(len(nodes)-1)]
	delay := func() time.Duration { return nemesis.DrawTime(s.Rand, 50*time.Millisecond, 300*time.Millisecond) }
	*sc = player.Scripted{Targets: "victims", Cast: map[string][]string{"victims": victims}}
	sc.Inject = "choose all as victims\n"
	var names []string
	for i := range victims {
		names = append(names, fmt.Sprint("v", i+1))
		sc.Cast[names[i]] = victims[i : i+1]
		sc.Inject += "choose any as " + names[i] + "\n"
		if after := delay(); i > 0 {
			sc.Held += fmt.Sprintf("after %v: isolate %s\n", after, names[i])
		}
	}
	sc.Inject += "isolate v1"
	back := nemesis.Shuffled(names, s.Rand)
	if slices.Equal(back, names) {
		slices.Reverse(back)
	}
	for _, name := range back {
		sc.Held += fmt.Sprintf("after %v: heal %s\n", delay(), name)
		sc.Healing += "heal " + name + "\n"
	}
	return nil
}

var leaderChurn = player.Scripted{
	Inject: "isolate leader as old",
	Held: `
wait until leader other than old as new
wait 1ms to 500ms
isolate new
heal old`,
	Vary: func(_ context.Context, s *nemesis.Scene, sc *player.Scripted) error {
		c := &churn{Scene: s}
		*sc = player.Scripted{First: c.depose(s.Leader), Held: fmt.Sprint("wait ", nemesis.LeaderPollInterval), More: c.poll}
		return nil
	},
}.On(changingPartition(nemesis.Fault{
	Name:    "leader-churn",
	Summary: "partition every new leader within 500 ms of its election, and each time reconnect a former leader",
	Details: "Clients can still reach a partitioned leader, so it appends entries that it cannot commit. Half of these " +
		"leaders can still reach one follower, which may become the next leader. As a result, logs end in conflicting " +
		"entries from several terms, and the longest log is not the most up to date (Raft paper, section 5.4 and figures 7 " +
		"and 8). A majority is always connected, but has a leader only briefly.",
	Role: nemesis.Role{Is: nemesis.RoleLeader, Did: "isolated"}, Groups: nemesis.PartitionGroups,
}))

// A churn generates the steps of leader-churn.
type churn struct {
	*nemesis.Scene
	deposed []string // the partitioned leaders, oldest first
	due     string   // the leader whose delay has begun; may be empty
}

// depose partitions a leader, and reconnects the oldest ones so that a majority stays connected.
func (c *churn) depose(leader string) []script.Step {
	nodes, victim := nemesis.IDs(c.Cluster), script.Selector{leader}
	steps := []script.Step{{Form: script.Isolate, Nodes: victim}}
	if others := nemesis.Without(nodes, leader); c.Rand.IntN(2) == 0 {
		steps = []script.Step{{Form: script.DropTo, Nodes: victim, Others: others},
			{Form: script.Drop, Nodes: victim, Others: nemesis.Without(others, nemesis.Shuffled(others, c.Rand)[0])}}
	}
	c.deposed = append(c.deposed, leader)
	c.due = ""
	if excess := len(c.deposed) - 1 - c.Rand.IntN((len(nodes)-1)/2); excess > 0 {
		steps = append(steps, script.Step{Form: script.Heal, Nodes: c.deposed[:excess]})
		c.deposed = c.deposed[excess:]
	}
	return steps
}

// longestLeadership is the longest delay before a new leader is partitioned: about the shortest election timeout.
const longestLeadership = 500 * time.Millisecond

// poll looks for a new leader, and deposes it either at once or after a random delay.
func (c *churn) poll(ctx context.Context) ([]script.Step, error) {
	wait := script.Step{Form: script.Wait, Time: nemesis.LeaderPollInterval}
	switch leader, _ := nemesis.CurrentLeader(ctx, c.View); {
	case leader == "" || slices.Contains(c.deposed, leader):
		c.due = ""
	case leader != c.due && c.Rand.IntN(2) == 0:
		c.due = leader
		wait.Time = nemesis.DrawTime(c.Rand, 0, longestLeadership)
	default:
		return append(c.depose(leader), wait), nil
	}
	return []script.Step{wait}, nil
}

// crashBridge leaves one node as the only link between two halves, and crashes it repeatedly.
var crashBridge = player.Scripted{
	Inject: `
choose follower as bridge
choose minority except bridge as far
choose all except bridge+far as near
cut far from near
after 250ms: crash bridge`,
	Held:    "wait 50ms to 400ms; start bridge; wait 300ms to 1.5s; crash bridge",
	Healing: "heal",
	Targets: "bridge",
	Vary:    crashForever,
}.On(nemesis.Fault{
	Name: "crash-bridge", Summary: "partition the cluster into two halves joined by a single node, and crash that node " +
		"repeatedly",
	Details: "Each half can form a majority with the bridge node. If that node loses any state in a crash, two leaders " +
		"can be elected.",
	Affects: nemesis.SomeTargets,
	Class:   nemesis.ClassProcess, Evidence: []nemesis.Evidence{nemesis.OfDeath, nemesis.OfLinks},
	Groups: []string{"process"}, Instant: true,
	Minimum: 3, Uses: []nemesis.Ability{nemesis.ToCut, nemesis.ToKill}, Proof: nemesis.ProbesProof + "; " + nemesis.KillProof,
})

func crashForever(_ context.Context, s *nemesis.Scene, sc *player.Scripted) error {
	followers := nemesis.Shuffled(s.Others(), s.Rand)
	bridge, far := followers[:1], followers[1:1+len(followers)/2]
	if err := nemesis.Claim(s.View, nemesis.ClaimLinks, nemesis.Resource{Kind: nemesis.TheProcess,
		Node: bridge[0]}); err != nil {
		return err
	}
	var steps []script.Step
	for _, turn := range nemesis.DrawRhythm(s.Rand) {
		steps = append(steps, script.Step{After: turn.Down, Form: script.Start, Nodes: bridge},
			script.Step{After: turn.Up, Form: script.Crash, Nodes: bridge})
	}
	if cluster.IsSequential(s.Cluster) { // no time passes in an injection
		sc.Inject = strings.Replace(sc.Inject, "after 250ms:", "", 1)
	}
	sc.Cast = map[string][]string{"bridge": bridge, "far": far}
	sc.Held = ""
	sc.More = func(context.Context) ([]script.Step, error) { return slices.Clone(steps), nil }
	return nil
}

func claimLeader(_ context.Context, s *nemesis.Scene, _ *player.Scripted) error {
	return nemesis.Claim(s.View, nemesis.Resource{Kind: nemesis.TheProcess, Node: s.Leader})
}

// killIsolatedLeader leaves a node with uncommitted entries on its disk, and makes it recover without its peers.
var killIsolatedLeader = player.Scripted{
	Inject: "isolate leader as old",
	Held:   "wait 100ms to 400ms; crash old",
	Vary:   claimLeader,
}.On(nemesis.Fault{
	Name: "kill-isolated-leader", Strategy: "failover",
	Summary: "partition the leader from all other nodes, kill it within 400 ms, and restart it before the partition ends",
	Details: "Entries that the leader accepted while partitioned are on its disk, but are never committed.",
	Class:   nemesis.ClassNetwork, Role: nemesis.Role{Is: nemesis.RoleLeader, Did: "isolated"}, KeepsQuorum: true,
	OnRequest: true, Minimum: 3,
	Uses: []nemesis.Ability{nemesis.ToCut, nemesis.ToKill}, Takes: []nemesis.Resource{nemesis.ClaimLinks},
	Proof: nemesis.CutProof + "; " + nemesis.KillProof,
})

// pauseIsolatedLeader finds a leader that serves reads without confirming that it still leads. After a plain pause, the
// messages of the next leader are waiting for it, and usually depose it before a client's request is handled.
var pauseIsolatedLeader = player.Scripted{
	Inject:  "pause leader as old; isolate old",
	Healing: "resume old; wait 250ms",
	Vary:    claimLeader,
}.On(nemesis.Fault{
	Name: "pause-isolated-leader", Strategy: "failover",
	Summary: "pause the leader and partition it from all other nodes; it resumes 250 ms before the partition ends",
	Details: "When it resumes, only clients can reach it, and it has not noticed that it was replaced.",
	Class:   nemesis.ClassProcess, Role: nemesis.Role{Is: nemesis.RoleLeader, Did: "paused and isolated"},
	KeepsQuorum: true, Halts: true, OnRequest: true,
	Minimum: 3, RealNodes: true, Evidence: []nemesis.Evidence{nemesis.OfFreezing, nemesis.OfLinks},
	Uses:  []nemesis.Ability{nemesis.ToFreeze, nemesis.ToCut, nemesis.ToWait},
	Takes: []nemesis.Resource{nemesis.ClaimLinks}, Proof: nemesis.PauseProof + "; " + nemesis.CutProof,
})
