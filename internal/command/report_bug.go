package command

import (
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"coup/internal/campaign/bugreport"
	"coup/internal/campaign/replay"
	"coup/internal/command/cli"
	"coup/internal/command/launch"
	"coup/internal/command/terminal"
	"coup/internal/format"
)

// bugReportFlags holds the flags with which `coup report` writes a bug report.
type bugReportFlags struct {
	into, system string
	failure      replay.Choice
}

func (f *bugReportFlags) bind(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.into, "bug-report", "", "write a report for the product's issue tracker to this new `directory`")
	flags.IntVar(&f.failure.Number, "failure", 1, "with --bug-report: "+failureUsage)
	flags.StringVar(&f.system, "system", "", "with --bug-report: the system file, if it has moved")
}

// writeBugReport writes the bug report for the run that the user named.
func (a *app) writeBugReport(cmd *cobra.Command, f bugReportFlags, results, name string) error {
	dir, err := cli.FindFailedRun(cmd, results, name, &f.failure)
	if err != nil {
		return err
	}
	unusable := func(err error) error {
		return cli.Usagef("there is no bug report for %s: %w", terminal.RelativePath(dir), err)
	}
	failures, err := replay.Failures(cmd.Context(), dir)
	if err != nil {
		return unusable(err)
	}
	if len(failures) == 0 {
		return cli.Usagef("%s has no failure to report", terminal.RelativePath(dir))
	}
	failure, err := f.failure.Pick(failures)
	if err != nil {
		return cli.Usage(err)
	}
	bug, err := launch.BugReport(cmd.Context(), &a.Testbed, dir, f.system, failure, cli.Warnf)
	if err != nil {
		return unusable(err)
	}
	if err := bug.Write(f.into); err != nil {
		return cli.Usagef("--bug-report: %w", err)
	}
	fmt.Println(filepath.Join(f.into, bugreport.TextFile))
	if !bug.Minimized() {
		cli.Warnf("for fewer steps and a measured rate, first run `%s bisect %s`", a.program,
			format.Quote(terminal.RelativePath(dir)))
	}
	return nil
}
