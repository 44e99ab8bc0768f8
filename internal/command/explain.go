package command

import (
	"os"

	"github.com/spf13/cobra"

	"coup/internal/cli"
	"coup/internal/docgen"
	"coup/internal/plaintext"
	"coup/internal/report"
	"coup/internal/rules"
	"coup/internal/terminal"
	"coup/nemesis"
)

func (a *app) newExplain() *cobra.Command {
	var write string
	cmd := &cobra.Command{
		Use:   "explain [NAME...]",
		Short: "Explain a rule, checker, verdict or error",
		Long: `Explain a term from a report, and where to start investigating it. NAME is a Raft invariant such as
I9, a checker, a transaction anomaly, a verdict, an operation outcome or an error type. Without a
name, all terms are listed.`,
		Example: `  coup explain I9
  coup explain not_leader inconclusive`,
		ValidArgsFunction: func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
			return ruleNames(), cobra.ShellCompDirectiveNoFileComp
		},
		RunE: func(cmd *cobra.Command, names []string) error {
			if write != "" {
				return docgen.Write(write, "Rules", "rules",
					"`coup explain --write docs/rules.md` writes this. `coup explain NAME` says more of one.",
					rules.Markdown(rules.OfAnySystem))
			}
			t := a.terminal(os.Stdout)
			t.Out = cmd.OutOrStdout()
			var told []rules.Rule
			for _, name := range names {
				r, found := rules.Find(name)
				if !found {
					if meant := plaintext.DidYouMean(name, ruleNames()); meant != "" {
						return cli.Usagef("unknown term %q%s", name, meant)
					}
					if _, err := nemesis.Parse(name); err == nil {
						return cli.Usagef("%s is a fault: see `coup faults %s`", name, report.Quote(name))
					}
					return cli.Usagef("unknown term %q; run `coup explain` for a list", name)
				}
				told = append(told, r)
			}
			if len(names) == 0 {
				printRules(t)
				return nil
			}
			for _, r := range told {
				t.Printf("%s  %s\n", t.Paint(terminal.Bold, r.Name), t.Paint(terminal.Dim, string(r.Kind)))
				t.Wrapf("%s", r.Says)
				for i, line := range r.Example() {
					if i == 0 {
						t.Printf("  Example, with concurrent transactions:\n")
					}
					t.Printf("    %s\n", line)
				}
				if r.Look != "" {
					t.Wrapf("%s", "Where to look: "+r.Look)
				}
				if r.From != "" {
					t.Wrapf("%s", "Source: "+r.From)
				}
			}
			return nil
		},
	}
	cli.WriteFlag(cmd.Flags(), &write, "update the generated reference in this page")
	return cmd
}

func ruleNames() (names []string) {
	for _, r := range rules.All() {
		names = append(names, r.Name)
	}
	return names
}

// printRules lists all terms, grouped by kind.
func printRules(t *terminal.Terminal) {
	for _, kind := range rules.Kinds() {
		t.Printf("%s\n", t.Paint(terminal.Bold, string(kind)))
		for _, r := range rules.All() {
			if r.Kind == kind {
				t.Printf("  %-18s %s\n", r.Name, t.Hanging(r.Says, 21))
			}
		}
	}
}
