package schedule

import (
	"cmp"
	"slices"
	"time"

	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/player"
	"coup/nemesis/reconfig"
	"coup/nemesis/strategy"
)

type (
	move = strategy.Move
	hold = strategy.Hold
	dice = strategy.Dice
)

// failoverFaults force a failover, best first. Every adaptive run must test the first one that it has.
var failoverFaults = []string{"kill-leader", "isolate-leader", "kill-all"}

// fallback names the strategy that gets all faults which no other strategy has.
const fallback = "other"

// extensions maps a fault to the one whose demands it extends. A run that excludes the latter plays neither.
var extensions = map[string]string{
	catalogue.IsolateMinority: "split", catalogue.FloodLeader: "split", player.ChangeRoles: reconfig.ConcurrentReconfig,
}

// auditTime is how long clients get to read from a node that has caught up.
const auditTime = 800 * time.Millisecond

// builtIn holds the strategies of the default run. They rely only on what replicated systems have in common. A fault
// also joins the strategy that its field Strategy names.
var builtIn = []strategy.Strategy{
	{
		Name: "failover", Share: 30, Length: 2 * time.Second, Opening: 4,
		First: []move{{Fault: "pause-isolated-leader"}, {Fault: "isolate-leader"},
			// A quick failover must not end the partition before the kill.
			{Fault: "kill-isolated-leader", Load: strategy.Focus, Hold: hold{AtLeast: 450 * time.Millisecond, Writes: 1}},
			// The old leader can serve a stale read only after the next one has committed, and readers need a moment.
			{Fault: "rewind-leader", Hold: hold{Writes: 12}}, {Fault: "pause-leader"}},
		Episode: func(d dice, first move) []move {
			// Healing as soon as the next leader commits lets the old one act on requests and leases that are still valid.
			first.Hold = cmp.Or(first.Hold, hold{Writes: strategy.Pick(d, 1, 4, 12)})
			switch {
			case !d.Opening:
				return append([]move{first}, strategy.Pick(d, nil, killAgain(d), killAgain(d), hitNewLeader(d))...)
			case first.Load == strategy.Focus || first.Hold.Tested: // these leave the most conflicting entries behind
				return restartTwice(d, first)
			}
			return []move{first}
		},
	},
	{
		Name: "power loss", Share: 15, Length: 2 * time.Second,
		First: []move{{Fault: "kill-all-syncing", Load: strategy.Burst}, {Fault: "kill-all"}},
		Episode: func(d dice, first move) []move {
			again := []move{{Fault: "kill-all", After: strategy.WhenServing, Delay: d.UpTo(200 * time.Millisecond)}}
			if d.Opening {
				return append([]move{first}, again...)
			}
			return slices.Concat([]move{first}, again, strategy.Pick(d, nil, again, hitNewLeader(d), killRecovering(d)))
		},
	},
	{
		// A long absence, with many writes, makes the leader compact its log, so that the node needs a snapshot.
		Name: "lagging node", Share: 22, Length: 3 * time.Second, MinNodes: 3,
		First: []move{{Fault: "kill-node", Load: strategy.Burst}},
		Episode: func(d dice, first move) []move {
			// Absences grow with the run, for systems that seldom compact their logs.
			growth := strategy.Pick(d, 0, max(0, d.Elapsed.Minutes()-0.5))
			first.Hold = hold{AtLeast: 5*time.Second + time.Duration(4*growth*float64(time.Second)),
				Backlog: 700 + int(2500*growth), Writes: 1}
			// A restart would repair what is wrong only in memory, so clients need time to read the keys that the node
			// missed. But a background task may repair what is wrong only on disk, so half of the episodes do not wait.
			again := killAgain(d)
			if d.Opening {
				first.Prefer, again[0].Delay = nemesis.RoleFollower, again[0].Delay+auditTime
				return append([]move{first}, again...)
			}
			again[0].Delay += strategy.Pick(d, 0, auditTime)
			return slices.Concat([]move{first}, again, strategy.Pick(d, nil, killAgain(d), killRecovering(d)))
		},
	},
	{
		Name: "stale candidate", Share: 7, Length: 1500 * time.Millisecond,
		First: []move{{Fault: "stale-candidate"}}, Episode: awaitCandidate,
	},
	{
		Name: "deposed candidate", Share: 7, Length: 2 * time.Second,
		First: []move{{Fault: "deposed-candidate", Load: strategy.Focus}}, Episode: awaitCandidate,
	},
	{Name: "split vote", Share: 7, Length: 2 * time.Second, First: []move{{Fault: "split-vote"}}},
	{Name: "forgotten vote", Share: 7, Length: 2500 * time.Millisecond, First: []move{{Fault: "kill-voters"}}},
	{
		Name: "short leaderships", Share: 5, Length: 3 * time.Second, Opening: -1,
		First: []move{{Fault: "leader-churn"}},
		Episode: func(d dice, first move) []move {
			first.Hold.AtLeast = 2*d.Failover + d.UpTo(d.Failover)
			return []move{first}
		},
	},
	{
		Name: "torn write", Share: 6, Length: time.Second,
		First: []move{{Fault: "torn-write", Load: strategy.Lull}},
		Episode: func(d dice, first move) []move {
			// Many tears happen to leave a valid file. Each further one is also the restart that tests the one before.
			again := move{Fault: first.Fault, After: strategy.WhenServing, Load: strategy.Lull}
			return slices.Concat([]move{atFollower(d, first), again, again}, killAgain(d))
		},
	},
	{
		// Programs handle a failed fsync wrongly more often than a failed write.
		Name: "disk error", Share: 6, Length: time.Second,
		First:   []move{{Fault: "fail-fsync", Weight: 3, Load: strategy.Lull}, {Fault: "fail-write"}, {Fault: "full-disk"}},
		Episode: func(d dice, first move) []move { return restartTwice(d, atFollower(d, first)) },
	},
	{
		// Many crash points are reached only when the system compacts its log.
		Name: "crash point", Share: 24, Length: 3500 * time.Millisecond,
		First: []move{{Fault: "crash-point", Load: strategy.Burst}}, Episode: restartTwice,
	},
	{
		// Its races are between membership requests, and it lasts so long that the usual load would cost a whole cluster.
		Name: "reconfiguration", Share: 14, Length: 8 * time.Second,
		First: []move{{Fault: "concurrent-reconfig", Load: strategy.Light}},
		Episode: func(d dice, first move) []move {
			// Injection plays several rounds. Further ones have random scenarios, for which a short run has no time.
			if d.Opening { // the fault restarts a node itself, and even a short run should change roles
				return []move{first, {Fault: player.ChangeRoles, After: strategy.WhenServing}}
			}
			if d.Elapsed > time.Minute {
				first.Hold.AtLeast = 6 * d.Failover
			}
			return restartTwice(d, first)
		},
	},
	{
		Name: "roles", Share: 400, Length: 10 * time.Second, Opening: -1, MinNodes: 3,
		First: []move{{Fault: player.ChangeRoles, Load: strategy.Light}},
	},
	{Name: "bare majority", Share: 14, Length: 3 * time.Second, First: []move{{Fault: catalogue.IsolateMinority}}},
	{
		// A system whose leader's disk hangs may wait for that disk, so this hold does not wait for clients.
		Name: "slow disk", Share: 1, Length: 2 * time.Second, Opening: -1, First: []move{{Fault: "slow-fsync"}},
		Episode: func(d dice, first move) []move {
			first.Hold.AtLeast = d.Failover + d.UpTo(d.Failover)
			return []move{first}
		},
	},
	{
		Name: "stalled disk", Share: 13, Length: 1500 * time.Millisecond,
		First: []move{{Fault: "stall-leader"}, {Fault: "stall-point", Weight: 2, Load: strategy.Burst}},
		Episode: func(d dice, first move) []move {
			// The node resumes with work that began before the others moved on.
			if first.Hold = (hold{AtLeast: 2 * d.Failover, Writes: 4}); d.Opening {
				return []move{first}
			}
			return append([]move{first}, strategy.Pick(d, killAgain(d), killRecovering(d), hitNewLeader(d))...)
		},
	},
	{Name: "stalled power loss", Share: 5, Length: 3 * time.Second, First: []move{{Fault: "kill-all-stalled", Load: strategy.Focus}}},
	{
		Name: fallback, Share: 12, Length: 5 * time.Second, First: []move{{Fault: "split"}},
		Episode: func(d dice, first move) []move {
			first.Hold = hold{AtLeast: d.Failover + d.UpTo(d.Failover), Tested: true}
			return []move{first}
		},
	},
}

// clockStrategies returns the strategy for clock faults, if the run has no rewind-leader to test them in its opening.
func clockStrategies(spec Spec) []strategy.Strategy {
	if _, rewinds := spec.ByName()["rewind-leader"]; rewinds {
		return nil
	}
	return []strategy.Strategy{{
		Name: "clock", Share: 3, Length: 2500 * time.Millisecond,
		First: []move{{Fault: "jump-clock"}, {Fault: "strobe-clock"}},
		Episode: func(_ dice, first move) []move {
			first.Hold.Writes = 12
			return []move{first}
		},
	}}
}

// awaitCandidate gives an outdated node time to win an election. A correct system elects nobody, so the hold cannot
// wait for writes. A former leader needs one election timeout to learn the current term, and another to campaign.
func awaitCandidate(d dice, first move) []move {
	first.Hold.AtLeast = 700*time.Millisecond + 2*d.Failover
	return []move{first}
}

// atFollower aims the opening's disk fault at a follower. That needs no election, and the leader remembers what the
// follower has acknowledged, so it notices a loss that a new leader would silently repair.
func atFollower(d dice, first move) move {
	if d.Opening {
		first.Prefer = nemesis.RoleFollower
	}
	return first
}

// restartTwice follows a disk fault or a crash with a second restart, to show whether the first repaired the files.
func restartTwice(d dice, first move) []move { return append([]move{first}, killAgain(d)...) }

// killAgain kills the previous target just after it has caught up.
func killAgain(d dice) []move {
	return []move{{Fault: "kill-node", After: strategy.WhenServing, Delay: d.UpTo(200 * time.Millisecond)}}
}

// killRecovering kills the previous target while it starts or catches up.
func killRecovering(d dice) []move {
	return []move{{Fault: "kill-node", After: strategy.WhenHealed, Delay: d.UpTo(300 * time.Millisecond)}}
}

// hitNewLeader hits the next leader as soon as there is one.
func hitNewLeader(d dice) []move {
	return []move{{Fault: strategy.Pick(d, "kill-leader", "isolate-leader"), After: strategy.WhenHealed,
		Hold: hold{Writes: 1}}}
}
