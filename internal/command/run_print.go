package command

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"coup/internal/format"
	"coup/internal/runner"
	"coup/internal/terminal"
	"coup/nemesis"
	"coup/systems/file"
	"coup/systems/raftnode"
)

// limits prints what the run will not test: the system's warnings, the skipped faults, and whether kills keep unsynced
// writes.
func (f *runFlags) limits(t *terminal.Terminal) {
	if system, ok := f.system.(*file.System); ok {
		for _, warning := range system.Warnings() {
			t.Wrapf("%s %s", t.Paint(terminal.Yellow, "warning:"), warning)
		}
	}
	printSkipped(t, f.left)
	if !f.options.LoseUnsynced && slices.ContainsFunc(f.drawn, nemesis.Fault.Kills) {
		text := "a kill is not a power loss here: nodes keep their unsynced writes"
		if f.options.Environment == dockerName && !f.app.containers.DiskHelper {
			text += ". Use --disk-helper to discard them"
		}
		t.Wrapf("%s", text)
	}
}

// printPlan prints the fault schedule. For a recipe it omits the times, which only determine the order of the steps.
func printPlan(t *terminal.Terminal, plan []nemesis.Planned, o runner.Options) {
	t.Printf("\n")
	for _, p := range plan {
		if o.Recipe != "" {
			t.Printf("  %3d. %s\n", p.ID, p.Fault)
			continue
		}
		t.Printf("  %7.1fs to %6.1fs  %s\n", p.At.Seconds(), p.HealAt.Seconds(), p.Fault)
	}
	if o.Adaptive && len(o.Required) > 0 {
		t.Wrapf("The schedule adapts to the cluster, so its times are not known in advance. It starts with %s, which "+
			"must be tested, and injects the other faults as time allows.", strings.Join(o.Required, ", "))
	}
	if o.Overtime > 0 && len(plan) > 0 {
		t.Wrapf("The run then continues for up to %s, until every fault has been tested.", format.Short(o.Overtime))
	}
	t.Printf("\nNothing was started. To run this plan:\n  %s\n", o.Repeat)
}

// printHeader prints the settings of a run, starting with the seed.
func printHeader(t *terminal.Terminal, cmd *cobra.Command, o runner.Options, why string) {
	faults, duration := "no faults", o.Duration.Round(100*time.Millisecond).String()
	if o.Recipe != "" {
		duration = "the length of the recipe"
		faults = "recipe " + o.Recipe + ": " + strings.Join(o.Faults, ", ")
	} else if len(o.Faults) > 0 {
		faults = "faults: " + strings.Join(o.Faults, ", ")
	}
	if o.Adaptive && o.Schedule == nil && len(o.Faults) > 0 {
		faults = "faults, scheduled adaptively: " + strings.Join(o.Faults, ", ")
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
}

// printSkipped prints the skipped faults.
func printSkipped(t *terminal.Terminal, left []nemesis.LeftOut) {
	for _, line := range explain(left) {
		t.Wrapf("%s", line)
	}
}

// explain returns one line for each reason why faults were skipped, with the names of those faults.
func explain(left []nemesis.LeftOut) (lines []string) {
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
