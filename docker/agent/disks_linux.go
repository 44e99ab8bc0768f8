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
	"strings"
	"sync"
	"syscall"

	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/cluster/disk"
	"coup/cluster/powerfs"
	"coup/cluster/relay"
	"coup/cluster/rpc"
)

// mountType is the type of coup's file system in the mount table.
const mountType = "fuse.coup"

// A diskServer mounts coup's file system over the volumes of containers. The daemon sees a mount only while the
// container is starting. After that only the container has it, so the mount disappears when the container exits.
type diskServer struct {
	mu   sync.Mutex
	all  map[string]*store
	torn chan Torn
}

// A store holds the volumes of one container, which share their faults as if they were one disk.
type store struct {
	*disk.Faults
	watcher crashpoint.Watcher
	mu      sync.Mutex               // held while the container starts or loses power
	disks   map[string]*powerfs.Disk // by volume
	over    bool                     // coup has disconnected
}

// keepDisks serves a diskServer until coup disconnects. It then clears all faults, and keeps serving the volumes for
// as long as containers use them.
func keepDisks(ctx context.Context) error {
	syscall.Umask(0) // only the umask of the node's program must apply
	if err := syscall.Mount("", Below, "", syscall.MS_PRIVATE|syscall.MS_REC, ""); err != nil {
		return &os.PathError{Op: "stop mount propagation to", Path: Below, Err: err}
	}
	if err := errors.Join(unmountForeign(), unmountStale()); err != nil {
		return err
	}
	k := &diskServer{all: map[string]*store{}, torn: make(chan Torn)}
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

// unmountForeign removes this helper's private copies of the mounts that other runs had made when it started. A copy
// keeps its file system alive, and the other run waits for that to disappear after each kill.
func unmountForeign() error {
	table, err := os.ReadFile("/proc/self/mounts")
	for line := range strings.Lines(string(table)) {
		// The names of volumes have no characters that the table escapes.
		if f := strings.Fields(line); len(f) > 2 && f[2] == mountType && strings.HasPrefix(f[1], Below+"/") {
			err = errors.Join(err, syscall.Unmount(f[1], syscall.MNT_DETACH))
		}
	}
	return err
}

// unmountStale removes the mounts left by a diskServer that was killed while a container was starting.
func unmountStale() error {
	all, err := filepath.Glob(filepath.Join(Over, "*", "*"))
	for _, volume := range all {
		if _, dead := os.Stat(volume); errors.Is(dead, syscall.ENOTCONN) {
			err = errors.Join(err, syscall.Unmount(volume, syscall.MNT_DETACH))
		}
	}
	return err
}

// end clears all faults and waits until the container no longer uses its volumes.
func (s *store) end(ctx context.Context) error {
	s.Break(cluster.DiskFaults{})
	s.watcher.Abandon()
	s.mu.Lock()
	defer s.mu.Unlock()
	_ = s.leave() // needed only if the container was about to start
	s.over = true
	return s.drop(ctx, slices.Collect(maps.Keys(s.disks))...)
}

// drop stops managing volumes, and keeps their contents.
func (s *store) drop(ctx context.Context, volumes ...string) error {
	for _, volume := range volumes {
		if err := errors.Join(s.disks[volume].Keep(ctx), os.RemoveAll(removed(volume))); err != nil {
			return err
		}
		delete(s.disks, volume)
	}
	return nil
}

// removed returns the directory for a volume's deleted files, which a power loss may bring back.
func removed(volume string) string { return filepath.Join(Below, filepath.Dir(volume), "removed") }

// leave detaches the mounts from the daemon's view, so that only the container has them. s.mu must be held.
func (s *store) leave() error {
	var failures []error
	for volume := range s.disks {
		err := syscall.Unmount(filepath.Join(Over, volume), syscall.MNT_DETACH)
		if err != nil && err != syscall.EINVAL { // EINVAL means that nothing is mounted
			failures = append(failures, fmt.Errorf("unmount %s from the helper: %w", volume, err))
		}
	}
	return errors.Join(failures...)
}

func (k *diskServer) of(container string) *store {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.all[container] == nil {
		k.all[container] = &store{Faults: disk.NewFaults(), disks: map[string]*powerfs.Disk{}}
	}
	return k.all[container]
}

// The exported methods are the RPCs that coup calls.

// Start mounts the file system over the volumes of a container that is about to start. posix and fileSystem select
// its rules, as in cluster.Options.
func (k *diskServer) Start(ctx context.Context, container string, volumes []string, posix bool,
	fileSystem string) error {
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
	rules := powerfs.RulesOf(fileSystem, posix)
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
		if err := d.Restart(ctx); err != nil {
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
	if err := syscall.Mount("coup", over, mountType, syscall.MS_NOSUID|syscall.MS_NODEV,
		powerfs.MountOptions(int(device.Fd()))); err != nil {
		return &os.PathError{Op: "mount a file system over", Path: over, Err: err}
	}
	return d.Serve(device)
}

// Started detaches the daemon's view of the mounts. It is called after every attempt to start a container.
func (k *diskServer) Started(_ context.Context, container string) error {
	s := k.of(container)
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.leave()
}

// Release unblocks all calls that are waiting for the disks of a container that has been sent SIGKILL.
func (k *diskServer) Release(_ context.Context, container string) error {
	k.of(container).Off()
	return nil
}

// Lose discards the unsynced data of a container that has exited. If seed is not nil, it selects data that survives.
func (k *diskServer) Lose(ctx context.Context, container string, seed *uint64) (all cluster.LostData, err error) {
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

func (k *diskServer) Break(_ context.Context, container string, f cluster.DiskFaults) error {
	k.of(container).Break(f)
	return nil
}

func (k *diskServer) Report(_ context.Context, container string) (cluster.DiskReport, error) {
	return k.of(container).Report(), nil
}

// CrashPoints passes a request to the watcher of a container's disks.
func (k *diskServer) CrashPoints(ctx context.Context, container string,
	r crashpoint.Request) (crashpoint.Report, error) {
	return k.of(container).watcher.Do(ctx, r), nil
}

// Tear waits for the next request to tear a write.
func (k *diskServer) Tear(ctx context.Context) (t Torn, err error) {
	select {
	case t = <-k.torn:
		return t, nil
	case <-ctx.Done():
		return t, ctx.Err()
	}
}
