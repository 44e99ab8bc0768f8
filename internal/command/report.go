package command

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"

	"github.com/spf13/cobra"

	"coup/internal/command/cli"
	"coup/internal/command/terminal"
	"coup/internal/format"
	"coup/internal/results/report"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
)

func (a *app) newReport() *cobra.Command {
	var directory string
	var printed bool
	var bug bugReportFlags
	cmd := &cobra.Command{
		Use:   "report [RUN]",
		Short: "Open the report of a run in a browser, or write a bug report",
		Long: `Open the report of a run in a browser. RUN defaults to the latest run. If there is no display, only
the path of the report is printed.

With --bug-report, write a directory to hand to the maintainers of the system under test instead. It
has Markdown text with the version, the configuration, the steps, the expected and the observed
behavior, and the logs. If a node cannot restart, it also has that node's data and a script that
starts the node on it. Run coup bisect first, to get the fewest steps and their failure rate.`,
		Args: cli.OneArgument,
		RunE: func(cmd *cobra.Command, args []string) error {
			if bug.into != "" {
				return a.writeBugReport(cmd, bug, directory, cli.RunArgument(args))
			}
			if flags := cmd.Flags(); flags.Changed("bug-report") || flags.Changed("failure") || flags.Changed("system") {
				return cli.Usagef("--failure and --system need --bug-report, and that needs the name of a directory")
			}
			dir, err := cli.FindRun(directory, cli.RunArgument(args))
			if err != nil {
				return cli.Usage(err)
			}
			page := report.Page(dir)
			if err := rundir.RequireProgram(dir); err != nil && !cli.Exists(page) {
				return fmt.Errorf("%s has no report yet, and `%s check` cannot create one: %w", terminal.RelativePath(dir),
					a.program, err)
			} else if err != nil {
				cli.Warnf("this is the report that the run wrote; to check the run again, note that %v", err)
			}
			if !cli.Exists(page) {
				return cli.Usagef("%s has no report yet: create it with `%s check %s`", terminal.RelativePath(dir), a.program,
					format.Quote(terminal.RelativePath(dir)))
			}
			fmt.Println(terminal.RelativePath(page))
			if open := browser(page); open != nil && !printed {
				_ = open.Start() // the path was printed in any case
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&directory, "results", runner.Defaults().Results, "directory that holds runs")
	cmd.Flags().BoolVar(&printed, "print", false, "print the path without opening a browser")
	bug.bind(cmd)
	return cmd
}

// browser returns the command that opens a file in a browser, or nil if there is no display.
func browser(path string) *exec.Cmd {
	switch runtime.GOOS {
	case "darwin":
		return exec.Command("open", path)
	case "windows":
		return exec.Command("rundll32", "url.dll,FileProtocolHandler", path)
	}
	if os.Getenv("DISPLAY") == "" && os.Getenv("WAYLAND_DISPLAY") == "" {
		return nil
	}
	return exec.Command("xdg-open", path)
}
