package memory

import (
	"errors"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	disks "coup/cluster/disk"
	"coup/host"
	"coup/host/raftlog"
)

type record struct{ Index, Term uint64 }

// hostOf is a host that has only a disk.
type hostOf struct {
	host.Host
	disk host.Disk
}

func (h hostOf) Disk() host.Disk { return h.disk }

var errMissing = errors.New("missing")

// Entries that a log has acknowledged survive every power loss, even in the middle of a write. Catches a disk that
// loses synced data, and a store that mistakes a torn write for a record.
func TestALogSurvivesPowerFailures(t *testing.T) {
	torn := 0
	for seed := range uint64(30) {
		random := rand.New(rand.NewPCG(seed, 0))
		d, acknowledged, tried := newDisk(ext4, disks.NewFaults()), []record(nil), []record(nil)
		for range 8 {
			s, err := raftlog.Open(hostOf{disk: d}, "log", func(e *record) uint64 { return e.Index }, errMissing)
			require.NoError(t, err, "seed %d", seed)
			last, err := s.LastIndex()
			require.NoError(t, err)
			held := make([]record, last)
			for i := range held {
				require.NoError(t, s.GetLog(uint64(i+1), &held[i]))
			}
			if len(held) != len(acknowledged) || len(held) > 0 && held[last-1] != acknowledged[last-1] {
				require.Equal(t, tried, held, "seed %d: nobody wrote that", seed)
				torn++
			}
			acknowledged = held
			var left *Disk
			cut := random.IntN(20)
			for n := 0; left == nil; n++ {
				if n == cut {
					d.atNextSync(func() { left, _ = d.AfterPowerLoss(random) })
				}
				from := max(0, len(acknowledged)-random.IntN(3))
				tried = append([]record(nil), acknowledged[:from]...)
				var more []*record
				for range 1 + random.IntN(40) {
					tried = append(tried, record{uint64(len(tried) + 1), random.Uint64()})
					more = append(more, &tried[len(tried)-1])
				}
				require.NoError(t, s.StoreLogs(more))
				if left == nil {
					acknowledged = tried
				}
			}
			d = left
		}
	}
	require.Positive(t, torn, "no write was ever durable that was not acknowledged")
}

func write(t *testing.T, d host.Disk, name, text string, synced bool) {
	f, err := d.OpenFile(name, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o644)
	require.NoError(t, err)
	_, err = io.WriteString(f, text)
	require.NoError(t, err)
	if synced {
		require.NoError(t, f.Sync())
	}
	require.NoError(t, f.Close())
}

// Catches a disk on which a program that forgets to sync never loses anything.
func TestUnsyncedDataIsLost(t *testing.T) {
	d := newDisk(ext4, disks.NewFaults())
	write(t, d, "kept", "old", true)
	write(t, d, "new", "text", false)
	f, err := d.OpenFile("kept", os.O_RDWR, 0)
	require.NoError(t, err)
	_, err = f.WriteAt([]byte("OLDER"), 0)
	require.NoError(t, err)
	d, _ = d.AfterPowerLoss(nil)
	names, err := d.ReadDir(".")
	require.NoError(t, err)
	require.Equal(t, []string{"kept"}, names)
	f, err = d.OpenFile("kept", os.O_RDONLY, 0)
	require.NoError(t, err)
	text, err := io.ReadAll(f)
	require.NoError(t, err)
	require.Equal(t, "old", string(text))
}

// Catches data that a failed sync should have lost, but that the next sync makes durable.
func TestAFailedSyncDiscardsData(t *testing.T) {
	faults := disks.NewFaults()
	d := newDisk(ext4, faults)
	write(t, d, "log", "kept", true)
	f, err := d.OpenFile("log", os.O_RDWR|os.O_APPEND, 0)
	require.NoError(t, err)
	faults.Break(cluster.DiskFaults{SyncFails: true})
	_, err = io.WriteString(f, "lost")
	require.NoError(t, err)
	require.ErrorIs(t, f.Sync(), syscall.EIO)
	faults.Break(cluster.DiskFaults{})
	require.NoError(t, f.Sync())
	d.syncAll() // write back everything that is still dirty
	d, _ = d.AfterPowerLoss(nil)
	require.Equal(t, "kept\x00\x00\x00\x00", string(d.files()["log"]))
}

// Catches a full disk that accepts more data, or rejects the part of a write that would fit.
func TestAFullDisk(t *testing.T) {
	faults, room := disks.NewFaults(), int64(3)
	d := newDisk(ext4, faults)
	f, err := d.OpenFile("log", os.O_RDWR|os.O_CREATE, 0)
	require.NoError(t, err)
	faults.Break(cluster.DiskFaults{Room: &room})
	n, err := io.WriteString(f, "text")
	require.ErrorIs(t, err, syscall.ENOSPC)
	require.Equal(t, 3, n)
	_, err = f.WriteAt([]byte("T"), 0) // an overwrite needs no space
	require.NoError(t, err)
	_, err = d.OpenFile("more", os.O_RDWR|os.O_CREATE, 0)
	require.ErrorIs(t, err, syscall.ENOSPC)
	require.Equal(t, "Tex", string(d.files()["log"]))
}

func syncPath(t *testing.T, d host.Disk, name string) {
	f, err := d.OpenFile(name, os.O_RDONLY, 0)
	require.NoError(t, err)
	require.NoError(t, f.Sync())
}

func TestWritesWithOSyncAreDurable(t *testing.T) {
	d := NewDisk()
	f, err := d.OpenFile("log", os.O_CREATE|os.O_WRONLY|os.O_SYNC, 0o644)
	require.NoError(t, err)
	_, err = io.WriteString(f, "text")
	require.NoError(t, err)
	d, _ = d.AfterPowerLoss(nil)
	require.Equal(t, map[string][]byte{"log": []byte("text")}, d.files())
}

func TestSyncingADirectoryPersistsOnlyItsEntriesInPosixMode(t *testing.T) {
	for rules, want := range map[rules][]string{posix: {"wal/1"}, ext4: {"snap/1", "wal/1"}} {
		d := newDisk(rules, disks.NewFaults())
		require.NoError(t, errors.Join(d.MkdirAll("snap", 0o755), d.MkdirAll("wal", 0o755)))
		syncPath(t, d, ".")
		write(t, d, "snap/1", "x", true)
		write(t, d, "wal/1", "x", true)
		syncPath(t, d, "wal")
		d, _ = d.AfterPowerLoss(nil)
		require.Equal(t, want, slices.Sorted(maps.Keys(d.files())))
	}
}
