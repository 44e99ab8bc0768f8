package agent

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"

	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/cluster/disk"
	"coup/cluster/powerfs"
	"coup/cluster/relay"
	"coup/cluster/rpc"
)

// storekeeper has file systems of coup's over volumes of containers. The engine sees each for as long as a container
// starts; then only that container has it, and the file system ends with it.
type storekeeper struct {
	mu   sync.Mutex
	all  map[string]*store
	torn chan Torn
}

// store is the disks of a container, which do wrong what one disk would.
type store struct {
	*disk.Faults
	watcher crashpoint.Watcher
	mu      sync.Mutex               // held while a life begins or ends
	disks   map[string]*powerfs.Disk // by volume
	over    bool                     // coup is gone
}

// keepDisks serves a storekeeper until coup is gone, and as long as containers need their disks. These do nothing wrong
// by then.
func keepDisks(ctx context.Context) error {
	syscall.Umask(0) // that of a program counts
	if err := syscall.Mount("", Below, "", syscall.MS_PRIVATE|syscall.MS_REC, ""); err != nil {
		return &os.PathError{Op: "keep what is mounted out of", Path: Below, Err: err}
	}
	if err := leaveDead(); err != nil {
		return err
	}
	k := &storekeeper{all: map[string]*store{}, torn: make(chan Torn)}
	mux := http.NewServeMux()
	rpc.Serve(mux, k)
	err := relay.ServeHTTP(ctx, mux)
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, s := range k.all {
		err = errors.Join(err, s.end(context.WithoutCancel(ctx)))
	}
	return err
}

// leaveDead takes back what a storekeeper has left that was killed while a container started.
func leaveDead() error {
	all, err := filepath.Glob(filepath.Join(Over, "*", "*"))
	for _, volume := range all {
		if _, dead := os.Stat(volume); errors.Is(dead, syscall.ENOTCONN) {
			err = errors.Join(err, syscall.Unmount(volume, syscall.MNT_DETACH))
		}
	}
	return err
}

// end has the disks be as the engine's, and returns when no container needs them any more.
func (s *store) end(ctx context.Context) error {
	s.Break(cluster.DiskFaults{})
	s.watcher.Abandon()
	s.mu.Lock()
	defer s.mu.Unlock()
	_ = s.leave() // unless a container was about to start, it was done
	s.over = true
	return s.drop(ctx, slices.Collect(maps.Keys(s.disks))...)
}

// drop forgets volumes, which keep what they hold.
func (s *store) drop(ctx context.Context, volumes ...string) error {
	for _, volume := range volumes {
		if err := errors.Join(s.disks[volume].Keep(ctx), os.RemoveAll(removed(volume))); err != nil {
			return err
		}
		delete(s.disks, volume)
	}
	return nil
}

// removed is where files of a volume are that may get their names back.
func removed(volume string) string { return filepath.Join(Below, filepath.Dir(volume), "removed") }

// leave has only the container see the disks. s.mu must be held.
func (s *store) leave() error {
	var failures []error
	for volume := range s.disks {
		err := syscall.Unmount(filepath.Join(Over, volume), syscall.MNT_DETACH)
		if err != nil && err != syscall.EINVAL { // which says that nothing is mounted
			failures = append(failures, fmt.Errorf("leave %s to the container: %w", volume, err))
		}
	}
	return errors.Join(failures...)
}

func (k *storekeeper) of(container string) *store {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.all[container] == nil {
		k.all[container] = &store{Faults: disk.NewFaults(), disks: map[string]*powerfs.Disk{}}
	}
	return k.all[container]
}

// The exported methods are what coup can ask for.

// Start puts disks over the volumes of a container that is about to start. posix is for stricter rules than ext4's.
func (k *storekeeper) Start(ctx context.Context, container string, volumes []string, posix bool) error {
	s := k.of(container)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.over {
		return context.Canceled
	}
	if err := s.drop(ctx, slices.DeleteFunc(slices.Collect(maps.Keys(s.disks)), func(volume string) bool {
		return slices.Contains(volumes, volume)
	})...); err != nil {
		return err
	}
	s.watcher.Starting("")
	rules := powerfs.Ext4
	rules.Folders = posix
	for _, volume := range volumes {
		d := s.disks[volume]
		if d == nil {
			var err error
			if d, err = powerfs.New(filepath.Join(Below, volume), removed(volume), rules, func(seed uint64) {
				go func() { k.torn <- Torn{container, seed} }()
			}); err != nil {
				return err
			}
			d.Faults, s.disks[volume] = s.Faults, d
			d.Watch(&s.watcher)
		}
		if err := d.Keep(ctx); err != nil { // the last life ended by itself, and the machine went on
			return err
		}
		if err := mount(d, filepath.Join(Over, volume)); err != nil {
			return err
		}
	}
	return nil
}

func mount(d *powerfs.Disk, over string) error {
	device, err := os.OpenFile(powerfs.Device, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer device.Close()
	if err := syscall.Mount("coup", over, "fuse.coup", syscall.MS_NOSUID|syscall.MS_NODEV,
		powerfs.MountOptions(int(device.Fd()))); err != nil {
		return &os.PathError{Op: "mount a file system over", Path: over, Err: err}
	}
	return d.Serve(device)
}

// Started leaves the disks to the container that has started, or did not start.
func (k *storekeeper) Started(_ context.Context, container string) error {
	s := k.of(container)
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.leave()
}

// Release lets everything go on that waits for the disks of a container which was sent SIGKILL.
func (k *storekeeper) Release(_ context.Context, container string) error {
	k.of(container).Off()
	return nil
}

// Lose takes back what a container has not synced that has ended; with a seed some of it survives.
func (k *storekeeper) Lose(ctx context.Context, container string, seed *uint64) (all cluster.LostData, err error) {
	var chance *rand.Rand
	if seed != nil {
		chance = rand.New(rand.NewPCG(*seed, 0))
	}
	s := k.of(container)
	s.mu.Lock()
	defer s.mu.Unlock()
	loss := s.watcher.TakeLoss()
	for _, volume := range slices.Sorted(maps.Keys(s.disks)) {
		lost, err := s.disks[volume].LoseAt(ctx, loss, chance)
		if err != nil {
			return all, err
		}
		all.Add(lost)
	}
	return all, nil
}

func (k *storekeeper) Break(_ context.Context, container string, f cluster.DiskFaults) error {
	k.of(container).Break(f)
	return nil
}

func (k *storekeeper) Report(_ context.Context, container string) (cluster.DiskReport, error) {
	return k.of(container).Report(), nil
}

// CrashPoints passes a request to the watcher of a container's disks.
func (k *storekeeper) CrashPoints(ctx context.Context, container string,
	r crashpoint.Request) (crashpoint.Report, error) {
	return k.of(container).watcher.Do(ctx, r), nil
}

// Tear waits until a write is to be torn.
func (k *storekeeper) Tear(ctx context.Context) (t Torn, err error) {
	select {
	case t = <-k.torn:
		return t, nil
	case <-ctx.Done():
		return t, ctx.Err()
	}
}
