//go:build linux

package netns

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/internal/testing/fakenode"
)

// runUntilResult runs the script $NODE as a node, until it has created the file $RESULT.
func runUntilResult() int {
	c, err := Start(context.Background(), cluster.Options{Nodes: 1, Software: fakenode.System{},
		Binary: os.Getenv("NODE"), Dir: os.Getenv("DIR")})
	if err != nil {
		fmt.Println(err)
		return 1
	}
	defer c.Close(context.Background())
	for range 400 {
		if _, err := os.Stat(os.Getenv("RESULT")); err == nil {
			return 0
		}
		time.Sleep(50 * time.Millisecond)
	}
	return 1
}

// Catches a start script that finds the user's running server, and a lost socket for notifications.
func TestNodesDoNotReachTheSocketsOfEarlierServersInNamespaces(t *testing.T) {
	needNamespaces(t)
	dir, project := t.TempDir(), t.TempDir()
	t.Chdir(dir)
	for _, name := range []string{filepath.Join(dir, "with space"), "relative"} {
		server, err := net.Listen("unix", name)
		require.NoError(t, err)
		defer server.Close()
	}
	notifications, err := net.ListenPacket("unixgram", filepath.Join(dir, "datagrams"))
	require.NoError(t, err)
	defer notifications.Close()
	script, result := filepath.Join(project, "start.sh"), filepath.Join(dir, "result")
	require.NoError(t, os.WriteFile(script, []byte("#!/bin/sh\ncd "+dir+`
		for name in *; do test -S "$name" && echo "$name"; done > .found
		mv .found result; exec sleep 60`), 0o755))
	run := actor("result", "NODE="+script, "DIR="+t.TempDir(), "RESULT="+result)
	run.Dir = project
	out, err := run.Output()
	require.NoError(t, err, string(out))
	found, err := os.ReadFile(result)
	require.NoError(t, err)
	require.Equal(t, "datagrams\n", string(found))
}
