package command

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"coup/checker"
	"coup/internal/docgen"
	"coup/internal/runner"
	"coup/internal/terminal"
	"coup/nemesis"
	"coup/systems"
)

const (
	// recipeTime is the minimum default time limit of a recipe. A recipe normally finishes earlier.
	recipeTime = 5 * time.Minute
	// recipeWarmUp is the default warm-up, which is the baseline for the recipe's steps.
	recipeWarmUp = 8 * time.Second
)

// readFaults parses the fault selection, or sets up the run for --recipe.
func (f *runFlags) readFaults(cmd *cobra.Command) error {
	o := &f.options
	if !cmd.Flags().Changed("recipe") {
		if f.write != "" {
			return errors.New("--write requires --recipe")
		}
		_, err := f.faults.Choose(systems.Faults(f.system)...)
		return err
	}
	recipe, err := nemesis.FindRecipe(o.Recipe)
	if err != nil {
		return fmt.Errorf("--recipe: %w", err)
	}
	for _, flag := range []string{"faults", "faults-file", "upgrade-to", "nodes", "interval", "window", "overtime"} {
		if cmd.Flags().Changed(flag) {
			return fmt.Errorf("--%s cannot be combined with --recipe, which sets it", flag)
		}
	}
	o.Nodes, f.drawn = recipe.Nodes, recipe.Kinds()
	if !cmd.Flags().Changed("duration") {
		o.Duration = max(recipeTime, recipe.Takes())
	}
	if !cmd.Flags().Changed("warm-up") {
		o.WarmUp = recipeWarmUp
	}
	if !cmd.Flags().Changed("name") {
		o.Name = recipe.Name
	}
	return nil
}

// writeRecipe writes a recipe's measurements into a page. Each environment has its own generated section.
func writeRecipe(path string, o runner.Options, report checker.Report) error {
	if report.Recipe == nil {
		return errors.New("--write: the run has no recipe results")
	}
	machine, err := docgen.Machine(os.TempDir())
	if err != nil {
		return err
	}
	r := report.Recipe
	name := fmt.Sprintf("recipe %s on %s", r.Name, o.Environment)
	var b strings.Builder
	fmt.Fprintf(&b, "%s on %s: %d clients, %s operations a second; verdict %s. %s.\n\n", r.Name, o.Environment,
		o.Concurrency, terminal.Number(o.Rate),
		report.Verdict, machine)
	b.WriteString(docgen.Table(r.Table()))
	fmt.Fprintf(&b, "\n%s\n", r.Bound())
	line := fmt.Sprintf("`coup run --recipe %s --env %s --write %s` measures this and writes it here.", r.Name,
		o.Environment, path)
	return docgen.Write(path, "Performance", name, line, b.String())
}
