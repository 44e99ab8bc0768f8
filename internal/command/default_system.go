package command

import (
	"cmp"
	"fmt"
	"os"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"coup/internal/command/cli"
	"coup/internal/command/scaffold"
	"coup/internal/command/testbed"
	"coup/internal/process"
	"coup/systems/raftnode"
)

// defaultSystem returns the system that the user means without --system: the program's own, or the system file in the
// working directory. It returns "" for raftnode.
func (a *app) defaultSystem() string {
	// A file that cannot be read must cause an error later. Testing raftnode instead would look like a pass.
	if _, err := os.Lstat(scaffold.SystemFile); a.Own == nil && !os.IsNotExist(err) {
		return scaffold.SystemFile
	}
	return a.OwnName()
}

// raftnodeSuffix returns what a printed command needs at its end to test raftnode.
func (a *app) raftnodeSuffix() string {
	if a.defaultSystem() == "" {
		return ""
	}
	return " --system " + raftnode.Name
}

// implicitSystem returns the default system if it applies to a command, and otherwise "". It does not apply to a
// command that coup has put together, such as a cell of a batch, which must mean the same in every directory.
func (a *app) implicitSystem(cmd *cobra.Command) string {
	generated := os.Getenv(process.ChildVariable) != "" || a.OnlyValidate
	if generated || cmd.Flags().Changed("system") {
		return ""
	}
	return a.defaultSystem()
}

// raftnodeFlags maps the flags that only raftnode supports to the value that every system accepts.
var raftnodeFlags = map[string]string{"api": "", "reads": "linearizable", "sessions": "false", "action-log": "false",
	"max-leadership": "0s", "store": "", "like": "0", "only": ""}

// raftnodeFlag returns a given flag that only makes sense for raftnode, or "".
func raftnodeFlag(cmd *cobra.Command) (found string) {
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if neutral, is := raftnodeFlags[f.Name]; is && cmp.Or(f.Value.String(), neutral) != neutral {
			found = "--" + f.Name
		}
	})
	return found
}

// useImplicitSystem sets --system to name, or to raftnode if the user gave a flag of raftnode. It returns a note that
// tells the user so.
func useImplicitSystem(cmd *cobra.Command, name, raftnodeFlag string) (note string, err error) {
	shown := name
	if name == scaffold.SystemFile {
		shown = "./" + name
	}
	note = fmt.Sprintf("using %s, because --system is not given", shown)
	if raftnodeFlag != "" {
		name = raftnode.Name
		note = "warning: " + raftnodeInstead(shown, raftnodeFlag)
	}
	return note, cmd.Flags().Set("system", name)
}

func raftnodeInstead(system, flag string) string {
	return fmt.Sprintf("testing raftnode, not %s, because %s applies only to raftnode", system, flag)
}

// useLocalSystem chooses between raftnode and the system file in the working directory, if the user named no system.
func (f *runFlags) useLocalSystem(cmd *cobra.Command) (err error) {
	name, flag := f.app.implicitSystem(cmd), raftnodeFlag(cmd)
	// Its own system is the default of --system. And a client that was written for a test cluster may not be safe
	// for a shared server.
	if name == "" || f.app.Own != nil || f.app.Endpoints.Given() {
		return nil
	}
	if f.environment == testbed.Simulator && flag == "" {
		return cli.Usagef("--env sim runs only raftnode, not ./%s: choose another --env, or add --system raftnode", name)
	}
	f.systemNote, err = useImplicitSystem(cmd, name, flag)
	return err
}

// testedSystem returns the system that the flags select once useLocalSystem has been applied.
func (f *runFlags) testedSystem(cmd *cobra.Command) string {
	if f.app.Own != nil || f.app.Endpoints.Given() || raftnodeFlag(cmd) != "" {
		return f.Options.System
	}
	return cmp.Or(f.app.implicitSystem(cmd), f.Options.System)
}

// chooseSystem sets the system of a sweep, and the environment that is the default for it.
func (f *sweepFlags) chooseSystem(cmd *cobra.Command) (err error) {
	flag, chosen := raftnodeFlag(cmd), cmd.Flags().Changed("env")
	if chosen && f.environment == testbed.Simulator {
		flag = "--env sim"
	}
	if name := f.app.implicitSystem(cmd); name != "" {
		f.systemNote, err = useImplicitSystem(cmd, name, flag)
	} else if f.environment != testbed.Simulator {
		f.system = cmp.Or(f.system, f.app.OwnName())
	}
	switch {
	case f.ofRaftnode():
	case flag != "":
		return cli.Usagef("%s applies only to raftnode, not to %s: omit it", flag, f.system)
	case !chosen:
		f.environment = "auto"
	}
	return err
}

func (f *sweepFlags) ofRaftnode() bool { return f.system == "" || f.system == raftnode.Name }
