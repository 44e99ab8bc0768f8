package command

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"

	"github.com/spf13/cobra"

	"coup/internal/cli"
	"coup/internal/report"
	"coup/internal/runner"
	"coup/internal/terminal"
)

func (a *app) newReport() *cobra.Command {
	var folder string
	var printed bool
	cmd := &cobra.Command{
		Use:   "report [RUN]",
		Short: "Open the report of a run in a browser",
		Long: `Open the report of a run in a browser. RUN defaults to the latest run. If there is no display, only
the path of the report is printed.`,
		Args: cli.OneArgument,
		RunE: func(_ *cobra.Command, args []string) error {
			dir, err := cli.FindRun(folder, cli.RunArgument(args))
			if err != nil {
				return cli.Usage(err)
			}
			page := report.Page(dir)
			if err := report.RequireProgram(dir); err != nil && !cli.Exists(page) {
				return fmt.Errorf("%s has no report yet, and `%s check` cannot create one: %w", terminal.RelativePath(dir),
					a.program, err)
			} else if err != nil {
				cli.Warnf("this is the report that the run wrote; to check the run again, note that %v", err)
			}
			if !cli.Exists(page) {
				return cli.Usagef("%s has no report yet: create it with `%s check %s`", terminal.RelativePath(dir), a.program, report.Quote(terminal.RelativePath(dir)))
			}
			fmt.Println(terminal.RelativePath(page))
			if open := browser(page); open != nil && !printed {
				_ = open.Start() // the path was printed in any case
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&folder, "results", runner.Defaults().Results, "directory that holds runs")
	cmd.Flags().BoolVar(&printed, "print", false, "print the path without opening a browser")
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
