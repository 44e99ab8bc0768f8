package command

import (
	"cmp"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"coup/internal/command/cli"
	"coup/internal/results/rundir"
	"coup/systems/builtin"
	"coup/systems/catalogue"
)

func (a *app) newSystems() *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "systems [NAME]",
		Short: "List the systems that come with coup, or describe one",
		Long: `List the systems that come with coup, and whether each is installed. With a NAME, describe that system,
the environments in which it can run here, and the command that installs anything missing.

A system that coup builds from Go modules takes a version, such as etcd@v3.7.4. The others run as they
are installed, in a version from the package archive, such as postgresql/serializable@15.18, or from the
packages of a Debian release, such as redis@trixie.`,
		Example: `  coup systems
  coup systems redis/sentinel`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, names []string) error {
			settings := builtin.Every()
			if len(names) > 0 {
				if _, err := builtin.Find(names[0]); err != nil {
					return cli.Usage(err)
				}
				chosen := catalogue.Setting{Name: names[0]}
				for _, s := range settings {
					if base, _, _ := strings.Cut(chosen.Name, "@"); s.Name == base {
						chosen.About = s.About
					}
				}
				settings = []catalogue.Setting{chosen}
			}
			// Trying the environments starts containers, so the plain list does not do it.
			unusable := map[string]error{}
			if asJSON || len(names) > 0 {
				for _, e := range a.ReachableEnvironments() {
					unusable[e.Name] = e.Missing(cmd.Context())
				}
			}
			infos := a.DescribeSystems(cmd.Context(), settings, unusable)
			t := a.terminal(os.Stdout)
			t.Out = cmd.OutOrStdout()
			switch s := infos[0]; {
			case asJSON:
				return rundir.EncodeJSON(t.Out, infos)
			case len(names) > 0:
				t.Printf("%s\n%s\n\nversion  %s\nruns in  %s\n", s.Name, s.About, cmp.Or(s.Version, "unknown"),
					cmp.Or(strings.Join(s.In, ", "), "no environment on this machine"))
				if s.Lacks != "" {
					t.Printf("\n%s\n", s.Lacks)
				}
			default:
				rows := [][]string{{"system", "version", "status"}}
				for _, s := range infos {
					rows = append(rows, []string{s.Name, cmp.Or(s.Version, "-"), s.Status})
				}
				t.List(rows)
				t.Printf("\nRun \"coup systems NAME\" for a description, and for the command that installs it.\n")
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print only JSON")
	return cmd
}
