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

	"coup/internal/command/cli"
	"coup/internal/command/terminal"
	"coup/internal/format"
	"coup/internal/results/web"
	"coup/internal/run/runner"
)

func newServe() *cobra.Command {
	var directory, listen string
	cmd := &cobra.Command{
		Use:   "serve",
		Short: "Browse finished and running tests in a web browser",
		Long: `Serve the results directory over HTTP. The pages list all runs with their reports, compare two runs,
chart recovery time and latency across runs, and follow runs in progress.

The server is read-only and has no authentication. By default it listens only on localhost. Its
links are relative, so it works behind a reverse proxy with a path prefix. The proxy must send a
Host header that is an IP address, localhost, or the name given to --listen.`,
		Example: `  coup serve
  coup serve --listen 0.0.0.0:8420`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			host, _, err := net.SplitHostPort(listen)
			if err != nil {
				return cli.Usagef("--listen %s: give an address and a port, such as 127.0.0.1:8420", format.Quote(listen))
			}
			pages, err := web.New(directory, host)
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
			fmt.Printf("http://%s  serving %s; press Ctrl-C to stop\n", socket.Addr(), terminal.RelativePath(directory))
			if err := server.Serve(socket); !errors.Is(err, http.ErrServerClosed) {
				return err
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&directory, "results", runner.Defaults().Results, "directory that holds runs")
	cmd.Flags().StringVar(&listen, "listen", "127.0.0.1:8420", "address and port to listen on; port 0 picks a free one")
	return cmd
}
