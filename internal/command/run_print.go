package command

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"coup/internal/format"
	"coup/internal/runner"
	"coup/internal/terminal"
	"coup/nemesis"
	"coup/systems/file"
	"coup/systems/raftnode"
)

// limits says which faults were left out, and what those that come do not do.
func (f *runFlags) limits(t *terminal.Terminal) {
	if system, ok := f.system.(*file.System); ok {
		for _, warning := range system.Warnings() {
			t.Wrapf("%s %s", t.Paint(terminal.Yellow, "warning:"), warning)
		}
	}
	printSkipped(t, f.left)
	if !f.options.LoseUnsynced && slices.ContainsFunc(f.drawn, nemesis.Fault.Kills) {
		text := "a kill is no power failure here: what a node wrote stays, synced or not"
		if f.options.Environment == dockerName && !f.app.containers.DiskHelper {
			text += ". --disk-helper changes that"
		}
		t.Wrapf("%s", text)
	}
}

// printPlan prints when which fault would come. The times of a recipe only say in which order its steps follow.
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
		t.Wrapf("The run goes on after that until each fault was tested, for %s at most.", format.Short(o.Overtime))
	}
	t.Printf("\nNothing was started. The plan is that of this command:\n  %s\n", o.Repeat)
}

// printHeader says what is about to be run, the seed first.
func printHeader(t *terminal.Terminal, cmd *cobra.Command, o runner.Options, why string) {
	faults, duration := "no faults", o.Duration.String()
	if o.Recipe != "" {
		duration = "the time of the recipe"
		faults = "recipe " + o.Recipe + ": " + strings.Join(o.Faults, ", ")
	} else if len(o.Faults) > 0 {
		faults = "faults: " + strings.Join(o.Faults, ", ")
	}
	if o.Adaptive && o.Schedule == nil && len(o.Faults) > 0 {
		faults = "faults, scheduled adaptively: " + strings.Join(o.Faults, ", ")
	}
	if o.Overlap {
		faults += "; those of different classes overlap"
	}
	if len(o.Trouble) > 0 {
		faults += "; and all along: " + strings.Join(o.Trouble, ", ")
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
		fmt.Sprintf("%s of %d clients, %s operations a second, %d keys", duration, o.Concurrency, terminal.Number(o.Rate), o.Keys),
		faults,
	} {
		t.Wrapf("%s", line)
	}
}

// printSkipped says what was left out.
func printSkipped(t *terminal.Terminal, left []nemesis.LeftOut) {
	for _, line := range explain(left) {
		t.Wrapf("%s", line)
	}
}

// explain tells what was left out and why, a line for each reason.
func explain(left []nemesis.LeftOut) (lines []string) {
	names := map[string][]string{}
	var reasons []string
	for _, l := range left {
		// What a fault says of itself begins with its name.
		reason := strings.TrimPrefix(l.Reason.Error(), l.Fault.Name+" ")
		if names[reason] == nil {
			reasons = append(reasons, reason)
		}
		names[reason] = append(names[reason], l.Fault.Name)
	}
	for _, reason := range reasons {
		lines = append(lines, fmt.Sprintf("left out: %s %s", strings.Join(names[reason], ", "), reason))
	}
	return lines
}
