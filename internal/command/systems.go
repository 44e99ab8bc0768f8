package command

import (
	"cmp"
	"context"
	"errors"
	"os"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"coup/docker"
	"coup/internal/report"
	"coup/systems"
	"coup/systems/builtin"
)

// systemInfo is what `coup systems` says of a system.
type systemInfo struct {
	Name  string `json:"name"`
	About string `json:"about"`
	// that is tested unless another is named; empty where nobody knows
	Version string   `json:"version,omitempty"`
	In      []string `json:"in"`              // the environments that it runs in on this machine
	Lacks   string   `json:"lacks,omitempty"` // why it runs in none
}

func (a *app) newSystems() *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "systems",
		Short: "List the built-in systems and what each one needs",
		Long: `List the systems that come with coup, and for each one the environments it can run in on this machine
or what is missing. Systems that are built with the go command accept a version, such as
etcd@v3.7.4. The others run as installed, or from the packages of a Debian release, such as
redis@trixie.`,
		Example: `  coup systems
  coup run --system redis/sentinel --faults kill-leader`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			infos := a.describeSystems(cmd.Context())
			t := a.terminal(os.Stdout)
			t.Out = cmd.OutOrStdout()
			if asJSON {
				return report.EncodeJSON(t.Out, infos)
			}
			rows := [][]string{{"system", "version", "runs in", "description"}}
			for _, s := range infos {
				if s.Lacks != "" {
					s.About += " Here: " + s.Lacks
				}
				rows = append(rows, []string{s.Name, cmp.Or(s.Version, "-"), cmp.Or(strings.Join(s.In, " "), "-"), s.About})
			}
			t.List(rows)
			return nil
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print the result as JSON")
	return cmd
}

// describeSystems asks each system, all at once, since client programs take their time to start.
func (a *app) describeSystems(ctx context.Context) []systemInfo {
	missing := map[string]error{}
	for _, e := range a.atHand() {
		missing[e.name] = e.missing(ctx)
	}
	every := builtin.Every()
	infos := make([]systemInfo, len(every))
	var asking sync.WaitGroup
	for i, s := range every {
		asking.Go(func() {
			infos[i] = systemInfo{Name: s.Name, About: s.About, Version: builtin.Version(ctx, s.Name)}
			var lacks error
			if infos[i].In, lacks = a.whereItRuns(ctx, s.Name, missing); len(infos[i].In) == 0 {
				infos[i].Lacks = lacks.Error()
			}
		})
	}
	asking.Wait()
	return infos
}

// whereItRuns are the environments for a system, or why there are none.
func (a *app) whereItRuns(ctx context.Context, name string, missing map[string]error) (in []string, lacks error) {
	system, err := builtin.Find(name)
	if err != nil {
		return nil, err
	}
	asked := systems.Settings{}
	if choosy, can := system.(systems.Choosy); can {
		asked.Workload = choosy.Workloads()[0]
	}
	if err := system.Check(asked); err != nil {
		said := strings.Split(err.Error(), "\n")
		return nil, errors.New(said[len(said)-1]) // of a traceback that says why
	}
	atOnce, end := context.WithCancel(ctx)
	end() // nothing is built for a list: only what an earlier run has made counts
	bare, can := system.(systems.Unpackable)
	for _, e := range a.atHand() {
		err := missing[e.name]
		switch {
		case e.name == simulated && name != "raftnode":
			continue
		case system.Traits().Attached != nil && e.name != dockerName:
			continue
		case e.name == inNamespaces.name && can && err == nil:
			err = bare.Unpack()
		case e.name == dockerName && can && !system.Traits().Containers && err == nil: // no script runs in an empty one
			if program, missing := system.Program(atOnce, ""); missing != nil || docker.Runs(program) != nil {
				continue
			}
		}
		if err == nil {
			in = append(in, e.name)
		}
		lacks = errors.Join(lacks, err)
	}
	return in, lacks
}
