package command

import (
	"cmp"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"coup/internal/command/terminal"
	"coup/internal/command/testbed"
	"coup/internal/results/failurerecord"
	"coup/internal/run/runner"
	"coup/internal/spec"
	"coup/systems"
	"coup/systems/endpoints"
	"coup/systems/file"
	"coup/systems/raftnode"
	"coup/workload"
)

// specOf returns the description of a parsed command, with the flags that have been set.
func specOf(cmd *cobra.Command) spec.Spec {
	s := spec.New(cmd.Name())
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if several, ok := f.Value.(pflag.SliceValue); ok {
			s = s.WithAll(f.Name, several.GetSlice())
		} else {
			s = s.With(f.Name, f.Value.String())
		}
	})
	return s
}

// subjectOf returns what a parsed command tests. name is the system as the user gave it.
func (a *app) subjectOf(cmd *cobra.Command, system systems.System, name, environment string) (s failurerecord.Subject) {
	s.System.Name, _, _ = strings.Cut(system.Name(), "@")
	if at := strings.LastIndex(name, "@"); at >= 0 && !file.Is(name) {
		name = name[:at]
	}
	if path, err := filepath.Abs(name); err == nil && file.Is(name) {
		s.System.File = filepath.ToSlash(terminal.RelativePath(path))
		s.Path = path
	}
	if described, ok := system.(*file.System); ok && described.Build == "" {
		s.Image = described.Image
	}
	s.Settings = specOf(cmd).With("env", environment).SubjectKey()
	s.Declared = runner.DeclaredBy(system)
	s.Defaults = a.defaultsOf(cmd, system, environment).Key()
	return s
}

// defaultsOf returns the defaults of a parsed command that depend on its system or on its other flags.
func (a *app) defaultsOf(cmd *cobra.Command, system systems.System, environment string) spec.Spec {
	s := spec.New().With("workload", cmp.Or(systems.WorkloadOf(system, ""), workload.Default))
	if a.Own == nil {
		s = s.With("system", raftnode.Name)
	}
	if cmd.Name() == "sweep" && system.Name() == raftnode.Name {
		flags := cmd.Flags()
		s = s.With("env", testbed.Simulator).With("faults", flags.Lookup("faults").DefValue)
		if environment == testbed.Simulator {
			return s.With("nodes", flags.Lookup("nodes").DefValue).With("ops", flags.Lookup("ops").DefValue)
		}
		return s.With("nodes", realNodes).With("ops", realOps)
	}
	if atEndpoints, is := system.(*endpoints.System); is {
		return spec.New().With("workload", atEndpoints.DefaultWorkload()).With("faults", atEndpoints.DefaultFaults())
	}
	s = s.With("env", "auto").With("faults", defaultFaults(cmd))
	return s.With("nodes", a.DefaultNodes(system, runner.Defaults().Nodes))
}

// refusalAnnotation is the key of a command's own reason for lacking the settings of `coup run`.
const refusalAnnotation = "refusal"

// whyRefused returns why a command lacks a setting of `coup run`, or "" if the name is no such setting.
func whyRefused(cmd *cobra.Command, name string) string {
	setting, role := spec.New().With(name, ""), spec.RoleOf(name)
	isSoak, isSweep := cmd.Name() == "soak", cmd.Name() == "sweep"
	switch run, _, err := cmd.Root().Find([]string{"run"}); {
	case err != nil || run.Flags().Lookup(name) == nil:
		return ""
	case cmd.Annotations[refusalAnnotation] != "":
		return cmd.Annotations[refusalAnnotation]
	case cmd.Name() == "batch":
		return "each cell of a batch has its own settings: set it in the profile"
	case !isSoak && !isSweep:
		return ""
	case role == spec.Invocation:
		return "it applies to a single run: use coup run"
	case role == spec.Output:
		return "a " + cmd.Name() + " reports on all its parts together: omit it, or use coup run"
	case isSweep && role == spec.Seed:
		return "a sweep has many seeds: use --first"
	case isSweep:
		return "a sweep starts a new cluster on this machine for each seed: use coup run or coup soak"
	case setting.First(spec.NeedsSimulator) != "":
		return "it applies only to the simulator, and a soak needs real nodes: use coup sweep"
	case role == spec.Effort:
		return "a soak tests one cluster, and ends at its first failure: use coup run"
	}
	return "it spans a whole run, but a soak consists of separate windows: use coup run"
}

// adoptRunFlags gives cmd the flags of `coup run` that it lacks and that have one of some roles, and returns their
// names. They are hidden, since the help of that command describes them. Read their values with specOf.
func (a *app) adoptRunFlags(cmd *cobra.Command, roles spec.Role) (names []string) {
	a.fresh().newRun().Flags().VisitAll(func(flag *pflag.Flag) {
		if spec.RoleOf(flag.Name)&roles != 0 && cmd.Flags().Lookup(flag.Name) == nil {
			flag.Hidden = true
			cmd.Flags().AddFlag(flag)
			names = append(names, flag.Name)
		}
	})
	return names
}
