package command

import (
	"fmt"

	"coup/internal/command/terminal"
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

// printRecipe prints the faults of a recipe in their order.
func printRecipe(t *terminal.Terminal, r nemesis.Recipe) {
	t.Printf("%s  %s\n", t.Paint(terminal.Bold, r.Name), t.Hanging(r.Summary, len(r.Name)+2))
	printField(t, "details", fmt.Sprintf("A recipe for --recipe, which starts with %s. Each step lasts %v, and the next "+
		"follows %v after it is healed.", format.Of(r.Nodes, "node"), r.Hold, r.Rest))
	printSteps(t, nemesis.Names(r.Steps))
}
