package store

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"coup/raftnode/faultfs"
	"coup/raftnode/raft"
)

// sized is a disk that reports a fixed amount of free space.
type sized struct {
	vfs.FS
	free uint64
}

func (d *sized) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: d.free, TotalBytes: 1000}, nil
}

func TestReserve(t *testing.T) {
	for _, c := range []struct {
		reserve, free uint64
		low, spent    bool
	}{
		{50, 50, false, false}, {50, 49, true, false}, {50, 24, true, true},
		{500, 100, false, false}, {500, 99, true, false}, // at most a tenth
		{0, 0, false, false},
	} {
		s := NewSpace(&sized{free: c.free}, "/data", c.reserve)
		require.Equal(t, c.low, s.Low(), "%+v", c)
		require.Equal(t, c.spent, s.Spent(), "%+v", c)
	}
	d := &sized{free: 1}
	s := NewSpace(d, "/data", 50)
	require.True(t, s.Low())
	d.free = 900
	require.Eventually(t, func() bool { return !s.Low() }, 10*time.Second, time.Millisecond, "there is room again")
	require.False(t, NewSpace(vfs.NewMem(), "/data", 50).Low(), "a disk that does not tell")
}

// Catches a startup that hangs because the database keeps retrying to flush its write-ahead log.
func TestAFullDiskEndsTheOpening(t *testing.T) {
	disk := faultfs.NewMemory()
	s, err := openPebble("/data", disk, nil)
	require.NoError(t, err)
	require.NoError(t, s.Bootstrap(raft.Base{Configuration: raft.Configuration{Voters: []raft.NodeID{"n1"}}}))
	require.NoError(t, s.Save(&raft.HardState{Term: 1}, nil))
	require.NoError(t, s.Close())
	full := errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpCreate && strings.HasSuffix(op.Path, ".sst") {
			return syscall.ENOSPC
		}
		return nil
	}))
	_, err = openPebble("/data", full, nil)
	require.ErrorIs(t, err, syscall.ENOSPC)
}
