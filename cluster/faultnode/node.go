//go:build linux

// Package faultnode runs any program as a node on this machine, with fault injection from outside the program: a kill
// simulates a power loss, and the node's disk and clock can be made faulty.
package faultnode

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"coup/cluster"
	"coup/cluster/disk"
	"coup/cluster/netns/pid1"
	"coup/cluster/powerfs"
	"coup/cluster/tree"
	"coup/cluster/vdso"
)

// Options configure the disk of a node.
type Options struct {
	Data string // the data directory; Data+".removed" holds deleted files that may return
	// MountedAt is where the node sees the data directory, if that is not Data. It needs coup's file system.
	MountedAt string
	Plain     bool // use the machine's disk directly
	Loses     bool // a kill discards unsynced data
	Posix     bool // it also discards new file names whose directory was not synced
	// FileSystem is as in cluster.Options.
	FileSystem string
	// Through passes each fsync on to the machine's disk.
	Through bool
	// Seed and Name, together with the number of starts, determine which unsynced data survives a kill.
	Seed uint64
	Name string
}

// Rules returns the rules of the node's disk.
func (o Options) Rules() powerfs.Rules {
	rules := powerfs.RulesOf(o.FileSystem, o.Posix)
	rules.Through = o.Through
	return rules
}

// A Node is a node that can be started repeatedly, with its disk and clock.
type Node struct {
	*tree.Tree // the latest start; nil before the first
	options    Options
	disk       *powerfs.Disk     // nil if the node uses the machine's disk directly
	lost       *cluster.LostData // what the last exit discarded; nil unless it was a power loss
	lives      int
	crash      crashPoints
	clock      vdso.Clock
	wrong      cluster.ClockFaults
	begun      time.Time // the true time of the latest start
}

// New returns a node that has not been started. processes returns all of the node's processes. alone must call its
// argument while holding the node's lock.
func New(o Options, processes func() ([]tree.Process, error), alone func(do func() error) error) (*Node, error) {
	n := &Node{options: o}
	n.clock.Processes = func() (dirs []string, err error) {
		all, err := processes()
		for _, p := range all {
			dirs = append(dirs, p.Dir)
		}
		return dirs, err
	}
	if powerfs.Possible() != nil || o.Plain {
		return n, nil
	}
	tear := func(seed uint64) {
		go func() {
			ctx, cancel := context.WithTimeout(context.Background(), endsWithin)
			defer cancel()
			// the fault verifies that the node is dead
			_ = alone(func() error { return n.Cut(ctx, rand.New(rand.NewPCG(seed, 0))) })
		}()
	}
	var err error
	n.disk, err = powerfs.New(o.Data, o.Data+".removed", o.Rules(), tear)
	n.watchDisk()
	return n, err
}

// endsWithin is how long a node may take to exit after a power loss.
const endsWithin = 10 * time.Second

// Powered reports whether the node runs on coup's file system.
func (n *Node) Powered() bool { return n.disk != nil }

// Disk returns the file system under the node's data directory, or nil if the node uses the machine's disk directly.
func (n *Node) Disk() *powerfs.Disk { return n.disk }

// DiskLimits implements cluster.DiskLimiter for one node.
func (n *Node) DiskLimits(context.Context) []string {
	if n.disk == nil {
		return nil
	}
	limits := n.disk.Limits()
	if n.missesSyncs() {
		limits = append(limits, cluster.SyncfsLimit)
	}
	return limits
}

// missesSyncs reports whether a power loss may discard what sync or syncfs has made durable.
func (n *Node) missesSyncs() bool {
	life := n.crash.current.Load()
	return n.options.Loses && life != nil && !life.InterceptsSyncs
}

// Start starts the node, with no faults on its disk or clock.
func (n *Node) Start(ctx context.Context, l tree.Life) (err error) {
	n.clock.Close()
	if n.disk != nil {
		n.crash.watcher.Starting(filepath.Join(l.Kept, tree.LogFile))
		n.crash.current.Store(nil)
		l.Logging = n.crash.watcher.FlushLogWith
	}
	if l.Mount, err = n.mount(ctx); err != nil {
		return err
	}
	l.Data = n.options.Data
	life, err := tree.Start(l)
	if err != nil {
		return err
	}
	n.Tree, n.lost = life, nil
	n.crash.current.Store(life)
	n.lives++
	n.wrong, n.begun = cluster.ClockFaults{}, time.Now()
	return nil
}

// FlushLogs is like that of tree.Tree, and may be called without the node's lock.
func (n *Node) FlushLogs(thorough bool) { n.crash.current.Load().FlushLogs(thorough) }

// mount returns the file system to mount for the next start, or nil if the node uses the machine's disk.
func (n *Node) mount(ctx context.Context) (*pid1.Mount, error) {
	if n.disk == nil {
		return nil, nil
	}
	if err := n.disk.Restart(ctx); err != nil {
		return nil, err
	}
	device, err := os.OpenFile(powerfs.Device, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	return &pid1.Mount{Over: cmp.Or(n.options.MountedAt, n.options.Data), Device: device, Options: powerfs.MountOptions,
		SyncAttribute: powerfs.SyncAttribute, Serve: func() error { return n.disk.Serve(device) }}, nil
}

// Kill simulates a power loss, which discards the node's unsynced data. Half of the time, some of that data survives.
func (n *Node) Kill(ctx context.Context) error {
	return n.Cut(ctx, disk.Chance(n.options.Seed, n.options.Name, n.lives))
}

// Cut kills the node and discards its unsynced data. If chance is not nil, it selects data that survives.
func (n *Node) Cut(ctx context.Context, chance *rand.Rand) error {
	if n.disk == nil {
		return n.Tree.Kill(ctx)
	}
	lived := !n.Dead()
	n.Expect(syscall.SIGKILL)
	n.KillAll(ctx) // first, or a call that the disk releases would return EIO to a live process
	n.disk.Release()
	err := n.Tree.Kill(ctx)
	if lived && errors.Is(err, os.ErrProcessDone) { // KillAll has killed it
		err = nil
	}
	switch {
	case err != nil && !errors.Is(err, os.ErrProcessDone):
		return err
	case !n.options.Loses:
		return errors.Join(err, n.disk.Keep(ctx))
	}
	lost, failed := n.disk.LoseAt(ctx, n.crash.watcher.TakeLoss(), chance)
	lost.UnseenSyncs = !lost.IsZero() && n.missesSyncs()
	n.lost = &lost
	return errors.Join(err, cluster.LossError(failed))
}

// State returns the state of the node's processes, including the data that the latest kill discarded.
func (n *Node) State(ctx context.Context) (cluster.ProcessState, error) {
	s, err := n.Tree.State(ctx)
	if s.State == tree.Dead {
		s.Lost = n.lost
	}
	return s, err
}

// BreakDisk replaces the faults of the node's disk. It may be called without the node's lock.
func (n *Node) BreakDisk(_ context.Context, f cluster.DiskFaults) error {
	if n.disk == nil {
		return errors.New("the node uses the machine's disk directly")
	}
	n.disk.Break(f)
	return nil
}

// BreakClock replaces the clock fault for all of the node's programs.
func (n *Node) BreakClock(_ context.Context, f cluster.ClockFaults) error {
	err := n.clock.Set(vdso.Fault{Jump: f.Jump, Rate: f.Rate, Strobe: f.Strobe, Period: f.Period})
	if !cluster.IsClockRefusal(err) {
		n.wrong = f
	}
	return err
}

// DiskReport returns the disk's faults and counters.
func (n *Node) DiskReport(context.Context) (cluster.DiskReport, error) {
	if n.disk == nil {
		return cluster.DiskReport{}, errors.New("the node is not on coup's file system")
	}
	return n.disk.Report(), nil
}

// Report returns the disk's faults and counters, and the clock as the node's programs see it.
func (n *Node) Report(ctx context.Context) (r cluster.Failpoints, err error) {
	if n.disk != nil {
		r.Disk = n.disk.Report()
	}
	if vdso.Possible() != nil || n.Dead() {
		return r, nil
	}
	now, err := n.Time(ctx)
	truth := time.Now()
	r.Clock = cluster.ClockReport{Faults: n.wrong, True: truth.Sub(n.begun), Seen: now.Sub(n.begun),
		Offset: now.Sub(truth)}
	return r, err
}

// Close stops the tracer that skews the node's clock.
func (n *Node) Close() {
	n.clock.Close()
	n.crash.watcher.Close()
}
