package command

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"coup/internal/present/report"
	"coup/internal/process"
	"coup/nemesis"
	"coup/systems"
)

// repeat returns the command line that repeats the run. It spells out choices that could resolve differently on another
// machine.
func (f *runFlags) repeat(cmd *cobra.Command, environment string) string {
	if given := os.Getenv(process.RepeatVariable); given != "" {
		return given
	}
	faults := ""
	// "coup verify" has no --faults, and skips the same faults again by itself.
	if (f.chosen.File != nil || len(f.left) > 0) && cmd.Flags().Lookup("faults") != nil {
		faults = f.spelled(environment)
	}
	if f.options.Adaptive && f.chosen.File == nil { // a list of single faults would select a fixed schedule
		faults = ""
	} else if f.options.Adaptive || cmd.Name() == "soak" { // both choose from the whole selection as they go
		faults = f.chosen.List
	}
	return repeat(cmd, environment, f.options.Seed, faults)
}

// spelled returns a value for --faults that selects exactly the run's faults. It lists them, or appends exclusions to
// the user's selection if that is shorter. It does not exclude faults that every machine would skip for this system,
// environment and cluster size.
func (f *runFlags) spelled(environment string) string {
	all, without := spell(f.selected, f.options.Trouble), f.chosen.List
	for _, l := range f.left {
		never := l.Fault.Minimum > f.options.Nodes || environment == simulated ||
			l.Fault.Systems != "" && !f.system.Traits().AdminAPI()
		if !never || f.late(l) {
			without += ",-" + l.Fault.Label()
		}
	}
	if _, err := nemesis.Choose(without, systems.Faults(f.system)...); err != nil || len(without) > len(all) {
		return all
	}
	return without
}

// late reports whether a fault was skipped only because it did not fit into the run.
func (f *runFlags) late(l nemesis.LeftOut) bool {
	return slices.ContainsFunc(f.possible, func(f nemesis.Fault) bool { return f.Name == l.Fault.Name })
}

// repeat returns cmd's command line with an explicit environment and seed. If faults is not empty, it replaces
// --faults.
func repeat(cmd *cobra.Command, environment string, seed uint64, faults string) string {
	without := []string{"faults-file", "env", "seed", "dry-run", "resume", "minimize"}
	if faults != "" {
		without = append(without, "faults")
	}
	line := lineOf(cmd, without...)
	if faults != "" {
		line = slices.Insert(line, 1, "--faults", report.Quote(faults))
	}
	return strings.Join(append(line, "--env", environment, "--seed", fmt.Sprint(seed)), " ")
}

// lineOf returns cmd's command line as shell-quoted words, omitting the named flags.
func lineOf(cmd *cobra.Command, without ...string) []string {
	line := []string{cmd.CommandPath()}
	cmd.Flags().Visit(func(f *pflag.Flag) {
		list, _ := f.Value.(pflag.SliceValue)
		switch {
		case slices.Contains(without, f.Name):
		case f.Value.Type() == "stringArray":
			for _, v := range list.GetSlice() {
				line = append(line, "--"+f.Name+"="+report.Quote(v))
			}
		case list != nil:
			line = append(line, "--"+f.Name, report.Quote(strings.Join(list.GetSlice(), ",")))
		case f.Value.Type() == "bool":
			line = append(line, "--"+f.Name+"="+f.Value.String())
		default:
			line = append(line, "--"+f.Name, report.Quote(f.Value.String()))
		}
	})
	return line
}

// keptFile is the name of the copy of --faults-file in a run's directory.
const keptFile = "faults.toml"

// spell returns the value of --faults that lists exactly these faults and background faults.
func spell(faults []nemesis.Fault, troubles []string) string {
	words := slices.Clone(troubles)
	for _, f := range faults {
		words = append(words, f.Label()+strings.TrimPrefix(nemesis.Spell(f), f.Name))
	}
	if len(words) == 0 {
		return "none"
	}
	return strings.Join(words, ",")
}
