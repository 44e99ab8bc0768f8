//go:build linux

package powerfs

import (
	"errors"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const segmentSize, segmentData = 64 << 20, 100 << 10

// newSegment returns a disk whose log is like etcd's: mostly preallocated space. Reading that space makes it count as
// data in the backing file system.
func newSegment(t testing.TB, size int64) (*unmounted, *inode) {
	u, log := newUnmounted(t, Rules{}, "")
	require.NoError(t, u.fallocate(log, 0, 0, size))
	u.put(log, strings.Repeat("x", segmentData), 0)
	u.finishSync(log, false)
	return u, log
}

// Catches a truncation that saves each preallocated page, and an undo that takes the space away from the file.
func TestPreallocatedSpaceIsNotSaved(t *testing.T) {
	const size = 10 * segmentData
	u, log := newSegment(t, size)
	for range 2 { // the second time, the file is older than the mount
		before := u.readLog()
		require.NoError(t, u.truncate(log, segmentData-pageSize))
		require.Len(t, u.journal[0].pages, 1)
		u.losePower(nil)
		require.True(t, before == u.readLog())
		var stat syscall.Stat_t
		log = u.findLog()
		require.NoError(t, u.stat(log, &stat))
		require.GreaterOrEqual(t, stat.Blocks*512, int64(size))
	}
}

func cpuTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // it cannot fail
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// BenchmarkPreallocatedLog does what etcd does to its log when it starts: it cuts off the unused space, and allocates
// it again. Then it either syncs the file or loses power.
func BenchmarkPreallocatedLog(b *testing.B) {
	for _, end := range []string{"sync", "power-loss"} {
		b.Run(end, func(b *testing.B) {
			u, log := newSegment(b, segmentSize)
			var spent time.Duration
			for b.Loop() {
				u.readLog()
				spent -= cpuTime()
				require.NoError(b, errors.Join(u.truncate(log, segmentData), u.fallocate(log, 0, 0, segmentSize)))
				if end == "sync" {
					u.finishSync(log, false)
				} else {
					u.losePower(nil)
					log = u.findLog()
				}
				spent += cpuTime()
			}
			b.ReportMetric(spent.Seconds()*1000/float64(b.N), "cpu-ms/op")
			b.ReportMetric(0, "ns/op") // it would include the reads
		})
	}
}
