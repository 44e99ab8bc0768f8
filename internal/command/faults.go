package command

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"coup/cluster"
	"coup/internal/cli"
	"coup/internal/docgen"
	"coup/internal/report"
	"coup/internal/terminal"
	"coup/nemesis"
	"coup/systems"
	"coup/systems/builtin"
	"coup/systems/raftnode"
)

// faultInfo describes a fault for `coup faults`.
type faultInfo struct {
	Name        string                   `json:"name"`
	Groups      []string                 `json:"groups"`
	Does        string                   `json:"does"`
	Details     string                   `json:"details,omitempty"`
	Needs       string                   `json:"needs,omitempty"`
	Proof       string                   `json:"proof,omitempty"`
	Takes       string                   `json:"takes,omitempty"`   // the meaning of its value
	Default     string                   `json:"default,omitempty"` // its value when none is given
	KeepsQuorum bool                     `json:"keeps_quorum"`
	AtEvents    bool                     `json:"at_events"` // an event can trigger it
	Systems     string                   `json:"systems"`   // the systems that support it
	In          map[string]faultPossible `json:"in"`        // by environment
}

// faultPossible reports whether an environment on this machine supports a fault, and if not, why.
type faultPossible struct {
	OK     bool   `json:"ok"`
	Reason string `json:"reason,omitempty"`
}

// grammar is the help text for the syntax of --faults.
const grammar = `--faults takes a comma-separated list of these items:

  split             a fault
  network           a group: all of its faults that are supported here
  -slow             exclude a fault or a group
  loss=10%          a fault with a value: a fraction (10% or 0.1), a rate (100/s) or a time (50ms)
  kill=minority     the targets of kill, pause or isolate: one, minority, majority, all, leader,
                    leaders, followers, learners, break-quorum, spare-quorum, or any of these
  kill-leader@joint-entered, kill-leader@fsync=100
                    a fault triggered by an event; the leader waits there until the fault is
                    active. fsync=100 is the 100th fsync
  split:3           a weight from 1 to 9: three times as frequent as a fault of weight 1
  none              no faults

Settings for a single fault override those for its group. A group skips the faults that are not
supported here, and the verdict lists them. Naming an unsupported fault is an error.

--faults-file reads the same selection from a TOML file:

  faults = ["network", "-slow"]

  [fault.loss]
  value = "10%"
  weight = 3
`

func (a *app) newFaults() *cobra.Command {
	var write string
	var name, of string
	var nodes int
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "faults [NAME...]",
		Short: "List faults, or describe one",
		Long: `List the faults and the environments that support them on this machine. Given a fault, describe
what it does, what it requires and how coup proves that it was active. Given a group, list its
faults.

` + grammar,
		Example: `  coup faults
  coup faults split loss
  coup faults network --env netns`,
		RunE: func(cmd *cobra.Command, names []string) error {
			where := a.atHand()
			if name != "" {
				e, err := a.findEnvironment(name)
				if err != nil {
					return err
				}
				where = []environment{e}
			}
			if write != "" {
				return docgen.Write(write, "Faults", "faults", "`coup faults --write docs/faults.md` writes this.",
					nemesis.Reference(true))
			}
			if nodes < 1 || nodes > 25 {
				return cli.Usagef("--nodes: %d: must be from 1 to 25", nodes)
			}
			system, err := builtin.Find(of)
			if err != nil {
				return cli.Usagef("--system: %v", err)
			}
			if system.Name() != raftnode.Name {
				where = slices.DeleteFunc(where, func(e environment) bool { return e.name == "sim" })
			}
			faults, whole, err := chosenFaults(names, systems.Faults(system))
			if err != nil {
				return cli.Usage(err)
			}
			infos := describeFaults(cmd.Context(), faults, where, nodes, system)
			if of != "" && len(names) == 0 {
				infos = slices.DeleteFunc(infos, func(f faultInfo) bool {
					return !slices.ContainsFunc(where, func(e environment) bool { return f.In[e.name].OK })
				})
			}
			t := a.terminal(os.Stdout)
			t.Out = cmd.OutOrStdout()
			switch {
			case asJSON:
				return report.EncodeJSON(t.Out, infos)
			case whole:
				for _, info := range infos {
					printFault(t, info, where)
				}
			default:
				printFaults(t, infos, where)
				if len(names) == 0 {
					printFaultGroups(t)
				}
			}
			return nil
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&name, "env", "", "show only this environment: "+named(anyOf))
	flags.StringVar(&of, "system", "", "show only the faults that this system supports: its name, or the path of its file")
	flags.IntVar(&nodes, "nodes", 5, "assume a cluster of this many nodes")
	flags.BoolVar(&asJSON, "json", false, "print the result as JSON")
	cli.WriteFlag(flags, &write, "update the generated fault reference in this page")
	return cmd
}

// chosenFaults returns the faults that names select, or all faults if there are no names. whole reports whether to
// describe them in full, which is the case if no name is a group.
func chosenFaults(names []string, own []nemesis.Fault) (faults []nemesis.Fault, whole bool, err error) {
	if len(names) == 0 {
		own = slices.DeleteFunc(slices.Clone(own), func(f nemesis.Fault) bool {
			return slices.Contains(faultNames(), f.Name)
		})
		return slices.Concat(nemesis.Every(), own, nemesis.Ambient()), false, nil
	}
	whole = true
	for _, name := range names {
		chosen, err := nemesis.Choose(name, own...)
		if err != nil {
			return nil, false, err
		}
		whole = whole && !nemesis.IsGroup(strings.ToLower(name))
		faults = append(append(faults, chosen.Faults()...), chosen.Ambient()...)
	}
	return faults, whole, nil
}

// describeFaults describes each fault and checks which environments support it.
func describeFaults(ctx context.Context, faults []nemesis.Fault, where []environment, nodes int,
	system systems.System) []faultInfo {
	dryRuns, missing := map[string]cluster.Cluster{}, map[string]error{}
	for _, e := range where {
		dryRuns[e.name], missing[e.name] = e.dryRun(ctx, nodes, system), e.missing(ctx)
	}
	var infos []faultInfo
	for _, f := range faults {
		info := faultInfo{
			Name: f.Name, Groups: nemesis.GroupsOf(f), Does: f.Summary, KeepsQuorum: f.KeepsQuorum, AtEvents: f.Instant,
			In: map[string]faultPossible{},
		}
		info.Details, info.Needs, info.Proof, info.Systems = f.Details, f.Requirements(), f.Proof, f.WorksWith()
		info.Takes, info.Default = f.Value.Meaning, f.Value.Now
		for _, e := range where {
			err := missing[e.name]
			if err == nil {
				err = f.Check(dryRuns[e.name])
			}
			info.In[e.name] = faultPossible{OK: err == nil}
			if err != nil {
				info.In[e.name] = faultPossible{Reason: err.Error()}
			}
		}
		infos = append(infos, info)
	}
	return infos
}

// short abbreviates a fault's list of supported systems.
var short = strings.NewReplacer(strings.Join(builtin.Names(), ", "), "built-in", " system", "", ",", "")

// printFaults prints one line per fault.
func printFaults(t *terminal.Terminal, infos []faultInfo, where []environment) {
	rows := [][]string{{"fault", "works in", "systems", "description"}}
	for _, f := range infos {
		var in []string
		for _, e := range where {
			if f.In[e.name].OK {
				in = append(in, e.name)
			}
		}
		rows = append(rows, []string{f.Name, cmp.Or(strings.Join(in, " "), "-"), short.Replace(f.Systems), f.Does})
	}
	t.List(rows)
}

// printFaultGroups prints the groups, trigger events and recipes, and where to find more help.
func printFaultGroups(t *terminal.Terminal) {
	list := func(title string, indent int, rows [][2]string) {
		t.Printf("\n%s\n", t.Paint(terminal.Bold, title))
		for _, row := range rows {
			t.Printf("  %-*s %s\n", indent-3, row[0], t.Hanging(row[1], indent))
		}
	}
	var groups, events [][2]string
	for _, group := range nemesis.Groups() {
		if group == cli.AllFaults {
			continue
		}
		var names []string
		for _, f := range nemesis.Every() {
			if slices.Contains(nemesis.GroupsOf(f), group) {
				names = append(names, f.Name)
			}
		}
		groups = append(groups, [2]string{group, strings.Join(names, ", ")})
	}
	var excluded []string
	for _, f := range nemesis.Every() {
		if !slices.Contains(nemesis.GroupsOf(f), cli.AllFaults) {
			excluded = append(excluded, f.Name)
		}
	}
	groups = append(groups, [2]string{cli.AllFaults, "every fault except " + strings.Join(excluded, ", ")})
	list("groups", 14, groups)
	for _, trigger := range nemesis.Triggers() {
		events = append(events, [2]string{"@" + string(trigger.Event), trigger.Summary})
	}
	list("events, as in kill-leader@fsync", 24, events)
	var recipes [][2]string
	for _, r := range nemesis.Recipes() {
		recipes = append(recipes, [2]string{r.Name, r.Summary})
	}
	list("recipes, for --recipe", 31, recipes)
	t.Printf("\nRun `%s faults split` to describe a fault, or `%s faults --help` for the syntax of --faults.\n", t.Program, t.Program)
}

// printFault prints the full description of a fault.
func printFault(t *terminal.Terminal, f faultInfo, where []environment) {
	line := func(name, text string) {
		if text != "" {
			t.Printf("  %s %s\n", t.Paint(terminal.Dim, fmt.Sprintf("%-7s", name)), t.Hanging(text, 10))
		}
	}
	name := f.Name
	if f.Default != "" {
		name += "=" + f.Default
	}
	t.Printf("%s  %s\n", t.Paint(terminal.Bold, name), t.Hanging(f.Does, len(name)+2))
	line("details", f.Details)
	if !f.KeepsQuorum {
		line("quorum", "may be lost, so operations are allowed to fail during this fault")
	}
	line("value", f.Takes)
	line("needs", f.Needs)
	line("systems", f.Systems)
	line("proof", f.Proof)
	if f.AtEvents {
		line("events", "can be triggered by an event: "+f.Name+"@fsync")
	}
	line("groups", strings.Join(f.Groups, ", "))
	var marks []string
	for _, e := range where {
		if f.In[e.name].OK {
			marks = append(marks, t.Paint(terminal.Green, "✓ ")+e.name)
		} else {
			marks = append(marks, t.Paint(terminal.Red, "✗ ")+e.name)
		}
	}
	line("here", strings.Join(marks, "  "))
	for _, e := range where {
		line("", f.In[e.name].Reason)
	}
}
