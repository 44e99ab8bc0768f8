//go:build linux

package sshhosts

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"coup/cluster"
)

func (a *agent) Clock(context.Context) (time.Time, error) { return time.Now(), nil }

func (a *agent) SetClock(_ context.Context, ahead time.Duration) error {
	a.packets.SetClock(ahead)
	return nil
}

// BreakDisk does not take the agent's lock, whose holder may be waiting for the disk.
func (a *agent) BreakDisk(ctx context.Context, f cluster.DiskFaults) error {
	n := a.ours.Load()
	if n == nil {
		return errors.New("servers that coup did not start keep the machine's own disk")
	}
	return n.BreakDisk(ctx, f)
}

func (a *agent) BreakClock(ctx context.Context, f cluster.ClockFaults) error {
	return a.with(func(occupant) error { return a.ours.Load().BreakClock(ctx, f) })
}

func (a *agent) DiskReport(ctx context.Context) (cluster.DiskReport, error) {
	n := a.ours.Load()
	if n == nil {
		return cluster.DiskReport{}, errors.New("servers that coup did not start keep the machine's own disk")
	}
	return n.DiskReport(ctx)
}

func (a *agent) Report(ctx context.Context) (r cluster.Failpoints, err error) {
	err = a.with(func(occupant) error { r, err = a.ours.Load().Report(ctx); return err })
	return r, err
}

// Reboot restarts this machine immediately. It first syncs the files that the run needs afterward, but not the node's
// data.
func (a *agent) Reboot(context.Context) error {
	home := filepath.Dir(a.directory)
	for _, dir := range []string{a.directory, filepath.Join(home, copiesDir)} {
		if err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
			switch {
			case errors.Is(err, fs.ErrNotExist):
				return nil
			case err != nil:
				return err
			case path == filepath.Join(a.directory, dataDir):
				return fs.SkipDir
			case d.Type().IsRegular():
				return syncFile(path)
			}
			return nil
		}); err != nil {
			return err
		}
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	for _, path := range []string{self, a.directory, home} {
		if err := syncFile(path); err != nil {
			return err
		}
	}
	return syscall.Reboot(syscall.LINUX_REBOOT_CMD_RESTART)
}

func syncFile(path string) error {
	file, err := os.Open(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return errors.Join(file.Sync(), file.Close())
}

// thisBoot returns an ID that changes whenever this machine, or the container that stands in for it, is restarted.
func thisBoot() (string, error) {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return "", err
	}
	began, err := cluster.Started(1)
	return fmt.Sprintf("%s-%d", strings.TrimSpace(string(id)), began), err
}
