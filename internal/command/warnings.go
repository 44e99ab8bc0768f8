package command

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"coup/internal/command/cli"
	"coup/internal/command/testbed"
	"coup/internal/process"
	"coup/internal/secret"
	"coup/internal/spec"
)

// warnf warns once about a part of the command line. A command that is only validated leaves the printing to its
// caller. One that coup has started stays silent, because coup overrides flags on purpose.
func (a *app) warnf(layout string, arguments ...any) {
	text := secret.Scrub(fmt.Sprintf(layout, arguments...))
	if os.Getenv(process.ChildVariable) != "" || slices.Contains(a.warnings, text) {
		return
	}
	a.warnings = append(a.warnings, text)
	if !a.OnlyValidate && !testbed.Entered() {
		cli.Warnf("warning: %s", text)
	}
}

// warnOfIgnoredFlags warns about the flags of any command that are accepted, but dropped in whole or in part.
func (a *app) warnOfIgnoredFlags(cmd *cobra.Command) {
	for _, warning := range a.typed.resolveRepeats() {
		a.warnf("%s", warning)
	}
	flags := cmd.Flags()
	for _, name := range specOf(cmd).Names() {
		values := a.typed[flags.Lookup(name)]
		isEmpty := len(values) > 0 && strings.TrimSpace(values[len(values)-1]) == ""
		if isEmpty && spec.RoleOf(name)&(spec.Subject|spec.Schedule) != 0 { // usually a variable that is not set
			a.warnf("--%s is empty, so coup may not test what you mean", name)
		}
	}
	environment, _ := flags.GetString("env")
	if flags.Changed("hosts") && flags.Changed("env") && environment != "auto" && environment != testbed.Hosts {
		a.warnf("--hosts has no effect with --env %s", environment)
	}
}
