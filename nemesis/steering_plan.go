package nemesis

import (
	"context"
	"slices"
)

// This file decides in which order a combination causes and ends its conditions.

// choices holds the random choices of a combination. All are made whatever the conditions are, so that a minimization
// can remove one condition without changing the others.
type choices struct {
	target string
	others []string // the other nodes, in a random order
	triple int      // selects the conditions if nobody has chosen them

	backlog       int  // writes that a lagging node misses
	snapshots     int  // most systems keep some entries before their latest snapshot
	holdsPeers    bool // messages between nodes are held too, which include the requests that they forward
	holdsTransfer bool // so is the first attempt to bring the lagging target up to date
	killsFirst    bool // the kill comes before the election
	sparesTarget  bool // if the target lags, the kill hits a peer
	awaitsRestart bool
	restartsAgain bool // the target is restarted once more while the other conditions end
	restartsEarly bool // that happens at the first sign that it catches up, if it lags
	favorsTarget  bool // the target is the only node that can win the election
	releasesLast  bool // the held requests arrive after everything else

	hurries bool // the next step comes at the first sign that the target catches up

	order []Condition // in which the conditions end
}

func drawChoices(s *Scene) choices {
	oneIn := func(n int) bool { return s.Rand.IntN(n) == 0 }
	nodes := Shuffled(IDs(s.Cluster), s.Rand)
	aimed := *s
	if role := []string{RoleLeader, RoleFollower}[s.Rand.IntN(2)]; s.Prefer == "" {
		aimed.Prefer = role
	}
	nodes = aimed.preferred(nodes)
	c := choices{target: nodes[0], others: nodes[1:], triple: s.Rand.IntN(1 << 20),
		backlog: []int{5, 50, 400}[s.Rand.IntN(3)], snapshots: 1 + s.Rand.IntN(2), holdsPeers: !oneIn(4),
		holdsTransfer: !oneIn(3), killsFirst: oneIn(2), sparesTarget: oneIn(3), awaitsRestart: !oneIn(4),
		restartsAgain: !oneIn(4), restartsEarly: !oneIn(3), favorsTarget: !oneIn(4), releasesLast: oneIn(2),
		hurries: oneIn(2), order: slices.Clone(allConditions)}
	s.Rand.Shuffle(len(c.order), func(i, j int) { c.order[i], c.order[j] = c.order[j], c.order[i] })
	return c
}

// promotes reports whether the target gets an election of its own, after it has caught up. It cannot win while it lags.
func (c *steering) promotes() bool {
	return c.favorsTarget && c.set.has(Lagging) && c.set.has(MidElection)
}

func (c *steering) killsPeer() bool { return c.sparesTarget && c.set.has(Lagging) }

// plan sets the stages.
func (c *steering) plan() {
	c.stages = slices.Concat(c.causes(), []stage{{do: c.peak}}, c.ends())
}

// with returns the stages if the combination has the condition, and else nil.
func (c *steering) with(condition Condition, stages ...stage) []stage {
	if !c.set.has(condition) {
		return nil
	}
	return stages
}

// causes returns the stages that cause the conditions. Those that need a working cluster come first, and the
// shortest-lived ones last.
func (c *steering) causes() []stage {
	backlog := c.backlog
	if c.set.has(Snapshotted) {
		backlog = 1
	}
	stages := slices.Concat(
		c.with(HeldRequest, stage{do: c.holdRequests, writes: true}),
		c.with(Lagging, c.fallBehind(backlog)),
		c.with(Reconfigured, c.reconfigure()),
		c.with(Snapshotted, c.awaitSnapshot()))
	if c.interruptsTransfer() {
		stages = append(stages, c.interruptTransfer()...)
	}
	kill, election := c.with(Restarted, stage{do: c.kill}), c.with(MidElection, c.deposeLeader())
	if !c.killsFirst {
		kill, election = election, kill
	}
	return slices.Concat(stages, kill, election, c.with(Restarted, c.restart(c.awaitsRestart)),
		c.with(InMaintenance, c.maintain()))
}

func (c *steering) interruptsTransfer() bool {
	return c.holdsTransfer && c.set.has(HeldRequest) && c.set.has(Lagging) && c.set.has(Snapshotted)
}

// ends returns the stages that end the conditions.
func (c *steering) ends() []stage {
	// Between nodes, a receiver learns that the sender of held bytes was reset only once the partition is over.
	releasesLast := c.releasesLast || c.holdsPeers || c.interruptsTransfer()
	var stages, again []stage
	if c.restartsAgain && !c.killsPeer() {
		again = c.with(Restarted, stage{do: c.kill}, c.restart(true))
	}
	lags, undecided := c.set.has(Lagging), c.set.has(MidElection)
	for _, condition := range c.order {
		switch {
		case !c.set.has(condition):
			continue
		case condition == Lagging:
			stages, lags = append(stages, c.rejoin()), false
		case condition == MidElection:
			stages, undecided = append(stages, c.elect(lags)...), false
		case condition == HeldRequest && !releasesLast:
			stages = append(stages, c.release())
			continue
		default:
			continue
		}
		switch {
		case !c.set.has(Lagging) || lags || undecided: // the target has nothing to catch up on, or cannot yet
		case again != nil && c.restartsEarly:
			stages, again = slices.Concat(stages, []stage{c.awaitCatchUp(true)}, again), nil
		default:
			stages = append(stages, c.awaitCatchUp(c.hurries && c.promotes()))
		}
	}
	if c.promotes() {
		stages = slices.Concat(stages, []stage{c.reconnect(), c.awaitCatchUp(c.hurries)}, c.listMembers(), c.promote(),
			[]stage{c.relay()})
	}
	stages = slices.Concat(stages, again, c.with(MidElection, c.reconnect()))
	if c.set.has(Lagging) || c.set.has(MidElection) || c.set.has(Restarted) {
		stages = append(stages, c.awaitCatchUp(false))
	}
	if releasesLast {
		stages = append(stages, c.with(HeldRequest, c.release())...)
	}
	return slices.Concat(stages, c.listMembers(),
		c.with(InMaintenance, stage{limit: reactionTime}, stage{do: func(context.Context) error {
			c.stopMaintenance()
			return nil
		}}))
}
