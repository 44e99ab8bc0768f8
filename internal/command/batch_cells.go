package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"coup/cluster/buildlog"
	"coup/internal/campaign/batch"
	"coup/internal/campaign/search"
	"coup/internal/command/scaffold"
	"coup/internal/command/testbed"
	"coup/internal/run/runner"
	"coup/internal/spec"
	"coup/nemesis/crashfault"
	"coup/systems"
	"coup/systems/findings"
	"coup/systems/raftnode"
)

// useLocalSystem makes the cells that name no system test ./coup.toml, if their commands would do so by themselves.
func (a *app) useLocalSystem(cells []batch.Cell) {
	if a.defaultSystem() != scaffold.SystemFile {
		return
	}
	for i, c := range cells {
		cell := a.fresh()
		root, _ := cell.newRoot()
		cell.typed = scanFlags(root, c.Command)
		cmd, rest, err := root.Find(c.Command)
		if err != nil || cmd.ParseFlags(rest) != nil { // checkCells reports it
			continue
		}
		flags := cmd.Flags()
		environment, _ := flags.GetString("env")
		simulated := flags.Changed("env") && strings.EqualFold(environment, testbed.Simulator)
		if flags.Changed("system") || simulated || cell.Endpoints.Given() || c.Program != "" {
			continue
		}
		if flag := raftnodeFlag(cmd); flag != "" {
			cells[i].Warnings = []string{raftnodeInstead("./"+scaffold.SystemFile, flag)}
		} else {
			cells[i].Command = spec.Parse(c.Command).With("system", scaffold.SystemFile).Args()
		}
	}
}

// describeCell fills in what a cell tests, and how. a has validated the cell's command, which is cmd.
func (a *app) describeCell(c *batch.Cell, cmd *cobra.Command) (err error) {
	flags := cmd.Flags()
	name, _ := flags.GetString("system")
	environment, _ := flags.GetString("env")
	var system systems.System
	planned := runner.Setup{Options: runner.Defaults()}
	if run := a.parsed; run != nil {
		system, name = run.System, run.Options.System
		c.KeepGoing = cmd.Name() == "run" && environment != testbed.Simulator && c.Expect == "" &&
			!flags.Changed("keep-going") && !run.Options.StopAtViolation && !a.NamesPods() &&
			search.Supports(runner.Setup{Options: run.Options, System: system}) == nil
		if system.Traits().Containers && c.Program == "" && (environment == "auto" || environment == testbed.Docker) {
			c.BuildImages = func(ctx context.Context, results string) {
				_, _ = system.Program(buildlog.WithResults(ctx, results), "") // the cell reports a failure
			}
		}
		chosen, _ := run.chooseFaults() // they have been validated
		planned.Options, planned.Faults = run.Options, chosen.Selection.Faults()
		c.CrashPoints = cmd.Name() == "run" && environment != testbed.Simulator && environment != testbed.Docker &&
			system.Traits().Attached == nil && run.Options.Recipe == "" && !chosen.Selection.Adaptive() &&
			slices.ContainsFunc(chosen.Selection.Faults(), crashfault.UsesImages)
	} else if system, err = a.FindSystem(cmp.Or(name, raftnode.Name)); err != nil {
		return err
	}
	c.Subject, c.Tested = a.subjectOf(cmd, system, name, environment), system.Name()
	planned.System = system
	c.Warnings = slices.Concat(c.Warnings, a.warnings, planned.Warnings())
	setup := runner.Setup{System: system}
	setup.Options.Binary, _ = flags.GetString("binary")
	c.Subject.Program, c.SystemEntries = c.Program, setup.KnownFailures()
	if _, ownList := system.(systems.KnownToFail); !ownList && !flags.Changed("binary") {
		c.SystemEntries = findings.OfRelease(system.Name())
	}
	return nil
}

// checkCells validates the command line of every cell before the batch starts. It also fills in each cell's minimum
// duration and missing prerequisites.
func (a *app) checkCells(ctx context.Context, cells []batch.Cell) error {
	for i, c := range cells {
		cell := a.fresh() // a command tree keeps its flag values, so it cannot be reused
		cell.OnlyValidate = true
		root, _ := cell.newRoot()
		cell.typed = scanFlags(root, c.Command)
		root.SetArgs(c.Command)
		if err := root.ExecuteContext(ctx); !errors.Is(err, errValidated) {
			return fmt.Errorf("cell %s: %w", c.Name, err)
		}
		if _, err := exec.LookPath(cmp.Or(c.Program, os.Args[0])); err != nil {
			return fmt.Errorf("cell %s: program: %w", c.Name, err)
		}
		if cmd, _, err := root.Find(c.Command); err == nil {
			if err := cell.describeCell(&cells[i], cmd); err != nil {
				return fmt.Errorf("cell %s: %w", c.Name, err)
			}
			cells[i].Least, _ = cmd.Flags().GetDuration("window") // only a soak has one
			if c.Prepare == nil {                                 // Prepare may install the system
				cells[i].Missing = a.missingFor(ctx, cmd)
			}
		}
	}
	return nil
}

// missingFor returns what must be installed before a parsed command can test its system, or "" if nothing must.
func (a *app) missingFor(ctx context.Context, cmd *cobra.Command) string {
	name, _ := cmd.Flags().GetString("system")
	environment, _ := cmd.Flags().GetString("env")
	system, err := a.FindSystem(name)
	if err != nil || cmd.Flags().Changed("containers") || cmd.Flags().Changed("pods") || cmd.Flags().Changed("binary") {
		return "" // the cell does not use the installed programs, or will report its own error
	}
	if cmd.Flags().Changed("hosts") {
		environment = testbed.Hosts
	}
	if err := testbed.Prerequisites(ctx, system, environment); err != nil {
		return err.Error()
	}
	return ""
}

var errValidated = errors.New("the flags are valid; the command was not run")

// validate ends a command that only validates its flags. It then returns errValidated if they are valid.
func (a *app) validate(environment string) error {
	if !a.OnlyValidate {
		return nil
	}
	if environment != "auto" {
		if _, err := a.FindEnvironment(environment); err != nil {
			return err
		}
	}
	return errValidated
}
