package command

import (
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"coup/internal/campaign/ledger"
	"coup/internal/present/terminal"
	"coup/internal/run/runner"
	"coup/internal/spec"
	"coup/systems"
	"coup/systems/file"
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
func subjectOf(cmd *cobra.Command, system systems.System, name, environment string) (s ledger.Subject) {
	s.System.Name, _, _ = strings.Cut(system.Name(), "@")
	if at := strings.LastIndex(name, "@"); at >= 0 && !file.Is(name) {
		name = name[:at]
	}
	if path, err := filepath.Abs(name); err == nil && file.Is(name) {
		s.System.File = filepath.ToSlash(terminal.RelativePath(path))
	}
	if described, ok := system.(*file.System); ok && described.Build == "" {
		s.Image = described.Image
	}
	s.Settings = specOf(cmd).With("env", environment).SubjectKey()
	s.Declared = runner.DeclaredBy(system)
	return s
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
