package command

import (
	"fmt"

	"coup/internal/command/testbed"
	"coup/internal/format"
	"coup/nemesis"
	"coup/nemesis/catalogue"
)

// namedRecipe returns the recipe that is the only name, unless a fault has that name too.
func namedRecipe(names []string) (r nemesis.Recipe, found bool) {
	if len(names) != 1 {
		return r, false
	}
	r, err := catalogue.FindRecipe(names[0])
	_, isFault := catalogue.Find(names[0])
	return r, err == nil && !isFault
}

// describeRecipe describes a recipe like a fault, whose steps are the recipe's faults in their order.
func describeRecipe(r nemesis.Recipe) testbed.FaultInfo {
	return testbed.FaultInfo{Name: r.Name, Does: r.Summary, Steps: nemesis.Names(r.Steps),
		Details: fmt.Sprintf("A recipe for --recipe, which starts with %s. Each step lasts %v, and the next follows %v "+
			"after it is healed.", format.Of(r.Nodes, "node"), r.Hold, r.Rest)}
}
