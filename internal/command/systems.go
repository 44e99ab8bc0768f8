package command

import (
	"cmp"
	"context"
	"os"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"coup/docker"
	"coup/internal/command/cli"
	"coup/internal/present/report"
	"coup/systems"
	"coup/systems/builtin"
	"coup/systems/catalogue"
	"coup/systems/file"
)

// systemInfo describes a system for "coup systems".
type systemInfo struct {
	Name    string   `json:"name"`
	About   string   `json:"about"`
	Version string   `json:"version,omitempty"` // the default version; empty if it is not known
	In      []string `json:"in"`                // the environments in which it can run on this machine
	Lacks   string   `json:"lacks,omitempty"`   // why it can run in none

	status string // a few words for the table
}

func (a *app) newSystems() *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "systems [NAME]",
		Short: "List the systems that come with coup, or describe one",
		Long: `List the systems that come with coup, and whether each is installed. With a NAME, describe that system,
the environments in which it can run here, and the command that installs anything missing.

A system that coup builds from Go modules takes a version, such as etcd@v3.7.4. The others run as they
are installed, or from the packages of a Debian release, such as redis@trixie.`,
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
				for _, e := range a.reachableEnvironments() {
					unusable[e.name] = e.missing(cmd.Context())
				}
			}
			infos := a.describeSystems(cmd.Context(), settings, unusable)
			t := a.terminal(os.Stdout)
			t.Out = cmd.OutOrStdout()
			switch s := infos[0]; {
			case asJSON:
				return report.EncodeJSON(t.Out, infos)
			case len(names) > 0:
				t.Printf("%s\n%s\n\nversion  %s\nruns in  %s\n", s.Name, s.About, cmp.Or(s.Version, "unknown"),
					cmp.Or(strings.Join(s.In, ", "), "no environment on this machine"))
				if s.Lacks != "" {
					t.Printf("\n%s\n", s.Lacks)
				}
			default:
				rows := [][]string{{"system", "version", "status"}}
				for _, s := range infos {
					rows = append(rows, []string{s.Name, cmp.Or(s.Version, "-"), s.status})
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

// describeSystems describes systems without building or starting any. unusable holds the environments that do not work.
func (a *app) describeSystems(ctx context.Context, all []catalogue.Setting, unusable map[string]error) []systemInfo {
	infos := make([]systemInfo, len(all))
	var group sync.WaitGroup
	for i, s := range all {
		group.Go(func() {
			info := systemInfo{Name: s.Name, About: s.About, Version: builtin.Version(ctx, s.Name), status: "ready"}
			var lacks error
			switch info.In, lacks = a.whereItRuns(ctx, s.Name, unusable); {
			case len(info.In) == 0 && lacks != nil:
				info.Lacks, info.status = lacks.Error(), "not installed"
			case len(info.In) == 1 && info.In[0] == dockerName:
				info.status = "needs Docker"
				if lacks != nil {
					info.Lacks = "Without Docker: " + lacks.Error()
				}
			}
			infos[i] = info
		})
	}
	group.Wait()
	return infos
}

// whereItRuns returns the environments in which a system can run, and a reason why it cannot run in another one.
func (a *app) whereItRuns(ctx context.Context, name string, unusable map[string]error) (in []string, lacks error) {
	system, err := builtin.Find(name)
	if err != nil {
		return nil, err
	}
	described, isFile := system.(*file.System)
	for _, e := range a.reachableEnvironments() {
		if e.name == simulated && name != "raftnode" || system.Traits().Attached != nil && e.name != dockerName {
			continue
		}
		err := unusable[e.name]
		if isFile && err == nil {
			err = prerequisites(ctx, system, e.name)
		}
		if isFile && err == nil && e.name == dockerName && !system.Traits().Containers && !runsInEmptyImage(ctx, described) {
			continue
		}
		if err == nil {
			in = append(in, e.name)
		} else {
			lacks = err
		}
	}
	return in, lacks
}

// runsInEmptyImage reports whether a system's program is a static binary that has been built already.
func runsInEmptyImage(ctx context.Context, s *file.System) bool {
	canceled, cancel := context.WithCancel(ctx)
	cancel() // so that nothing is built
	program, err := s.Program(canceled, "")
	return err == nil && docker.Runs(program) == nil
}

// prerequisites returns a [*file.MissingError] if a system needs something that is not installed, to run in the named
// environment.
func prerequisites(ctx context.Context, system systems.System, environment string) error {
	described, ok := system.(*file.System)
	if !ok {
		return nil
	}
	local := environment == inNamespaces.name || environment != hostsName && !system.Traits().Containers
	return described.Missing(ctx, local)
}
