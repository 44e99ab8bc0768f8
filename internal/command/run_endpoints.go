package command

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"coup/internal/command/cli"
	"coup/internal/secret"
	"coup/systems"
	"coup/systems/endpoints"
)

// bindEndpoints adds the flags that name endpoints. They are parsed later, because an error of the flag parser would
// quote a password.
func (a *app) bindEndpoints(flags *pflag.FlagSet) {
	flags.StringArrayVar(&a.Endpoints.Writers, "endpoints", nil, "test the running system at these `URLs`, as in "+
		"postgresql://user@host/db; the password is in $"+endpoints.PasswordVariable)
	flags.StringArrayVar(&a.Endpoints.Readers, "readers", nil, "with --endpoints: `URLs` that get only reads")
	flags.StringSliceVar(&a.Endpoints.AcceptedRisks, "accept-risk", nil, "with --endpoints: run although these "+
		"`settings` may harm other users; a refusal names them")
}

// bindEndpointFiles adds the flags of a command that uses endpoints without starting a run.
func (a *app) bindEndpointFiles(flags *pflag.FlagSet) {
	a.bindEndpoints(flags)
	flags.StringVar(&a.Endpoints.SystemFile, "system", "", "with --endpoints: the system `file`, if there is one")
}

// faultsFileUsage is the help text of --faults-file.
const faultsFileUsage = "with --endpoints: the `file` that defines the faults"

// bindFaults adds the flags that select faults, and define those of endpoints.
func (f *runFlags) bindFaults(flags *pflag.FlagSet) {
	f.faults.Bind(flags)
	flags.StringVar(&f.faultsFile, "faults-file", "", faultsFileUsage)
}

// checkEndpointFiles validates the flags of bindEndpointFiles.
func (a *app) checkEndpointFiles() error {
	e := &a.Endpoints
	if !e.Given() {
		if e.SystemFile+e.FaultsFile+e.Leftover != "" || len(e.AcceptedRisks) > 0 {
			return errors.New("--system, --faults-file, --accept-risk and --leftover apply only with --endpoints")
		}
		return nil
	}
	if _, err := a.SystemAtEndpoints(e.SystemFile); err != nil {
		return err
	}
	return e.CheckLeftover()
}

// checkBatchedEndpoints rejects a password in the cell of a batch, whose command line is stored in the results.
func (a *app) checkBatchedEndpoints() error {
	urls := strings.Join(slices.Concat(a.Endpoints.Writers, a.Endpoints.Readers), " ")
	if a.OnlyValidate && secret.Scrub(urls) != urls {
		return errors.New("--endpoints: a batch stores its commands: put the password in $" + endpoints.PasswordVariable)
	}
	return nil
}

// useEndpoints sets the system, the workload and the faults of a run on endpoints.
func (f *runFlags) useEndpoints(cmd *cobra.Command) error {
	o, flags := &f.Options, cmd.Flags()
	if flags.Changed("recipe") {
		return errors.New("--recipe stops, adds and removes nodes, which is impossible with --endpoints")
	}
	if !flags.Changed("system") {
		o.System = ""
	}
	f.app.Endpoints.FaultsFile = f.faultsFile
	s, err := f.app.SystemAtEndpoints(o.System, o.Containers...)
	if err != nil {
		return err
	}
	if f.System = s; o.Workload == "" {
		o.Workload = s.DefaultWorkload()
	}
	if flags.Changed("faults") {
		return nil
	}
	return flags.Set("faults", s.DefaultFaults())
}

// chooseFaults parses the selection of faults. On endpoints, the faults file has already become part of the system.
func (f *runFlags) chooseFaults() (cli.FaultChoice, error) {
	flags := f.faults
	flags.Warnf = f.app.warnf
	return flags.Choose(systems.Faults(f.System)...)
}
