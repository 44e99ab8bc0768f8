package command

import (
	"errors"
	"fmt"
	"path/filepath"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"coup/internal/command/cli"
	"coup/internal/flaghelp"
	"coup/internal/plaintext"
	"coup/internal/spec"
)

// helpWidth is the maximum width of the flags' help text, in columns.
const helpWidth = 100

// acceptVariants makes a command tree accept names in any case and flag names with underscores, and suggest corrections
// in one line.
func acceptVariants(root *cobra.Command) {
	cobra.EnableCaseInsensitive = true
	root.DisableSuggestions = true // cobra's suggestions take several lines
	root.SetGlobalNormalizationFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		return pflag.NormalizedName(spec.Name(name))
	})
	root.SetFlagErrorFunc(flagError)
	flaghelp.Use(root, helpWidth)
}

// flagError rewrites a flag parsing error to suggest a fix.
func flagError(cmd *cobra.Command, err error) error {
	var unknown *pflag.NotExistError
	var invalid *pflag.InvalidValueError
	switch {
	case errors.As(err, &unknown):
		name := spec.Name(unknown.GetSpecifiedName())
		if why := whyRefused(cmd, name); why != "" {
			return fmt.Errorf("--%s: %s", name, why)
		}
		var names []string
		cmd.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, "--"+f.Name) })
		return fmt.Errorf("%w%s", err, plaintext.DidYouMean("--"+unknown.GetSpecifiedName(), names))
	case errors.As(err, &invalid):
		return fmt.Errorf("--%s: invalid argument %q: %s", invalid.GetFlag().Name, invalid.GetValue(), wanted(invalid))
	}
	return err
}

// wanted describes the kind of value that a flag expects.
func wanted(e *pflag.InvalidValueError) string {
	switch e.GetFlag().Value.Type() {
	case "duration":
		if _, err := strconv.ParseFloat(e.GetValue(), 64); err == nil {
			return fmt.Sprintf("the unit is missing; did you mean %ss?", e.GetValue())
		}
		return "use a duration such as 90s, 5m or 1h30m"
	case "int", "int64", "uint", "uint64":
		return "must be a whole number"
	case "float64":
		return "must be a number"
	case "bool":
		return "must be true or false"
	}
	return e.Unwrap().Error()
}

// unknownCommand rewrites cobra's unknown-command error to include a suggestion. It returns nil for any other error.
func unknownCommand(root *cobra.Command, err error) error {
	var name string
	if n, _ := fmt.Sscanf(err.Error(), "unknown command %q for", &name); n == 0 {
		return nil
	}
	var names []string
	for _, c := range root.Commands() {
		if c.IsAvailableCommand() {
			names = append(names, c.Name())
		}
	}
	if meant := plaintext.DidYouMean(name, names); meant != "" {
		return fmt.Errorf("unknown command %q%s", name, meant)
	}
	return fmt.Errorf("unknown command %q; run `coup help` for a list", name)
}

// checkOutputPaths checks the paths of output files up front, so that a missing directory is not discovered only after
// the work is done.
func checkOutputPaths(cmd *cobra.Command) (err error) {
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if f.Name != "output" && f.Name != "script" && f.Name != "save" {
			return
		}
		switch path := f.Value.String(); {
		case path == "":
		case cli.IsDir(path):
			err = errors.Join(err, fmt.Errorf("--%s: %s is a directory, not a file", f.Name, path))
		case !cli.IsDir(filepath.Dir(path)):
			err = errors.Join(err, fmt.Errorf("--%s: the directory %s does not exist", f.Name, filepath.Dir(path)))
		}
	})
	return err
}
