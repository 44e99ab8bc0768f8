//go:build linux

package netns

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
)

// Catches a clock fault that is reported but has no effect, one that is never healed, and one that changes coup's own
// clock, since the processes that coup starts briefly share its memory.
func TestClockFaultsInNamespaces(t *testing.T) {
	c := startScript(t, `exec "$node" "$@"`)
	ask(t, c.Nodes()[0])
	if err := c.ByMachine(cluster.Clock); err != nil {
		t.Skip(err)
	}
	for _, jump := range []time.Duration{time.Hour, 0} {
		r, err := c.BreakClock(t.Context(), "n1", cluster.ClockFaults{Jump: jump})
		require.NoError(t, err)
		require.Equal(t, jump, r.Clock.Offset.Round(time.Minute))
		for range 20 {
			_, err := c.Command(t.Context(), "n1", func(cluster.Launch) []string { return []string{"true"} })
			require.NoError(t, err)
		}
		r, err = c.Failpoints(t.Context(), "n1")
		require.NoError(t, err)
		require.Equal(t, jump, r.Clock.Offset.Round(time.Minute))
	}
}

// Catches a disk fault that is reported but has no effect, and one that is never healed.
func TestDiskFaultsInNamespaces(t *testing.T) {
	c := startScript(t, `data=$(echo "$*" | sed 's/.*--data \([^ ]*\).*/\1/')
while :; do echo x > "$data/busy" && sync "$data/busy" && sleep 0.01; done & exec "$node" "$@"`)
	ask(t, c.Nodes()[0])
	if err := c.ByMachine(cluster.Disk); err != nil {
		t.Skip(err)
	}
	none := int64(0)
	for name, kind := range map[string]struct {
		faults cluster.DiskFaults
		count  func(cluster.DiskCounts) uint64
	}{
		"fsync": {cluster.DiskFaults{SyncFails: true}, func(n cluster.DiskCounts) uint64 { return n.SyncsFailed }},
		"slow":  {cluster.DiskFaults{SyncTakes: time.Hour}, func(n cluster.DiskCounts) uint64 { return n.SyncsDelayed }},
		"write": {cluster.DiskFaults{WriteFails: true}, func(n cluster.DiskCounts) uint64 { return n.WritesFailed }},
		"full":  {cluster.DiskFaults{Room: &none}, func(n cluster.DiskCounts) uint64 { return n.BytesRefused }},
	} {
		before, err := c.Failpoints(t.Context(), "n1")
		require.NoError(t, err)
		_, err = c.BreakDisk(t.Context(), "n1", kind.faults)
		require.NoError(t, err)
		report := func() cluster.DiskCounts {
			r, err := c.Failpoints(t.Context(), "n1")
			require.NoError(t, err)
			return r.Disk.Counts
		}
		require.Eventually(t, func() bool {
			return kind.count(report()) > kind.count(before.Disk.Counts)
		}, time.Minute, time.Millisecond, name)
		_, err = c.BreakDisk(t.Context(), "n1", cluster.DiskFaults{})
		require.NoError(t, err)
		well := report().Syncs
		require.Eventually(t, func() bool { return report().Syncs > well }, time.Minute, time.Millisecond, name)
	}
}
