package catalogue_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/nemesis/player"
)

func TestOnlyASnapshotOrACompactionCountsAsOne(t *testing.T) {
	for point, want := range map[string]bool{
		"write snapshots/#.tmp/state.bin (new 1st)": true,
		"write member/snap/#.snap (new 1st)":        true,
		"write snapshots/latest (new 1st)":          true,
		"rename next to snapshot":                   true,
		"rename temp-#.rdb to dump.rdb":             true,
		"rename raft.log.new to raft.log":           true,
		"unlink member/wal/#.wal":                   true,
		"create snapshots/permTest":                 false,
		"write snapshots/permTest (new 1st)":        false,
		"unlink snapshots/permTest":                 false,
		"write member/snap/db":                      false,
		"rename term.tmp to term":                   false,
		"rename wal/#.tmp to wal/#.wal":             false,
		"rename wal/meta.tmp to wal/meta":           false,
		"rename LOG to LOG.old":                     false,
		"unlink wal/#.tmp":                          false,
		"unlink db.sqlite-wal":                      false,
	} {
		require.Equal(t, want, player.ShowsSnapshot(point), point)
	}
}
