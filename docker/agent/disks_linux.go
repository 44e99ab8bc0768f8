package agent

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/cluster/disk"
	"coup/cluster/nodes"
	"coup/cluster/powerfs"
	"coup/cluster/relay"
	"coup/cluster/rpc"
	"coup/docker/internal/synccalls"
)

// A diskServer mounts coup's file system over the volumes of containers. The daemon sees a mount only while the
// container is starting. After that only the container has it, so the mount disappears when the container exits.
// The working directory shows the files beneath the mounts.
type diskServer struct {
	root string // the volume directory, in which the daemon sees mounts
	mu   sync.Mutex
	all  map[string]*store
	torn chan Torn

	machineSyncs *synccalls.Counter // nil until WatchSyncs
	sawSyncs     atomic.Bool
}

// A store holds the volumes of one container, which share their faults as if they were one disk.
type store struct {
	*disk.Faults
	root    string // as in diskServer
	watcher crashpoint.Watcher
	mu      sync.Mutex               // held while the container starts or loses power
	disks   map[string]*powerfs.Disk // by volume
	aborts  []*os.File               // those of the latest mounts; see mount
	over    bool                     // coup has disconnected

	machineSyncs uint64 // the count just before the latest start
	stopSyncs    func() // ends FollowSyncs; may be nil
}

// keepDisks serves a diskServer until coup disconnects. It then clears all faults, and keeps serving the volumes for
// as long as containers use them. root is the daemon's volume directory, or Over in a helper container.
func keepDisks(ctx context.Context, root string) (err error) {
	syscall.Umask(0)               // only the umask of the node's program must apply
	signal.Ignore(syscall.SIGPIPE) // coup may be killed before it has read a response
	if root == Over {
		err = enterHelperVolumes()
	} else {
		err = enterLocalVolumes(root)
	}
	if err = errors.Join(err, UnmountStale()); err != nil {
		return err
	}
	k := &diskServer{root: root, all: map[string]*store{}, torn: make(chan Torn)}
	mux := http.NewServeMux()
	rpc.Serve(mux, k)
	err = relay.ServeHTTP(ctx, mux)
	k.mu.Lock()
	defer k.mu.Unlock()
	// One container may be waiting for its disk while another one keeps running.
	return errors.Join(err, nodes.Each(slices.Collect(maps.Values(k.all)), func(s *store) error {
		return s.end(context.WithoutCancel(ctx))
	}))
}

// disconnect ends the file systems of a container that has exited. They usually end with it, but a mount namespace that
// any program has created while the container was starting holds copies of the mounts. s.mu must be held.
func (s *store) disconnect() {
	if s.stopSyncs != nil {
		s.stopSyncs()
		s.stopSyncs = nil
	}
	for _, abort := range s.aborts {
		_, _ = abort.WriteString("1") // if this fails, the disk waits for the last copy
		_ = abort.Close()
	}
	s.aborts = nil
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
func removed(volume string) string { return filepath.Join(filepath.Dir(volume), "removed") }

// leave detaches the mounts from the daemon's view, so that only the container has them. s.mu must be held.
func (s *store) leave() error {
	var failures []error
	for volume := range s.disks {
		err := syscall.Unmount(filepath.Join(s.root, volume), syscall.MNT_DETACH)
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
		k.all[container] = &store{Faults: disk.NewFaults(), root: k.root, disks: map[string]*powerfs.Disk{}}
	}
	return k.all[container]
}

// The exported methods are the RPCs that coup calls.

// Ping shows that the server has started.
func (k *diskServer) Ping(context.Context) error { return nil }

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
	s.disconnect()
	// Each mount leaves megabytes of buffers in a sync.Pool, which survive one collection. They count as live then, and
	// so put off the next one, which finds even more of them. Collecting at each start keeps the heap from growing.
	go debug.FreeOSMemory()
	if err := s.drop(ctx, slices.DeleteFunc(slices.Collect(maps.Keys(s.disks)), func(volume string) bool {
		return slices.Contains(volumes, volume)
	})...); err != nil {
		return err
	}
	s.watcher.Starting("")
	s.machineSyncs = k.machineSyncs.Count()
	rules := powerfs.RulesOf(fileSystem, posix)
	for _, volume := range volumes {
		d := s.disks[volume]
		if d == nil {
			var err error
			if d, err = powerfs.New(volume, removed(volume), rules, func(seed uint64) {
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
		abort, err := mount(d, filepath.Join(s.root, volume))
		if err != nil {
			return err
		}
		if abort != nil {
			s.aborts = append(s.aborts, abort)
		}
	}
	return nil
}

// Started detaches the daemon's view of the mounts. It is called after every attempt to start a container.
func (k *diskServer) Started(_ context.Context, container string) error {
	s := k.of(container)
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.leave()
}

// Persist makes everything durable that has been written to the volumes of a container.
func (k *diskServer) Persist(_ context.Context, container string) error {
	s := k.of(container)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.disks {
		d.SyncAll()
	}
	return nil
}

// Release unblocks all calls that are waiting for the disks of a container that has been sent SIGKILL.
func (k *diskServer) Release(_ context.Context, container string) error {
	k.of(container).Off()
	return nil
}

// Lose discards the unsynced data of a container that has exited. If seed is not nil, it selects data that survives.
// It sets UnseenSyncs as if FollowSyncs had not been called.
func (k *diskServer) Lose(ctx context.Context, container string, seed *uint64) (all cluster.LostData, err error) {
	var chance *rand.Rand
	if seed != nil {
		chance = rand.New(rand.NewPCG(*seed, 0))
	}
	s := k.of(container)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.disconnect()
	loss := s.watcher.TakeLoss()
	for _, volume := range slices.Sorted(maps.Keys(s.disks)) {
		lost, err := s.disks[volume].LoseAt(ctx, loss, chance)
		if err != nil {
			return all, err
		}
		all.Add(lost)
	}
	all.UnseenSyncs = !all.IsZero() && (k.machineSyncs == nil || k.machineSyncs.Count() != s.machineSyncs)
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
