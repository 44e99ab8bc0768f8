package reconfig

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"coup/cluster"
	"coup/history/membership"
	"coup/nemesis"
	"coup/nemesis/script"
)

// This file hands the script of a race to a player, and records what that has done.

// A Player takes the steps of one race. Package player implements it.
type Player interface {
	// Take takes a step, and reports whether the next ones may follow. It returns an error if the step was to change
	// the cluster.
	Take(ctx context.Context, step script.Step) (proceed bool, _ error)
	// Proven waits for the proofs of the steps so far, and returns the first failure.
	Proven() error
	// Heal undoes what the steps have left. The Parts of its outcome hold all of their actions.
	Heal(ctx context.Context) nemesis.Outcome
}

// A Race is what a [Player] needs to know about one.
type Race struct {
	Cast       map[string][]string // the nodes for each name, whatever its step selects
	NonMembers []string            // these cannot succeed the leader, whatever they claim
	Origin     time.Time           // from which the times of the requests count
	// Send starts the admin clients of the step "race changes", and returns at once.
	Send func(leader string)
}

// A NewPlayer returns the player of a race.
type NewPlayer func(ctx context.Context, s *nemesis.Scene, race Race) Player

// An activeRace is a race whose steps have not been undone.
type activeRace struct {
	Player
	r    *reconfiguration
	side []string            // see leaderSide
	send func(leader string) // for the next step that sends changes

	earlierParts, earlierFailures int
}

// beginRace makes a race against the first node of a side the active failure.
func (r *reconfiguration) beginRace(ctx context.Context, side []string) *activeRace {
	p := &activeRace{r: r, side: side, earlierParts: len(r.parts), earlierFailures: len(r.history.Failures)}
	heir := side[min(1, len(side)-1)]
	p.Player = r.newPlayer(ctx, r.scene, Race{Cast: map[string][]string{"old": side[:1], "side": side, "heir": {heir}},
		NonMembers: r.nonMembers(), Origin: r.origin, Send: func(leader string) { p.send(leader) }})
	r.failure.Now = p
	return p
}

// stepsOf parses a part of a race's script.
func stepsOf(text string) []script.Step { return script.MustContinue(naming, text) }

// play takes further steps, until one fails that the others depend on.
func (p *activeRace) play(ctx context.Context, text string) error {
	for _, step := range stepsOf(text) {
		begun := p.r.now()
		proceed, err := p.Take(ctx, step)
		p.r.lead[step.Form] = p.r.now() - begun
		if !proceed {
			return cmp.Or(p.Proven(), err)
		}
	}
	return nil
}

// Heal implements Installed. It records the actions, in place of those of an earlier attempt.
func (p *activeRace) Heal(ctx context.Context) nemesis.Outcome {
	r, o := p.r, p.Player.Heal(ctx)
	r.parts = append(r.parts[:p.earlierParts], o.Parts...)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.history.Failures = r.history.Failures[:p.earlierFailures]
	for _, a := range o.Parts {
		if failure, is := p.leaderFailure(a); is {
			r.history.Failures = append(r.history.Failures, failure)
		}
	}
	return o
}

// failureKinds holds the kind of leader failure for the fault of each action.
var failureKinds = map[string]string{"kill-node": "killed", "pause": "paused", "split": "partitioned"}

// leaderFailure describes a proven action for the membership checker, if it has hit the leader or its side.
func (p *activeRace) leaderFailure(a nemesis.ScriptAction) (_ membership.Failure, is bool) {
	leader, targets := p.side[0], a.Install.Targets
	if a.Install.Result != nemesis.ResultInstalled || !slices.Equal(targets, p.side[:1]) && !SameNodes(targets, p.side) {
		return membership.Failure{}, false
	}
	f := membership.Failure{Kind: failureKinds[a.Install.Fault], Node: leader,
		With: strings.Join(nemesis.Without(targets, leader), " "), Random: !cluster.TraitsOf(p.r.Cluster).Leader,
		Start: a.Install.Start, End: a.Install.End}
	if a.Heal.Result == nemesis.ResultHealed {
		f.Healing, f.Healed = a.Heal.Start, a.Heal.End
	}
	return f, true
}
