package command

import (
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"coup/internal/campaign/replay"
	"coup/internal/command/cli"
	"coup/internal/present/bugreport"
	"coup/internal/present/report"
	"coup/internal/present/terminal"
	"coup/nemesis"
	"coup/systems"
	"coup/systems/file"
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
	recording, err := replay.Load(dir)
	if err != nil {
		return unusable(err)
	}
	var own []nemesis.Fault
	var system systems.System
	if recording.Options.Pods != nil {
		a.usePods(recording.Options.Pods)
	}
	// Simulated nodes have no command.
	if recording.Info.Program != nil || recording.Info.Environment == dockerName || a.namesPods() {
		if f.system, system, err = a.recordedSystem(recording, f.system); err != nil {
			cli.Warnf("the report lacks the nodes' command: %v", err)
			system = nil
		} else {
			own = systems.Faults(system)
		}
	}
	bug, err := bugreport.Load(cmd.Context(), recording, failure, own)
	if err != nil {
		return unusable(err)
	}
	bug.Software = system
	if described, is := system.(*file.System); is && recording.Info.Program != nil {
		if bug.Project = recording.Project(f.system); len(described.Programs) > 0 {
			// The run has a copy of only the first program in the command.
			if _, err := a.prepareProgram(cmd.Context(), system, ""); err != nil {
				cli.Warnf("the report may lack a program: %v", err)
			}
		}
	}
	if err := bug.Write(f.into); err != nil {
		return cli.Usagef("--bug-report: %w", err)
	}
	fmt.Println(filepath.Join(f.into, bugreport.TextFile))
	if !bug.Minimized() {
		cli.Warnf("for fewer steps and a measured rate, first run `%s bisect %s`", a.program,
			report.Quote(terminal.RelativePath(dir)))
	}
	return nil
}
