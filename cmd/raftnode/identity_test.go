//go:build unix

package main

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"coup/raftnode/faultfs"
)

// Catches a power loss during the first write of the node's name that assigns the directory to another node: a prefix
// of a name is also a valid name.
func TestClaimOutlivesATornWrite(t *testing.T) {
	for seed := range uint64(30) {
		base := vfs.NewMem()
		require.NoError(t, base.MkdirAll("/data", 0o755))
		fs, disk := faultfs.NewBreakable(base, func(string) {})
		disk.Break(faultfs.Faults{Tear: &seed})
		require.Error(t, claim(fs, "/data", "node-1"))
		require.NoError(t, claim(base, "/data", "node-1"), "seed %d", seed)
		require.Error(t, claim(base, "/data", "node"))
	}
}
