package command

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/spf13/cobra"

	"coup/internal/command/cli"
	"coup/internal/command/scaffold"
)

func (a *app) newInit() *cobra.Command {
	var options scaffold.Options
	cmd := &cobra.Command{
		Use:   "init",
		Short: "Write the files for testing your own system (start here)",
		Long: `Write a working test into the current directory: the system file coup.toml, a client, and a small
stand-in server. "coup run" then tests the stand-in. Replace it with your own system. Beside a Dockerfile
or a compose file, also one in a directory such as deploy, coup.toml tests those containers instead.

If your system speaks a common protocol, --protocol writes a complete client, and you change only the
start command in coup.toml, and for http the routes. No file is ever overwritten.`,
		Example: `  coup init
  coup init --language go
  coup init --protocol http
  coup init --ci`,
		Args: cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			files, err := scaffold.Plan(".", options)
			if err != nil {
				return cli.Usage(err)
			}
			if err := scaffold.Write(".", files); errors.Is(err, fs.ErrExist) {
				return cli.Usagef("%w; nothing was written. Move it away, or use an empty directory", err)
			} else if err != nil {
				return err
			}
			width := 0
			for _, f := range files {
				width = max(width, len(f.Path))
			}
			var text strings.Builder
			for _, f := range files {
				fmt.Fprintf(&text, "wrote %-*s  %s\n", width, f.Path, f.Purpose)
			}
			for _, edit := range scaffold.Edits(files, options) {
				text.WriteString("\n" + edit)
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s\nTo run the test:\n  %s run\n", text.String(), a.program)
			return err
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&options.Language, "language", scaffold.Python,
		"`language` of the client and the stand-in server: "+strings.Join(scaffold.Languages(), " or "))
	flags.StringVar(&options.Protocol, "protocol", "",
		"use a ready-made client for this `protocol`: "+strings.Join(scaffold.Protocols(), ", "))
	flags.BoolVar(&options.CI, "ci", false,
		"also write GitHub Actions workflows for every change and every night; if coup.toml exists, write only those")
	return cmd
}
