package command

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"coup/internal/command/cli"
	"coup/internal/command/terminal"
	"coup/internal/command/testbed"
	"coup/internal/format"
	"coup/internal/run/runner"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/systems/file"
	"coup/systems/raftnode"
)

// mostNames is the length up to which a list of faults is printed in full. Longer lists would bury the warnings.
const mostNames = 8

// runTerminal returns the printer for a run's progress and verdict.
func (f *runFlags) runTerminal() *terminal.Terminal {
	t := f.app.terminal(cli.HumanOutput(f.json))
	t.Brief = !f.verbose
	return t
}

// namedOptions returns the options for display, with the name of the system in place of the path of its file.
func (f *runFlags) namedOptions() runner.Options {
	o := f.Options
	if file.Is(o.System) || o.Endpoints != nil {
		o.System = f.System.Name()
	}
	return o
}

// limits prints what the run will not test: the skipped faults, and whether kills keep unsynced writes. The system's
// warnings come last, where they are seen.
func (f *runFlags) limits(t *terminal.Terminal) {
	if f.systemNote != "" {
		t.Wrapf("%s", f.systemNote)
	}
	if f.dryRun {
		printSkipped(t, f.Skipped)
	} else if len(f.Skipped) > 0 {
		t.Wrapf("%s", skippedInBrief(f.Skipped))
	}
	if !f.Options.LoseUnsynced && slices.ContainsFunc(f.Selected, nemesis.Fault.Kills) {
		text := "a kill is not a power loss here: nodes keep their unsynced writes"
		to := f.System.Traits().Attached
		composed := to != nil && to.Compose != "" // the flag may not suffice, as the verdict explains
		if f.Options.Environment == testbed.Docker && !f.app.Containers.DiskHelper && !composed {
			text += ". Use --disk-helper to discard them"
		}
		t.Wrapf("%s", text)
	}
	for _, warning := range (runner.Setup{Options: f.Options, System: f.System, Faults: f.Selected}).Warnings() {
		t.Wrapf("%s %s", t.Paint(terminal.Yellow, "warning:"), warning)
	}
}

// skippedInBrief names or counts the skipped faults in one line.
func skippedInBrief(left []catalogue.LeftOut) string {
	var names []string
	for _, l := range left {
		names = append(names, l.Fault.Name)
	}
	return "skipped: " + inBrief(names) + " (the report has the reasons)"
}

// inBrief lists the names of faults, or counts them if there are many.
func inBrief(names []string) string {
	if len(names) > mostNames {
		return format.Of(len(names), "fault type")
	}
	return strings.Join(names, ", ")
}

// printPlan prints the fault schedule. For a recipe it omits the times, which only determine the order of the steps.
func printPlan(t *terminal.Terminal, plan []nemesis.Planned, o runner.Options, faults []nemesis.Fault) {
	t.Printf("\n")
	for _, p := range plan {
		if o.Recipe != "" {
			t.Printf("  %3d. %s\n", p.ID, p.Fault)
			continue
		}
		t.Printf("  %7.1fs to %6.1fs  %s\n", p.At.Seconds(), p.HealAt.Seconds(), p.Fault)
	}
	if o.Adaptive && len(o.Required) > 0 {
		required := o.Spec(faults).MustTest()
		t.Wrapf("The schedule adapts to the cluster, so its times are not known in advance. It starts with %s, which "+
			"must be tested, and injects the other faults as time allows.", strings.Join(required, ", "))
	}
	if o.Overtime > 0 && len(plan) > 0 {
		t.Wrapf("The run then continues for up to %s, until every fault has been tested.", format.Short(o.Overtime))
	}
	t.Printf("\nNothing was started. To run this plan:\n  %s\n", o.Repeat)
}

// printHeader prints the settings of a run, starting with the seed. Only a dry run lists many faults by name.
func printHeader(t *terminal.Terminal, cmd *cobra.Command, o runner.Options, why string) {
	faults, duration := "no faults", o.Duration.Round(100*time.Millisecond).String()
	names := inBrief(o.Faults)
	if dryRun, _ := cmd.Flags().GetBool("dry-run"); dryRun {
		names = strings.Join(o.Faults, ", ")
	} else if len(o.Faults) > mostNames && cmd.Flags().Lookup("dry-run") != nil {
		names += " (--dry-run lists them)"
	}
	if o.Recipe != "" {
		duration = "the length of the recipe"
		faults = "recipe " + o.Recipe + ": " + names
	} else if len(o.Faults) > 0 {
		faults = "faults: " + names
	}
	if o.Adaptive && o.Schedule == nil && len(o.Faults) > 0 {
		faults = "faults, scheduled adaptively: " + names
	}
	if o.Endpoints != nil && len(o.Faults) == 0 {
		faults = "no faults; coup only watches for outages and changes of the primary"
	}
	if o.Overlap {
		faults += "; faults of different classes overlap"
	}
	if len(o.Trouble) > 0 {
		faults += "; background faults: " + strings.Join(o.Trouble, ", ")
	}
	nodes := format.Of(o.Nodes, "node")
	if o.System != "" && o.System != (raftnode.System{}).Name() {
		nodes += " of " + o.System
	}
	environment := o.Environment
	if why != "" {
		environment += " (" + why + ")"
	}
	t.Printf("%s  seed %s\n", t.Paint(terminal.Bold, cmd.CommandPath()), t.Paint(terminal.Bold, fmt.Sprint(o.Seed)))
	for _, line := range []string{
		nodes + " on " + environment,
		fmt.Sprintf("%s with %s, %s operations per second, %s", duration, format.Of(o.Concurrency, "client"),
			terminal.Number(o.Rate), format.Of(o.Keys, "key")),
		faults,
	} {
		t.Wrapf("%s", line)
	}
	if choices := o.Choices(); len(choices) > 0 {
		t.Wrapf("settings: %s", format.Readable(strings.Join(choices, ", ")))
	}
	if e := o.Endpoints; e != nil {
		for i, url := range slices.Concat(e.Writers, e.Readers) {
			t.Wrapf("n%d is %s", i+1, format.Readable(url))
		}
	}
}

// printSkipped prints the skipped faults.
func printSkipped(t *terminal.Terminal, left []catalogue.LeftOut) {
	for _, line := range explain(left) {
		t.Wrapf("%s", line)
	}
}

// explain returns one line for each reason why faults were skipped, with the names of those faults.
func explain(left []catalogue.LeftOut) (lines []string) {
	names := map[string][]string{}
	var reasons []string
	for _, l := range left {
		// A fault's error message starts with its name.
		reason := strings.TrimPrefix(l.Reason.Error(), l.Fault.Name+" ")
		if names[reason] == nil {
			reasons = append(reasons, reason)
		}
		names[reason] = append(names[reason], l.Fault.Name)
	}
	for _, reason := range reasons {
		lines = append(lines, fmt.Sprintf("skipped: %s (%s)", strings.Join(names[reason], ", "), reason))
	}
	return lines
}
