package cli

import (
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"coup/internal/report"
	"coup/nemesis"
	"coup/workload"
)

// NoArguments refuses arguments, and says where they were meant to be.
func NoArguments(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	if dash := strings.IndexAny(args[0], "–—−"); dash == 0 {
		return fmt.Errorf("%q begins with a long dash, as text programs write it: type --%s", args[0],
			strings.TrimLeft(args[0], "–—−-"))
	}
	if f := cmd.Flags().Lookup("faults"); f != nil && f.Changed {
		words := strings.FieldsFunc(f.Value.String()+" "+strings.Join(args, " "),
			func(r rune) bool { return r == ',' || r == ' ' })
		if _, err := nemesis.Parse(strings.Join(words, ",")); err == nil {
			return fmt.Errorf("--faults: its faults have commas between, and no spaces: --faults %s",
				report.Quote(strings.Join(words, ",")))
		}
	}
	return fmt.Errorf("%s takes no arguments, and got %q", cmd.CommandPath(), args[0])
}

// OneArgument refuses a second one.
func OneArgument(cmd *cobra.Command, args []string) error {
	if len(args) <= 1 {
		return nil
	}
	return fmt.Errorf("%s takes one argument, and got %q, too", cmd.CommandPath(), args[1])
}

// WriteFlag adds --write, which fills a generated part of a page in docs. It is of the workshop, and help does not list
// it.
func WriteFlag(flags *pflag.FlagSet, page *string, usage string) {
	flags.StringVar(page, "write", "", usage)
	_ = flags.MarkHidden("write") // it is there
}

// WorkloadUsage names the workloads.
func WorkloadUsage() string {
	return "what clients do: " + strings.Join(WorkloadNames(), ", ") + " (coup run --help explains them)"
}

// ParseSeed takes any unsigned 64-bit number; an empty string draws one.
func ParseSeed(text string) (uint64, error) {
	if text == "" {
		var b [8]byte
		if _, err := rand.Read(b[:]); err != nil {
			return 0, fmt.Errorf("draw a seed: %w", err)
		}
		// Short enough to be read out and typed again.
		return binary.LittleEndian.Uint64(b[:]) % 1e9, nil
	}
	seed, err := strconv.ParseUint(text, 0, 64)
	if err != nil {
		return 0, Usagef("--seed: %q is no number from 0 to 2^64-1", text)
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
