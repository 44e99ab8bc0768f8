package command

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"coup/checker"
	"coup/internal/campaign/bisect"
	"coup/internal/command/cli"
)

// runAndMinimize executes a run, and then minimizes its failures. The run determines the exit code.
func (f *runFlags) runAndMinimize(cmd *cobra.Command) error {
	if !f.minimize || bisect.HasQueue() {
		return f.run(cmd)
	}
	queue, err := bisect.OpenQueue()
	if err != nil {
		return err
	}
	verdict := f.run(cmd)
	failures, err := queue.Close()
	warnUnminimized(err)
	for _, failure := range failures {
		b := f.app.fresh().newBisection()
		minimize := b.command()
		minimize.SetContext(cmd.Context())
		b.app.Containers.DiskHelper, b.app.Machines.Names = f.app.Containers.DiskHelper, f.app.Machines.Names
		b.startedBy = cmd
		b.app.Endpoints = f.app.Endpoints
		b.Options.Results, b.Options.ActionLog = f.Options.Results, f.Options.ActionLog
		b.failure.Signature, b.toStderr = failure.Signature, f.json
		fmt.Fprintln(cli.HumanOutput(f.json))
		if warnUnminimized(b.run(minimize, []string{failure.Dir})); b.interrupted {
			break
		}
	}
	return verdict
}

// noteFailures updates the record of failures, and tells runAndMinimize about the first failure of each cluster that
// is not known already. A user who interrupted the run does not want to wait for more.
func (f *runFlags) noteFailures(dir string, verdict checker.Report, interrupted bool) {
	f.rememberRun(dir, verdict)
	if f.minimize && !interrupted {
		warnUnminimized(bisect.Enqueue(dir, verdict))
	}
}

// warnUnminimized prints an error that has not been reported yet.
func warnUnminimized(err error) {
	if _, reported := errors.AsType[cli.ExitCode](err); err != nil && !reported {
		cli.Warnf("the run could not be minimized: %v", err)
	}
}
