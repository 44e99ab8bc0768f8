//go:build linux

package sshhosts

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"time"

	"coup/cluster/disk"
	"coup/cluster/nodelog"
	"coup/cluster/tree"
	"coup/internal/atomicfile"
)

// maxLogSize is the maximum size of a node's log in bytes. It is more than a normal run writes, and keeps a soak test
// from filling the disk.
const maxLogSize = 100 << 20

// boundLogs shortens the node's logs until ctx is done, and records if that drops lines that coup has not collected.
func (a *agent) boundLogs(ctx context.Context) {
	dir := filepath.Join(a.directory, keptDir)
	for tick := time.Tick(time.Minute); ctx.Err() == nil; <-tick {
		for log, size := range a.logSizes() {
			if size <= maxLogSize || nodelog.Shorten(log, maxLogSize) != nil {
				continue
			}
			stored, _ := a.collected.Load(log)
			collected, _ := stored.(int64)
			collected -= size - maxLogSize/2
			a.collected.Store(log, max(0, collected))
			if collected < 0 {
				nodelog.Lost(dir, "%s exceeded %d MiB before it was collected", filepath.Base(log), maxLogSize>>20)
			}
		}
	}
}

// logSizes returns the sizes of the node's plain logs and of its stream by path.
func (a *agent) logSizes() map[string]int64 {
	dir := filepath.Join(a.directory, keptDir)
	sizes := map[string]int64{}
	further, _ := filepath.Glob(filepath.Join(dir, nodelog.Dir, "*.log"))
	for _, log := range append(further, filepath.Join(dir, tree.LogFile), filepath.Join(dir, nodelog.StreamFile)) {
		if info, err := os.Stat(log); err == nil {
			sizes[log] = info.Size()
		}
	}
	return sizes
}

func (a *agent) Has(_ context.Context, path string) (bool, error) {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular(), nil
}

// keepFile stores a program that coup has uploaded. It replaces the file atomically, because a node may be running the
// old one.
func keepFile(path string, content io.Reader) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return atomicfile.Copy(path, 0o755, content)
}

// collect writes the node's logs, and its data if data is set, as a tar archive. The archive is compressed because
// stores preallocate their files.
func (a *agent) collect(w io.Writer, data bool) error {
	_ = a.with(func(o occupant) error {
		if g, runs := o.(*guest); runs {
			if err := g.keepLog(filepath.Join(a.directory, keptDir, tree.LogFile)); err != nil {
				nodelog.Lost(filepath.Join(a.directory, keptDir), "%v", err)
			}
		}
		return nil
	})
	if n := a.ours.Load(); n != nil {
		n.FlushLogs(true)
	}
	for log, size := range a.logSizes() {
		a.collected.Store(log, size)
	}
	small, err := gzip.NewWriterLevel(w, gzip.BestSpeed)
	if err != nil {
		return err
	}
	archive := tar.NewWriter(small)
	if err := disk.Pack(archive, a.directory, keptDir); err != nil {
		return err
	}
	if data {
		if err := disk.Pack(archive, a.directory, dataDir); err != nil {
			return err
		}
	}
	return errors.Join(archive.Close(), small.Close())
}
