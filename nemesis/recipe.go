package nemesis

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/cluster"
	"coup/internal/faultspec"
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

// Recipes returns the built-in recipes and those of all registered products.
func Recipes() []Recipe {
	rolling := Recipe{
		Name: "rolling-restart", Summary: "stop and restart each of five nodes in turn", Nodes: 5,
		Hold: 3 * time.Second, Rest: 3 * time.Second, Graceful: true,
	}
	for i := range rolling.Nodes {
		rolling.Steps = append(rolling.Steps, restart(fmt.Sprintf("n%d", i+1)))
	}
	all := []Recipe{rolling}
	for _, p := range products {
		all = append(all, p.Recipes()...)
	}
	return all
}

// FindRecipe returns the named recipe. If there is none, the error lists the available recipes.
func FindRecipe(name string) (Recipe, error) {
	if name != "" { // fast path: most runs have no recipe, and simulated runs call this often
		for _, r := range Recipes() {
			if r.Name == name {
				return r, nil
			}
		}
	}
	return Recipe{}, noRecipe(name)
}

type noRecipe string

func (name noRecipe) Error() string {
	var names []string
	for _, r := range Recipes() {
		names = append(names, fmt.Sprintf("%s (%s)", r.Name, r.Summary))
	}
	return fmt.Sprintf("there is no recipe %q; use one of %s", string(name), strings.Join(names, ", "))
}

// Plan returns the recipe's schedule, starting at the given time. Only the order of the entries matters, because the
// scheduler sets their actual times.
func (r Recipe) Plan(at time.Duration) []Planned {
	var plan []Planned
	for i, step := range r.Steps {
		plan = append(plan, Planned{ID: i + 1, Fault: step.Name, At: at, HealAt: at + r.Hold})
	}
	return plan
}

// restart returns a step that stops a node with SIGTERM. Healing restarts the node and waits until it has caught up.
func restart(node string) Fault {
	return Fault{
		Name: "restart " + node, Summary: "stop " + node + " with SIGTERM and restart it", Class: ClassOther,
		KeepsQuorum: true, Leaderless: true,
		Effect: Effect{Files: faultspec.FilesIntact},
		Uses:   []Ability{ToStop},
		Suits: func(c cluster.Cluster) error {
			if !slices.Contains(IDs(c), node) {
				return fmt.Errorf("there is no %s", node)
			}
			return nil
		},
		Do: func(ctx context.Context, s *Scene) (Installed, Outcome) {
			outcome := Outcome{Result: ResultInstalled, Targets: []string{node}}
			down, after, err := StopNode(ctx, s.Cluster, node)
			outcome.Processes = after
			return Compose(s.Cluster, down).Then(func(ctx context.Context, _ *Outcome) error {
				return s.AwaitCaughtUp(ctx, node)
			}), outcome.Unless(err)
		},
	}
}
