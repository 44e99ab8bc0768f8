//go:build linux

package netns

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
)

// Catches a command that runs outside its node, a failure that is treated as success, and a command that outlives its
// timeout.
func TestCommandsInNamespaces(t *testing.T) {
	c := startScript(t, `exec "$node" "$@"`)
	program := buildNode(t)
	timeout := time.Minute
	command := func(words ...string) (string, error) {
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		return c.Command(ctx, "n1", func(l cluster.Launch) []string { return append(words, l.Address) })
	}
	output, err := command(program, "say", "0")
	require.NoError(t, err)
	require.Equal(t, c.Nodes()[0].Address+" \n", output)
	output, err = command("sh", "-c", `ip -4 -o address show | grep -c "$0"`)
	require.NoError(t, err, "it has the node's network")
	require.Equal(t, "1\n", output)
	var failed *cluster.CommandError
	_, err = command(program, "say", "3")
	require.ErrorAs(t, err, &failed)
	require.Equal(t, "a complaint", failed.Wrote)
	_, err = command("/nothing")
	require.ErrorAs(t, err, &failed)
	timeout = time.Second
	_, err = command("sh", "-c", "sleep 1000; true")
	require.ErrorContains(t, err, "did not finish in time")
	all := statesOf(t, c.All()[0].Host)
	require.NotContains(t, all, "sleep")
}
