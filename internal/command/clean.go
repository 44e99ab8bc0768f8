package command

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"coup/cluster/kubernetes"
	"coup/docker"
	"coup/internal/command/cli"
	"coup/internal/command/testbed"
)

func (a *app) newClean() *cobra.Command {
	var o docker.CleanOptions
	var only string
	cmd := &cobra.Command{
		Use:   "clean",
		Short: "Remove what killed runs left behind",
		Long: `Remove the containers, networks and processes of runs that were killed before they could clean up.
Resources of runs that are still active are kept, unless you pass --force. With --namespace, end the
helpers and faults that such runs left in the pods of that Kubernetes namespace. With --endpoints,
remove the schemas or keys that such runs on this machine left there, and nothing else.`,
		Args: cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			out, did := cmd.OutOrStdout(), "removed"
			if o.DryRun {
				did = "would remove"
			}
			cleaned, err := a.OnlyEnvironment(only, a.Environments())
			if err != nil {
				return err
			}
			if (only == kubernetes.Name || a.NamesPods()) && a.Pods.Pods.Namespace == "" {
				return cli.Usagef("--namespace must name the namespace to clean")
			}
			if err := a.checkEndpointFiles(); err != nil {
				return cli.Usage(err)
			}
			var failures []error
			count := 0
			for _, e := range cleaned {
				if e.Clean == nil {
					continue
				}
				found, err := e.Clean(cmd.Context(), o)
				if skip := (*testbed.NotCleanedError)(nil); errors.As(err, &skip) {
					fmt.Fprintf(out, "%s: skipped, %v\n", e.Name, err)
					err = nil
				}
				for _, what := range found {
					fmt.Fprintf(out, "%s %s\n", did, what)
				}
				count += len(found)
				failures = append(failures, err)
			}
			if failed := errors.Join(failures...); failed != nil {
				return fmt.Errorf("not everything could be removed: %s", strings.ReplaceAll(failed.Error(), "\n", "; "))
			}
			if count == 0 {
				fmt.Fprintln(out, "nothing was left behind")
			}
			return nil
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&only, "env", "", "clean only this environment: "+testbed.Names(func(e testbed.Environment) bool { return e.Clean != nil }))
	a.bindHosts(flags)
	a.bindPodAccess(flags)
	a.bindEndpointFiles(flags)
	flags.StringVar(&a.Endpoints.Leftover, "leftover", "",
		"with --endpoints: remove the schema or key prefix of this `name`, which a run on another machine left")
	flags.BoolVar(&o.Force, "force", false, "also remove resources of active runs, and of runs started on another machine")
	flags.BoolVar(&o.Images, "images", false, "also remove the images that runs built")
	flags.BoolVar(&o.DryRun, "dry-run", false, "list what would be removed without removing it")
	return cmd
}
