//go:build linux

package packet

import (
	"context"
	"fmt"
	"net/http"
	"os"

	"coup/cluster/rpc"
)

// Serve runs an Agent for this process's network namespace behind an HTTP server at address. It returns nil when ctx is
// done.
func Serve(ctx context.Context, address string) error {
	agent, err := New()
	if err != nil {
		return err
	}
	defer agent.Close()
	if err := rpc.Listen(ctx, address, http.StripPrefix(os.Getenv(PathVariable), Handler(agent))); err != nil {
		return fmt.Errorf("packet agent: %w", err)
	}
	return nil
}
