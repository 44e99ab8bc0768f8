package command

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"coup/docker"
	"coup/internal/command/cli"
	"coup/internal/kubernetes"
)

// skipped is the reason why an environment was not cleaned. It does not make the command fail.
type skipped struct{ error }

func (a *app) newClean() *cobra.Command {
	var o docker.CleanOptions
	var only string
	cmd := &cobra.Command{
		Use:   "clean",
		Short: "Remove what killed runs left behind",
		Long: `Remove the containers, networks and processes of runs that were killed before they could clean up.
Resources of runs that are still active are kept, unless you pass --force. With --namespace, end the
helpers and faults that such runs left in the pods of that Kubernetes namespace.`,
		Args: cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			out, did := cmd.OutOrStdout(), "removed"
			if o.DryRun {
				did = "would remove"
			}
			cleaned, err := a.onlyEnvironment(only, a.environments())
			if err != nil {
				return err
			}
			if (only == kubernetes.Name || a.namesPods()) && a.pods.Pods.Namespace == "" {
				return cli.Usagef("--namespace must name the namespace to clean")
			}
			var failures []error
			count := 0
			for _, e := range cleaned {
				if e.clean == nil {
					continue
				}
				found, err := e.clean(cmd.Context(), o)
				if skip := (*skipped)(nil); errors.As(err, &skip) {
					fmt.Fprintf(out, "%s: skipped, %v\n", e.name, err)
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
	flags.StringVar(&only, "env", "", "clean only this environment: "+named(func(e environment) bool { return e.clean != nil }))
	a.bindHosts(flags)
	a.bindPodAccess(flags)
	flags.BoolVar(&o.Force, "force", false, "also remove resources of active runs, and of runs started on another machine")
	flags.BoolVar(&o.Images, "images", false, "also remove the images that runs built")
	flags.BoolVar(&o.DryRun, "dry-run", false, "list what would be removed without removing it")
	return cmd
}
