package catalogue

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/cluster"
	"coup/internal/faultspec"
	"coup/nemesis"
	"coup/nemesis/player"
)

// Recipes returns the built-in recipes and those of all registered products.
func Recipes() []nemesis.Recipe {
	rolling := nemesis.Recipe{
		Name: "rolling-restart", Summary: "stop and restart each of five nodes in turn", Nodes: 5,
		Hold: 3 * time.Second, Rest: 3 * time.Second, Graceful: true,
	}
	for i := range rolling.Nodes {
		rolling.Steps = append(rolling.Steps, restart(fmt.Sprintf("n%d", i+1)))
	}
	return append([]nemesis.Recipe{rolling}, nemesis.ProductRecipes()...)
}

// FindRecipe returns the named recipe. If there is none, the error lists the available recipes.
func FindRecipe(name string) (nemesis.Recipe, error) {
	if name != "" { // fast path: most runs have no recipe, and simulated runs call this often
		for _, r := range Recipes() {
			if r.Name == name {
				return r, nil
			}
		}
	}
	return nemesis.Recipe{}, noRecipe(name)
}

type noRecipe string

func (name noRecipe) Error() string {
	var names []string
	for _, r := range Recipes() {
		names = append(names, fmt.Sprintf("%s (%s)", r.Name, r.Summary))
	}
	return fmt.Sprintf("there is no recipe %q; use one of %s", string(name), strings.Join(names, ", "))
}

// restart returns a step that stops a node with SIGTERM. Healing restarts the node and waits until it has caught up.
func restart(node string) nemesis.Fault {
	return player.Scripted{Inject: "terminate " + node, CatchUp: true}.On(nemesis.Fault{
		Name: "restart " + node, Summary: "stop " + node + " with SIGTERM and restart it", Class: nemesis.ClassOther,
		KeepsQuorum: true, Leaderless: true,
		Effect: nemesis.Effect{Files: faultspec.FilesIntact},
		Uses:   []nemesis.Ability{nemesis.ToStop},
		Suits: func(c cluster.Cluster) error {
			if !slices.Contains(nemesis.IDs(c), node) {
				return fmt.Errorf("there is no %s", node)
			}
			return nil
		},
	})
}
