package nemesis

import (
	"slices"
	"time"
)

// A Recipe is a fixed sequence of faults, called steps. Each step is healed, and the cluster is given time to recover,
// before the next begins.
type Recipe struct {
	Name    string
	Summary string
	Nodes   int           // initial cluster size
	Steps   []Fault       // a fault may occur several times
	Hold    time.Duration // how long a step stays active after it is verified
	Rest    time.Duration // delay between the end of one step and the next
	// Graceful marks a routine maintenance procedure, which clients should barely notice.
	Graceful bool
}

// Kinds returns the distinct faults among the steps.
func (r Recipe) Kinds() (kinds []Fault) {
	for _, step := range r.Steps {
		if !slices.ContainsFunc(kinds, func(f Fault) bool { return f.Name == step.Name }) {
			kinds = append(kinds, step)
		}
	}
	return kinds
}

// Takes estimates the total duration of the recipe.
func (r Recipe) Takes() time.Duration {
	return time.Duration(len(r.Steps)) * (r.Hold + r.Rest + stepTime)
}

// stepTime estimates how long it takes to install and heal a step.
const stepTime = 15 * time.Second

// Plan returns the recipe's schedule, starting at the given time. Only the order of the entries matters, because the
// scheduler sets their actual times.
func (r Recipe) Plan(at time.Duration) []Planned {
	var plan []Planned
	for i, step := range r.Steps {
		plan = append(plan, Planned{ID: i + 1, Fault: step.Name, At: at, HealAt: at + r.Hold})
	}
	return plan
}
