package command

import (
	"slices"

	"github.com/spf13/cobra"

	"coup/internal/campaign/regression"
)

// useRegression adopts the settings of a script file, if `coup run` plays nothing else. Flags take precedence.
func (f *runFlags) useRegression(cmd *cobra.Command) error {
	if !f.searches {
		return nil
	}
	file, err := regression.Selected(f.faults.List)
	if file == nil {
		return err
	}
	given := specOf(cmd)
	if file.Duration > 0 && !given.Has("duration") {
		f.Options.Duration = file.Duration // as a default, with which the run still stops at a violation
	}
	f.Options.Regression = &file.Regression
	return file.Each(func(name, value string) error {
		if !given.Has(name) {
			return cmd.Flags().Set(name, value)
		}
		if !given.Is(name, file.Settings.Value(name)) && !slices.Contains(file.Overridden, "--"+name) {
			file.Overridden = append(file.Overridden, "--"+name)
		}
		return nil
	})
}
