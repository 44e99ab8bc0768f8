package command

import (
	"fmt"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"coup/internal/command/cli"
	"coup/internal/process"
	"coup/internal/run/testbed"
	"coup/internal/secret"
)

// warnf warns once about a part of the command line. A command that is only validated leaves the printing to its
// caller. One that coup has started stays silent, because coup overrides flags on purpose.
func (a *app) warnf(layout string, arguments ...any) {
	text := secret.Scrub(fmt.Sprintf(layout, arguments...))
	if slices.Contains(a.warnings, text) {
		return
	}
	a.warnings = append(a.warnings, text)
	if os.Getenv(process.ChildVariable) == "" && !a.OnlyValidate && !testbed.Entered() {
		cli.Warnf("warning: %s", text)
	}
}

// warnOfIgnoredFlags warns about the flags of any command that are accepted, but dropped in whole or in part.
func (a *app) warnOfIgnoredFlags(cmd *cobra.Command) {
	for _, warning := range a.typed.resolveRepeats() {
		a.warnf("%s", warning)
	}
	flags := cmd.Flags()
	if name, err := flags.GetString("system"); err == nil && name == "" && flags.Changed("system") {
		a.warnf("--system is empty, so coup may test another system than you mean, such as raftnode")
	}
}
