package command

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"coup/internal/flaghelp"
)

// A flagGroup is a heading in the help, with the names of its flags in the order in which they are shown.
type flagGroup struct {
	title string
	names []string
}

// otherFlags is the title of the group that takes every flag that no other group names.
const otherFlags = "Other flags"

// flagGroups divides the flags of the commands that start a run. A command shows those that it has.
var flagGroups = []flagGroup{
	{"Common flags", []string{"system", "nodes", "duration", "faults", "workload", "env", "workers", "dry-run",
		"resume"}},
	{"After a failure", []string{"keep-going", "known", "minimize", "stop-at-violation"}},
	{"Faults", []string{"faults-file", "lose-unsynced", "upgrade-to", "warm-up", "overtime", "interval", "window",
		"overlap", "recipe"}},
	{"Clients", []string{"concurrency", "rate", "keys", "value-size", "op-timeout", "isolation", "consistency", "mix"}},
	{"Nodes", []string{"binary", "node-flag", "vary", "containers", "disk-helper", "hosts"}},
	{"Pods in Kubernetes", podFlags},
	{"A running system that coup reaches only as a client", []string{"endpoints", "readers", "accept-risk"}},
	{otherFlags, nil},
	{"Only for raftnode, the Raft node that comes with coup", []string{"api", "reads", "sessions", "action-log", "store",
		"like", "max-leadership"}},
}

// flags returns the visible flags of cmd that belong to the group.
func (g flagGroup) flags(cmd *cobra.Command) *pflag.FlagSet {
	set := pflag.NewFlagSet(g.title, pflag.ContinueOnError)
	set.SortFlags = false
	for _, name := range g.names {
		if f := cmd.Flags().Lookup(name); f != nil && !f.Hidden {
			set.AddFlag(f)
		}
	}
	if g.title == otherFlags {
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			names := func(other flagGroup) bool { return slices.Contains(other.names, f.Name) }
			if !f.Hidden && !slices.ContainsFunc(flagGroups, names) {
				set.AddFlag(f)
			}
		})
	}
	return set
}

// briefGroups is the number of flagGroups that --help shows.
const briefGroups = 2

// groupFlags makes the help of cmd show its flags in groups, followed by the list of workloads. There are so many flags
// that --help shows only the first groups, and `coup help COMMAND` shows everything.
func groupFlags(cmd *cobra.Command) {
	cmd.SetUsageFunc(func(cmd *cobra.Command) error {
		var text strings.Builder
		fmt.Fprintf(&text, "Usage:\n  %s\n", cmd.UseLine())
		if cmd.HasExample() {
			fmt.Fprintf(&text, "\nExamples:\n%s\n", cmd.Example)
		}
		groups := flagGroups
		closing := fmt.Sprintf("Workloads:\n%s", workloadsHelp())
		if cmd.Flags().Changed("help") {
			groups = flagGroups[:briefGroups]
			closing = fmt.Sprintf(`Use "%s help %s" for all flags, and for the workloads.`, cmd.Root().DisplayName(),
				cmd.Name())
		}
		for _, g := range groups {
			if set := g.flags(cmd); set.HasFlags() {
				fmt.Fprintf(&text, "\n%s:\n%s", g.title, flaghelp.Text(helpWidth, set))
			}
		}
		_, err := fmt.Fprintf(cmd.OutOrStderr(), "%s\n%s\n", text.String(), closing)
		return err
	})
}
