package nemesis

import (
	"context"
	"slices"
	"time"

	"coup/cluster"
)

// A step is one stage of a changing partition. After the delay rest, exactly the links in cut are cut.
type step struct {
	rest time.Duration
	cut  []cluster.Link
}

// staged fills in f as a partition that goes through the steps that choose returns. Injection applies the first step
// without its delay. If again is true, the steps repeat, and that delay applies to the repetitions. Otherwise they run
// once, and healing restores the links in the order of the remaining steps, without delays.
func staged(again bool, choose func(nodes []string, leader string, rng Rand) (targets []string, steps []step),
	f Fault) Fault {
	f.Class, f.Groups, f.Instant, f.Minimum, f.Uses, f.Proof = ClassNetwork, partitions, true, 3,
		[]Ability{ToCut}, stepProof
	f.Takes = []Resource{ClaimLinks}
	f.Do = func(ctx context.Context, scene *Scene) (Installed, Outcome) {
		targets, steps := choose(IDs(scene.Cluster), scene.Leader, scene.Rand)
		s, outcome := CutLinks(ctx, scene.Cluster, targets, steps[0].cut)
		return s.inStages(steps, again, outcome), outcome
	}
	return f
}

// inStages returns a fault that takes the partition through the steps after the first, which it has reached with the
// given outcome. See staged for again.
func (s *Partition) inStages(steps []step, again bool, first Outcome) Installed {
	for _, step := range steps[1:] {
		s.Links = append(s.Links, minus(step.cut, s.Links)...)
	}
	if first.Result != ResultInstalled {
		return s
	}
	stages, changes := Compose(s.Cluster), 0 // changes counts the verified steps
	stages.Rests = func(turn int) time.Duration { return steps[(turn+1)%len(steps)].rest }
	stages.Step = func(ctx context.Context) error {
		_, err := s.Become(ctx, steps[stages.Turn%len(steps)].cut)
		if err == nil {
			changes++
		}
		if !again && stages.Turn+1 == len(steps) {
			stages.Step = nil
		}
		return err
	}
	stages.Then(func(ctx context.Context, healed *Outcome) error {
		for turn := stages.Turn + 1; !again && turn < len(steps); turn++ {
			_ = s.Restore(ctx, minus(s.Left, steps[turn].cut)) // if this fails, s.Heal restores the rest
		}
		healed.Changes = changes
		return nil
	})
	stages.Parts = append(stages.Parts, s)
	return stages
}

func onAndOff(nodes []string, leader string, rng Rand) ([]string, []step) {
	victim := []string{leader}
	if rng.IntN(2) == 0 {
		victim = Shuffled(Without(nodes, leader), rng)[:1]
	}
	links := Between(victim, Without(nodes, victim...))
	var steps []step
	for range 16 {
		steps = append(steps,
			step{DrawTime(rng, 50*time.Millisecond, 700*time.Millisecond), links},
			step{DrawTime(rng, 50*time.Millisecond, 700*time.Millisecond), nil})
	}
	return victim, steps
}

func oneByOne(nodes []string, _ string, rng Rand) ([]string, []step) {
	victims := Shuffled(nodes, rng)[:2+rng.IntN(len(nodes)-1)]
	alone := []string{}
	var steps []step
	pass := func() {
		steps = append(steps, step{DrawTime(rng, 50*time.Millisecond, 300*time.Millisecond), isolated(nodes, alone)})
	}
	for _, id := range victims {
		alone = append(alone, id)
		pass()
	}
	back := Shuffled(victims, rng)
	if slices.Equal(back, victims) {
		slices.Reverse(back)
	}
	for _, id := range back {
		alone = Without(alone, id)
		pass()
	}
	return victims, steps
}

// isolated returns all links to and from the nodes in alone.
func isolated(nodes, alone []string) (links []cluster.Link) {
	for _, l := range allLinks(nodes) {
		if slices.Contains(alone, l.From) || slices.Contains(alone, l.To) {
			links = append(links, l)
		}
	}
	return links
}

// DrawTime returns a random duration in [low, high), in steps of a millisecond.
func DrawTime(rng Rand, low, high time.Duration) time.Duration {
	return low + time.Duration(rng.IntN(int((high-low)/time.Millisecond)))*time.Millisecond
}
