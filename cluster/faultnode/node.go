//go:build linux

// Package faultnode runs a node on this machine, whatever its program is, so that a kill takes its power, and its disk
// and clock can go wrong.
package faultnode

import (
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

// Options say what goes wrong with a node.
type Options struct {
	Data  string // its folder; one beside it holds files that may get their names back
	Plain bool   // its disk is that of the machine
	Loses bool   // a kill loses what was not synced
	Posix bool   // so are new names of files until their folder is synced
	// Through: an fsync reaches the disk of the machine, too.
	Through bool
	// What survives a kill is drawn from Seed for each Name and life.
	Seed uint64
	Name string
}

// Node is a node in its latest life.
type Node struct {
	*tree.Tree // nil before the first
	options    Options
	disk       *powerfs.Disk     // nil where it is that of the machine
	lost       *cluster.LostData // with the power that ended its latest life; nil if that ended otherwise
	lives      int
	crash      crashPoints
	clock      vdso.Clock
	wrong      cluster.ClockFaults
	begun      time.Time // the present life, by the true time
}

// New returns a node that was never started. processes finds all that run in it. alone does something to the node while
// nobody else does.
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
			_ = alone(func() error { return n.Cut(ctx, rand.New(rand.NewPCG(seed, 0))) }) // the fault looks whether it is dead
		}()
	}
	rules := powerfs.Ext4
	rules.Folders, rules.Through = o.Posix, o.Through
	var err error
	n.disk, err = powerfs.New(o.Data, o.Data+".removed", rules, tear)
	n.watchDisk()
	return n, err
}

// endsWithin bounds how long a node may take to end that has lost its power.
const endsWithin = 10 * time.Second

// Powered reports whether a disk of coup's is below the node.
func (n *Node) Powered() bool { return n.disk != nil }

// Disk returns the file system under the node's data directory, or nil if the node uses the machine's disk directly.
func (n *Node) Disk() *powerfs.Disk { return n.disk }

// DiskLimits implements cluster.DiskLimiter for one node.
func (n *Node) DiskLimits(context.Context) []string {
	if life := n.crash.current.Load(); n.disk == nil || !n.options.Loses || life == nil || life.InterceptsSyncs {
		return nil
	}
	return []string{cluster.SyncfsLimit}
}

// Start begins a life, on a disk and by a clock without faults.
func (n *Node) Start(ctx context.Context, l tree.Life) (err error) {
	n.clock.Close()
	if n.disk != nil {
		n.crash.watcher.Starting(filepath.Join(l.Kept, tree.LogFile))
		n.crash.current.Store(nil)
	}
	if l.Mount, err = n.mount(ctx); err != nil {
		return err
	}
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

// mount is the node's disk for its next life; nil where it has none.
func (n *Node) mount(ctx context.Context) (*pid1.Mount, error) {
	if n.disk == nil {
		return nil, nil
	}
	if err := n.disk.Keep(ctx); err != nil { // the last life ended by itself, and the machine went on
		return nil, err
	}
	device, err := os.OpenFile(powerfs.Device, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	return &pid1.Mount{Over: n.options.Data, Device: device, Options: powerfs.MountOptions,
		SyncAttribute: powerfs.SyncAttribute, Serve: func() error { return n.disk.Serve(device) }}, nil
}

// Kill has the node lose power, and with it what it has not synced. Each second time some of that has reached the disk.
func (n *Node) Kill(ctx context.Context) error {
	return n.Cut(ctx, disk.Chance(n.options.Seed, n.options.Name, n.lives))
}

// Cut ends the node, and takes back what it has not synced, but for what chance lets survive.
func (n *Node) Cut(ctx context.Context, chance *rand.Rand) error {
	if n.disk == nil {
		return n.Tree.Kill(ctx)
	}
	lived := !n.Dead()
	n.Expect(syscall.SIGKILL)
	n.KillAll(ctx) // first, or a call that the disk releases would return EIO to a live process
	n.disk.Release()
	err := n.Tree.Kill(ctx)
	if lived && errors.Is(err, os.ErrProcessDone) { // by that signal
		err = nil
	}
	switch {
	case err != nil && !errors.Is(err, os.ErrProcessDone):
		return err
	case !n.options.Loses:
		return errors.Join(err, n.disk.Keep(ctx))
	}
	lost, failed := n.disk.LoseAt(ctx, n.crash.watcher.TakeLoss(), chance)
	n.lost = &lost
	return errors.Join(err, failed)
}

// State is that of the node's processes, with what the latest kill took.
func (n *Node) State(ctx context.Context) (cluster.ProcessState, error) {
	s, err := n.Tree.State(ctx)
	if s.State == tree.Dead {
		s.Lost = n.lost
	}
	return s, err
}

// BreakDisk has the node's disk go wrong so. It waits for nothing that is done to the node.
func (n *Node) BreakDisk(_ context.Context, f cluster.DiskFaults) error {
	if n.disk == nil {
		return errors.New("the node has the disk of the machine")
	}
	n.disk.Break(f)
	return nil
}

// BreakClock has all programs of the node tell a time that is wrong so.
func (n *Node) BreakClock(_ context.Context, f cluster.ClockFaults) error {
	n.wrong = f
	return n.clock.Set(vdso.Fault{Jump: f.Jump, Rate: f.Rate, Strobe: f.Strobe, Period: f.Period})
}

// Report is what the disk did, and how the clock is that the node's programs read.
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
