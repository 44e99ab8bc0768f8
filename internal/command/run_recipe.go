package command

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"coup/internal/spec"
	"coup/nemesis/catalogue"
)

const (
	// recipeTime is the minimum default time limit of a recipe. A recipe normally finishes earlier.
	recipeTime = 5 * time.Minute
	// recipeWarmUp is the default warm-up, which is the baseline for the recipe's steps.
	recipeWarmUp = 8 * time.Second
)

// readFaults parses the fault selection, or sets up the run for --recipe.
func (f *runFlags) readFaults(cmd *cobra.Command) error {
	o := &f.Options
	if !cmd.Flags().Changed("recipe") {
		if f.write != "" {
			return errors.New("--write requires --recipe")
		}
		_, err := f.chooseFaults()
		return err
	}
	recipe, err := catalogue.FindRecipe(o.Recipe)
	if err != nil {
		return fmt.Errorf("--recipe: %w", err)
	}
	if flag := specOf(cmd).First(spec.SetByRecipe); flag != "" {
		return fmt.Errorf("--%s cannot be combined with --recipe, which sets it", flag)
	}
	o.Nodes, f.Selected = recipe.Nodes, recipe.Kinds()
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
