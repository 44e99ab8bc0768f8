package command

import (
	"os"

	"github.com/spf13/cobra"

	"coup/internal/process"
	"coup/internal/spec"
)

// repeat returns the command line that repeats the run. It spells out choices that could resolve differently on another
// machine.
func (f *runFlags) repeat(cmd *cobra.Command, environment string) string {
	if given := os.Getenv(process.RepeatVariable); given != "" {
		return given
	}
	if f.Options.Endpoints != nil { // the faults file defines the faults
		return specOf(cmd).Without(spec.Invocation|spec.Environment).With("seed", f.Options.Seed).Line(cmd.CommandPath())
	}
	faults := ""
	// "coup verify" has no --faults, and skips the same faults again by itself.
	if len(f.Skipped) > 0 && cmd.Flags().Lookup("faults") != nil {
		faults = f.SpellFaults(f.chosen.List, environment)
	}
	if f.Options.Adaptive { // a list of single faults would select a fixed schedule
		faults = ""
	} else if cmd.Name() == "soak" { // it chooses from the whole selection as it goes
		faults = f.chosen.List
	}
	line := repeat(cmd, environment, f.Options.Seed, faults)
	if context := f.app.Pods.Pods.Context; context != "" && !cmd.Flags().Changed("context") {
		line = spec.New().With("context", context).Line(line) // the current one may change
	}
	return line
}

// repeat returns cmd's command line with an explicit environment and seed. If faults is not empty, it replaces
// --faults.
func repeat(cmd *cobra.Command, environment string, seed uint64, faults string) string {
	s := specOf(cmd).Without(spec.Invocation)
	command := cmd.CommandPath()
	if faults != "" {
		s = s.Unset("faults")
		command = spec.New().With("faults", faults).Line(command)
	}
	return s.With("env", environment).With("seed", seed).Line(command)
}
