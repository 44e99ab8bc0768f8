package command

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"coup/checker"
	"coup/internal/command/cli"
)

// failuresVariable names the file in which a run with --minimize lists its failures. The run may take place in another
// process, inside its namespaces, from where no other clusters can be started.
const failuresVariable = "COUP_FAILURES_TO_MINIMIZE"

// A failureToMinimize is one entry of that file.
type failureToMinimize struct{ Dir, Signature string }

// runAndMinimize executes a run, and then minimizes its failures. The run determines the exit code.
func (f *runFlags) runAndMinimize(cmd *cobra.Command) error {
	if !f.minimize || os.Getenv(failuresVariable) != "" {
		return f.run(cmd)
	}
	list, err := os.CreateTemp("", "coup-failures-")
	if err != nil {
		return err
	}
	defer os.Remove(list.Name())
	if err := errors.Join(list.Close(), os.Setenv(failuresVariable, list.Name())); err != nil {
		return err
	}
	verdict := f.run(cmd)
	var failures []failureToMinimize
	text, err := os.ReadFile(list.Name())
	if len(text) > 0 {
		err = json.Unmarshal(text, &failures)
	}
	warnUnminimized(errors.Join(err, os.Unsetenv(failuresVariable)))
	for _, failure := range failures {
		b := f.app.fresh().newBisection()
		bisect := b.command()
		bisect.SetContext(cmd.Context())
		b.app.containers.DiskHelper, b.app.machines.Names = f.app.containers.DiskHelper, f.app.machines.Names
		b.options.Results, b.options.ActionLog = f.options.Results, f.options.ActionLog
		b.failure.Signature, b.toStderr = failure.Signature, f.json
		fmt.Fprintln(cli.HumanOutput(f.json))
		if warnUnminimized(b.run(bisect, []string{failure.Dir})); b.interrupted {
			break
		}
	}
	return verdict
}

// noteFailures tells runAndMinimize about the first failure of each cluster that is not known already. A user who
// interrupted the run does not want to wait for more.
func (f *runFlags) noteFailures(dir string, verdict checker.Report, interrupted bool) {
	if !f.minimize || interrupted {
		return
	}
	var failures []failureToMinimize
	for _, failure := range verdict.DistinctFailures {
		run := filepath.Join(dir, filepath.FromSlash(failure.In))
		if failure.Known == "" && !slices.ContainsFunc(failures, func(f failureToMinimize) bool { return f.Dir == run }) {
			failures = append(failures, failureToMinimize{run, failure.Signature})
		}
	}
	text, err := json.Marshal(failures)
	warnUnminimized(errors.Join(err, os.WriteFile(os.Getenv(failuresVariable), text, 0o600)))
}

// warnUnminimized prints an error that has not been reported yet.
func warnUnminimized(err error) {
	if _, reported := errors.AsType[cli.ExitCode](err); err != nil && !reported {
		cli.Warnf("the run could not be minimized: %v", err)
	}
}
