// Package flaghelp formats the help of command-line flags, for coup and for raftnode.
package flaghelp

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

func init() { cobra.AddTemplateFunc("flagHelp", Text) }

// Use makes the help of a command and its subcommands show their flags as Text does.
func Use(root *cobra.Command, width int) {
	root.SetUsageTemplate(strings.ReplaceAll(root.UsageTemplate(), ".FlagUsages", fmt.Sprint(" | flagHelp ", width)))
}

// Text returns the help of a set of flags, wrapped to a width unless that is 0.
func Text(width int, flags *pflag.FlagSet) string {
	shown := pflag.NewFlagSet("", pflag.ContinueOnError)
	shown.SortFlags = flags.SortFlags
	flags.VisitAll(func(f *pflag.Flag) {
		flag := *f
		if flag.Value.Type() == "bool" {
			flag.Value = bareSwitch{flag.Value}
		}
		shown.AddFlag(&flag)
	})
	return shown.FlagUsagesWrapped(width)
}

// A bareSwitch hides the method IsBoolFlag, so that pflag omits "[=true|false]", which would narrow every description.
type bareSwitch struct{ pflag.Value }
