package command

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"coup/checker/model"
	"coup/checker/txn"
	"coup/internal/command/cli"
	"coup/internal/command/scaffold"
	"coup/internal/run/runner"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/raftlab/commands"
	"coup/raftlab/sim"
	"coup/systems/builtin"
)

// choices returns, for each flag that takes one of a fixed set of values, a function that lists them.
func (a *app) choices() map[string]func() []string {
	return map[string]func() []string{
		"env": func() []string {
			names := []string{"auto"}
			for _, e := range a.Environments() {
				names = append(names, e.Name)
			}
			return names
		},
		"recipe": func() (names []string) {
			for _, r := range catalogue.Recipes() {
				names = append(names, r.Name)
			}
			return names
		},
		"workload": cli.WorkloadNames,
		"language": scaffold.Languages,
		"protocol": scaffold.Protocols,
		"model": func() (names []string) {
			for _, m := range model.Models() {
				names = append(names, m.Name)
			}
			return names
		},
		"system": func() []string {
			var all []string
			for _, s := range builtin.Every() {
				all = append(all, s.Name)
			}
			if a.Own != nil {
				all = append(all, a.Own.Name())
			}
			return all
		},
		"isolation": func() (names []string) {
			for _, l := range txn.Levels() {
				names = append(names, l.Name)
			}
			return names
		},
		"delivery": words(model.ExactlyOnce, model.AtLeastOnce, model.AtMostOnce),
		"ordering": words(model.FIFO, model.PerProducer, model.Unordered),
		"mix":      words(runner.FullMix, runner.BasicMix),
		"api":      words("http", "grpc"),
		"reads":    words("linearizable", "follower", "lease", "mixed"),
		"store":    words(sim.StoreMemory, sim.StorePebble),
		"only":     words("invariants", "linearizability", "liveness"),
		"format":   words("svg", "mermaid", "text"),
	}
}

func words(all ...string) func() []string { return func() []string { return all } }

// subjects maps a command's name to the completions of its positional arguments.
var subjects = map[string]func(*cobra.Command) []string{
	"check": runNames, "export": runNames, "replay": runNames, "bisect": runNames, "diagram": runNames,
	"faults":  func(*cobra.Command) []string { return faultNames() },
	"mutants": commands.MutantNames,
}

// completing registers shell completions for the subcommands of root.
func (a *app) completing(root *cobra.Command) {
	for _, cmd := range root.Commands() {
		for name, words := range a.choices() {
			if f := cmd.Flags().Lookup(name); f != nil {
				complete(cmd, name, func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
					directive := cobra.ShellCompDirectiveNoFileComp
					if name == "system" {
						directive = cobra.ShellCompDirectiveDefault // or a file
					}
					return words(), directive
				})
			}
		}
		if cmd.Flags().Lookup("faults") != nil {
			complete(cmd, "faults", completeFaults)
		}
		if subject := subjects[cmd.Name()]; subject != nil {
			cmd.ValidArgsFunction = func(cmd *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
				return subject(cmd), cobra.ShellCompDirectiveDefault
			}
		}
	}
}

func complete(cmd *cobra.Command, flag string, f cobra.CompletionFunc) {
	if err := cmd.RegisterFlagCompletionFunc(flag, f); err != nil {
		panic(err) // the flag does not exist, or already has a completion
	}
}

// completeFaults completes the last item of a comma-separated fault list.
func completeFaults(_ *cobra.Command, _ []string, typed string) (lists []string, _ cobra.ShellCompDirective) {
	before := typed[:strings.LastIndex(typed, ",")+1]
	if strings.HasPrefix(typed[len(before):], "-") {
		before += "-"
	}
	for _, name := range append(faultNames(), catalogue.Groups()...) {
		if !slices.Contains(strings.Split(before, ","), name) {
			lists = append(lists, before+name)
		}
	}
	return lists, cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
}

func faultNames() []string {
	return nemesis.Names(append(catalogue.Every(), catalogue.Ambient()...))
}

// mostRuns is the maximum number of runs offered as completions.
const mostRuns = 20

// runNames returns "latest" and the most recent runs in the results directory, newest first.
func runNames(cmd *cobra.Command) []string {
	directory := runner.Defaults().Results
	if f := cmd.Flags().Lookup("results"); f != nil {
		directory = f.Value.String()
	}
	files, _ := fs.Glob(os.DirFS(directory), "runs/*/*/run.json") // the pattern is well formed
	var found []string
	for _, file := range files {
		found = append(found, filepath.Join(directory, filepath.Dir(filepath.FromSlash(file))))
	}
	slices.SortFunc(found, func(a, b string) int { return strings.Compare(filepath.Base(b), filepath.Base(a)) })
	return append([]string{"latest"}, found[:min(len(found), mostRuns)]...)
}
