package cli

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"coup/internal/format"
	"coup/internal/seeds"
	"coup/nemesis/catalogue"
	"coup/workload"
)

// NoArguments rejects positional arguments, and suggests the flag that was probably meant.
func NoArguments(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	if dash := strings.IndexAny(args[0], "–—−"); dash == 0 {
		return fmt.Errorf("%q starts with a typographic dash: type --%s", args[0],
			strings.TrimLeft(args[0], "–—−-"))
	}
	if f := cmd.Flags().Lookup("faults"); f != nil && f.Changed {
		words := strings.FieldsFunc(f.Value.String()+" "+strings.Join(args, " "),
			func(r rune) bool { return r == ',' || r == ' ' })
		if _, err := catalogue.Parse(strings.Join(words, ",")); err == nil {
			return fmt.Errorf("--faults: separate faults with commas and no spaces: --faults %s",
				format.Quote(strings.Join(words, ",")))
		}
	}
	return fmt.Errorf("%s takes no arguments, but got %q", cmd.CommandPath(), args[0])
}

// OneArgument rejects more than one positional argument.
func OneArgument(cmd *cobra.Command, args []string) error {
	if len(args) <= 1 {
		return nil
	}
	return fmt.Errorf("%s takes one argument, but also got %q", cmd.CommandPath(), args[1])
}

// WriteFlag adds the hidden flag --write, with which maintainers update a generated part of a page in docs.
func WriteFlag(flags *pflag.FlagSet, page *string, usage string) {
	flags.StringVar(page, "write", "", usage)
	_ = flags.MarkHidden("write") // cannot fail: the flag exists
}

// WorkloadUsage returns the help text of --workload.
func WorkloadUsage() string {
	return "workload to run: " + strings.Join(WorkloadNames(), ", ") + " (see coup help run)"
}

// ParseSeed parses an unsigned 64-bit seed. For an empty string it returns the default seed.
func ParseSeed(text string) (uint64, error) {
	if text == "" {
		seed, err := seeds.Default()
		if err != nil {
			return 0, Usage(err)
		}
		return seed, nil
	}
	seed, err := strconv.ParseUint(text, 0, 64)
	if err != nil {
		return 0, Usagef("--seed: %q is not a number from 0 to 2^64-1", text)
	}
	return seed, nil
}

// WorkloadNames returns the values that --workload accepts.
func WorkloadNames() (names []string) {
	for _, w := range workload.All() {
		names = append(names, w.Name())
	}
	return names
}
