package script

import (
	"slices"
	"time"
)

// Without returns a valid script that lacks the steps from index from up to to; see [Script.Filter].
func (s Script) Without(from, to int) Script {
	return s.Filter(func(i int) bool { return i < from || i >= to })
}

// Filter returns a valid script with the steps whose indexes keep accepts. A removed step passes its delay on to the
// next one, takes the crashes that follow from it along, and leaves a choice of nodes behind if its name is in use.
func (s Script) Filter(keep func(index int) bool) Script {
	steps := slices.Clone(s.Steps)
	for i, step := range steps {
		orphaned := step.Form == CrashAgain && !steps[i-1].Form.crashesAtPoint()
		if !keep(i) || orphaned {
			steps[i] = step.choice()
		}
	}
	for i, step := range slices.Backward(steps) {
		if !slices.ContainsFunc(steps[i+1:], func(later Step) bool { return later.uses(step.Name) }) {
			steps[i].Name = ""
		}
		if steps[i].Form == Choose && steps[i].Name == "" {
			steps[i].Nodes = nil
			steps[i].Except = nil
		}
	}
	var kept []Step
	var delay time.Duration
	for _, step := range steps {
		delay += step.After
		if step.Form != Choose || step.Name != "" {
			step.After = delay
			kept = append(kept, step)
			delay = 0
		}
	}
	return Script{kept}
}

// Compact returns the same script in fewer lines: it has no unused name, and a step that directly follows the choice of
// its nodes chooses them itself.
func (s Script) Compact() Script {
	var steps []Step
	for _, step := range s.Without(0, 0).Steps {
		if n := len(steps); n > 0 && step.canTakeOver(steps[n-1]) {
			choice := steps[n-1]
			steps = steps[:n-1]
			step.After = choice.After
			step.Nodes = choice.Nodes
			step.Except = choice.Except
			step.Name = choice.Name
		}
		steps = append(steps, step)
	}
	return Script{steps}.Without(0, 0)
}

func (s Step) canTakeOver(choice Step) bool {
	return choice.Form == Choose && s.After == 0 && s.Name == "" && !s.Form.elects() && len(s.Except) == 0 &&
		slices.Equal(s.Nodes, Selector{choice.Name}) && !slices.Contains(s.Others, choice.Name)
}

func (s Step) uses(name string) bool {
	return slices.Contains(s.terms(), name)
}

// choice returns the step that only gives the name that s gives.
func (s Step) choice() Step {
	choice := Step{After: s.After, Form: Choose, Nodes: s.Nodes, Except: s.Except, Name: s.Name}
	if s.Form.elects() {
		choice.Nodes = Selector{Leader}
	} else if s.Form.makesNode() {
		choice.Nodes = Selector{Follower}
	}
	return choice
}
