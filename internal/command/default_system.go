package command

import (
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"coup/internal/cli"
	"coup/internal/process"
	"coup/internal/scaffold"
)

// useLocalSystem sets --system to the system file in the working directory, if there is one and the user named no
// system. A program with a system of its own ignores the file. So does a command that coup has put together, such as
// a cell of a batch, which must mean the same in every directory.
func (f *runFlags) useLocalSystem(cmd *cobra.Command) error {
	generated := os.Getenv(process.ChildVariable) != "" || cmd.Context().Value(onlyChecked{}) != nil
	if f.app.own != nil || generated || cmd.Flags().Changed("system") ||
		filepath.Clean(f.faults.File) == scaffold.SystemFile {
		return nil
	}
	// A file that cannot be read must cause an error later. Testing raftnode instead would look like a pass.
	if _, err := os.Lstat(scaffold.SystemFile); os.IsNotExist(err) {
		return nil
	}
	if f.environment == simulated {
		return cli.Usagef("--env sim runs only raftnode, not ./%s: choose another --env, or add --system raftnode",
			scaffold.SystemFile)
	}
	f.local = true
	return cmd.Flags().Set("system", scaffold.SystemFile)
}
