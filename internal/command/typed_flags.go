package command

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"coup/checker/guarantee"
	"coup/internal/plaintext"
)

// typedFlags holds every value that a command line gives to each flag. The parser keeps only the last.
type typedFlags map[*pflag.Flag][]string

// scanFlags reads a command line without setting any flag, and prepares its durations for parsing.
func scanFlags(root *cobra.Command, args []string) typedFlags {
	cmd, rest, err := root.Find(args)
	if err != nil {
		return nil
	}
	typed, flags := typedFlags{}, pflag.NewFlagSet(cmd.Name(), pflag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.SetNormalizeFunc(root.GlobalNormalizationFunc())
	flags.AddFlagSet(cmd.Flags())
	_ = flags.ParseAll(rest, func(f *pflag.Flag, value string) error { // the real parse reports any error
		if typed[f] = append(typed[f], value); f.Value.Type() == "duration" && len(typed[f]) == 1 {
			f.Value = spelledDuration{f.Value}
		}
		return nil
	})
	return typed
}

// A spelledDuration is the value of a duration flag that also accepts "5 min".
type spelledDuration struct{ pflag.Value }

func (s spelledDuration) Set(text string) error {
	d, err := plaintext.ParseDuration(text)
	if err != nil {
		return err
	}
	return s.Value.Set(d.String())
}

// resolveRepeats returns a warning for each flag that takes one value but got different ones. It combines those of
// --consistency unless that weakens the last one, since a dropped term would go unchecked.
func (typed typedFlags) resolveRepeats() (warnings []string) {
	for f, values := range typed {
		values = slices.Compact(values)
		if _, list := f.Value.(pflag.SliceValue); list || len(values) < 2 {
			continue
		}
		effect := fmt.Sprintf("only the last value applies, %q", values[len(values)-1])
		switch joined := strings.Join(values, ","); f.Name {
		case "consistency":
			if onlyRestricts(joined, values[len(values)-1]) && f.Value.Set(joined) == nil {
				effect = fmt.Sprintf("all its terms apply, as in %q", joined)
			}
		case "faults", "losses":
			effect += "; to combine them, separate them with commas"
		}
		warnings = append(warnings, fmt.Sprintf("--%s is repeated: %s", f.Name, effect))
	}
	slices.Sort(warnings)
	return warnings
}

// onlyRestricts reports whether a guarantee is valid, and allows nothing that its part last forbids.
func onlyRestricts(whole, last string) bool {
	allows := func(g guarantee.Guarantee) [5]bool {
		return [5]bool{g.StaleReads.Allowed, g.Eventual.Allowed, g.FailoverLoss.Allowed, g.UnsyncedLoss.Allowed, g.Sticky}
	}
	combined, err := guarantee.Parse(whole)
	alone, incomplete := guarantee.Parse(last) // as sticky is
	return err == nil && (incomplete != nil || allows(combined) == allows(alone))
}

// canonicalizeChoices corrects the spelling of the flags that take one of a fixed set of words.
func (a *app) canonicalizeChoices(cmd *cobra.Command) (err error) {
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if words, chooses := a.choices()[f.Name]; chooses {
			if name := plaintext.Canonical(f.Value.String(), words()...); name != f.Value.String() {
				err = errors.Join(err, f.Value.Set(name))
			}
		}
	})
	return err
}
