package command

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"coup/internal/cli"
	"coup/internal/report"
	"coup/internal/runner"
	"coup/internal/terminal"
	"coup/internal/web"
)

func newServe() *cobra.Command {
	var folder, listen string
	cmd := &cobra.Command{
		Use:   "serve",
		Short: "Show all runs in a browser, and those under way as they go",
		Long: `Show the results folder in a browser: all runs by time and verdict, each with its report, two beside
each other, how recovery and latencies went over time, and runs that are under way.

It only reads. Nobody else reaches it unless --listen says so, and there is no password then.`,
		Example: `  coup serve
  coup serve --listen 0.0.0.0:8420`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			host, _, err := net.SplitHostPort(listen)
			if err != nil {
				return cli.Usagef("--listen %s: write an address and a port, such as 127.0.0.1:8420", report.Quote(listen))
			}
			pages, err := web.New(folder, host)
			if err != nil {
				return err
			}
			socket, err := net.Listen("tcp", listen)
			if err != nil {
				return fmt.Errorf("--listen %s: %w", listen, err)
			}
			ctx, release := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
			defer release()
			server := &http.Server{Handler: pages, ReadHeaderTimeout: 10 * time.Second,
				BaseContext: func(net.Listener) context.Context { return ctx }}
			context.AfterFunc(ctx, func() { _ = server.Close() })
			fmt.Printf("http://%s  shows %s; Ctrl-C ends it\n", socket.Addr(), terminal.RelativePath(folder))
			if err := server.Serve(socket); !errors.Is(err, http.ErrServerClosed) {
				return err
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&folder, "results", runner.Defaults().Results, "folder that keeps runs")
	cmd.Flags().StringVar(&listen, "listen", "127.0.0.1:8420", "address and port; 0 takes any free port")
	return cmd
}
