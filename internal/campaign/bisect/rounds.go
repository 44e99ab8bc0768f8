package bisect

import (
	"slices"
	"time"

	"coup/nemesis"
)

// roundSize returns the number of actions in a round with a script. The steering counts as one.
func roundSize(p nemesis.Planned) int {
	size := p.Round.Crashes() + min(1, len(p.Conditions))
	for _, s := range p.Round.Steps {
		if s.Kind != nemesis.StepCrash { // which consists of its crashes
			size++
		}
		if s.Restart {
			size++
		}
	}
	return size
}

// smallerRounds returns the candidates in which one round does less. suspected holds the suspected crash points.
func smallerRounds(c Candidate, suspected []string) (all []Candidate) {
	for i, p := range c.Faults {
		if p.Round == nil {
			continue
		}
		if p.Conditions != "" {
			steering, actors := p, p
			steering.Round, actors.Conditions = nil, ""
			all = append(all, c.with(i, steering), c.with(i, actors))
		}
		for _, steps := range slices.Concat(fewerSteps(p.Round, suspected), fewerCrashes(p.Round.Steps)) {
			if len(steps) > 0 {
				all = append(all, c.with(i, withSteps(p, steps)))
			}
		}
	}
	return all
}

// fewerSteps returns subsets of a round's steps: those with a suspected crash, each actor alone, all but one actor, and
// then all but ever fewer consecutive steps.
func fewerSteps(r *nemesis.Round, suspected []string) (all [][]nemesis.Step) {
	drop := func(unwanted func(nemesis.Step) bool) {
		all = append(all, slices.DeleteFunc(slices.Clone(r.Steps), unwanted))
	}
	drop(func(s nemesis.Step) bool {
		return !slices.ContainsFunc(s.Crashes, func(c nemesis.Crash) bool { return slices.Contains(suspected, c.Point) })
	})
	for _, alone := range []bool{true, false} {
		for _, actor := range r.Actors() {
			drop(func(s nemesis.Step) bool { return s.Actor == actor != alone })
		}
	}
	n := len(r.Steps)
	for chunk := (n + 1) / 2; chunk > 0; chunk /= 2 {
		for from := 0; from < n; from += chunk {
			all = append(all, slices.Delete(slices.Clone(r.Steps), from, min(from+chunk, n)))
		}
	}
	return all
}

// fewerCrashes returns the steps without any crash, and without each single one.
func fewerCrashes(steps []nemesis.Step) [][]nemesis.Step {
	all := [][]nemesis.Step{slices.Clone(steps)}
	for i, s := range steps {
		all[0][i].Crashes = nil
		if s.Restart {
			fewer := slices.Clone(steps)
			fewer[i].Restart = false
			all = append(all, fewer)
		}
		for j := range slices.Backward(s.Crashes) {
			fewer := slices.Clone(steps)
			fewer[i].Crashes = slices.Delete(slices.Clone(s.Crashes), j, j+1)
			all = append(all, fewer)
		}
	}
	for i := range all {
		all[i] = slices.DeleteFunc(all[i], func(s nemesis.Step) bool {
			return s.Kind == nemesis.StepCrash && len(s.Crashes) == 0
		})
	}
	return all
}

// withSteps returns a round with other steps, which it may change. Without a steering, the first begins at once.
func withSteps(p nemesis.Planned, steps []nemesis.Step) nemesis.Planned {
	var idle time.Duration
	if p.Conditions == "" {
		idle = steps[0].At
	}
	for i := range steps {
		steps[i].At -= idle
	}
	p.Round = &nemesis.Round{Length: p.Round.Length, Steps: steps}
	return p
}
