//go:build linux

package sshhosts

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"coup/cluster"
	"coup/cluster/disk"
	"coup/cluster/faultnode"
	"coup/cluster/tree"
)

// State returns the node's state. A node that this agent has never started, as after a reboot, is dead.
func (a *agent) State(ctx context.Context) (s cluster.ProcessState, err error) {
	err = a.with(func(o occupant) error { s, err = o.State(ctx); return err })
	if errors.Is(err, os.ErrProcessDone) {
		return cluster.ProcessState{State: tree.Dead}, nil
	}
	return s, err
}

func (a *agent) Runs(ctx context.Context) (digest string, err error) {
	err = a.with(func(o occupant) error { digest, err = o.Runs(ctx); return err })
	return digest, err
}

// Kill kills the node. Unless the node is a guest, it simulates the power loss even if the node has already exited.
func (a *agent) Kill(ctx context.Context) error {
	return a.with(func(o occupant) error {
		if o != a.ours.Load() && o.Dead() {
			return os.ErrProcessDone
		}
		return o.Kill(ctx)
	})
}

func (a *agent) Stop(ctx context.Context) error { return a.requireAlive(ctx, occupant.Stop) }

func (a *agent) Pause(ctx context.Context) error { return a.requireAlive(ctx, occupant.Pause) }

func (a *agent) Resume(ctx context.Context) error { return a.requireAlive(ctx, occupant.Resume) }

func (a *agent) requireAlive(ctx context.Context, do func(occupant, context.Context) error) error {
	return a.with(func(o occupant) error {
		if o.Dead() {
			return os.ErrProcessDone
		}
		return do(o, ctx)
	})
}

// with calls do with the node while holding the agent's lock. It returns os.ErrProcessDone if there is no node.
func (a *agent) with(do func(occupant) error) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.node == nil {
		return os.ErrProcessDone
	}
	return do(a.node)
}

// Vacate wipes the node's directories so that another node can use the machine.
func (a *agent) Vacate(ctx context.Context) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.ours.Store(nil)
	a.work = ""
	data := filepath.Join(a.directory, dataDir)
	return errors.Join(disk.Folder(data).Wipe(ctx), os.RemoveAll(data+tree.WorkSuffix),
		os.RemoveAll(data+tree.CopiesSuffix), disk.Folder(filepath.Join(a.directory, keptDir)).Wipe(ctx))
}

// Death waits for the next exit that coup did not cause.
func (a *agent) Death(ctx context.Context) (d cluster.Death, err error) {
	select {
	case d = <-a.deaths:
		return d, nil
	case <-ctx.Done():
		return d, ctx.Err()
	}
}

func (a *agent) Leave(context.Context) error { return leaveGuest(a.directory) }

// Start starts the node or, if runs is not nil, attaches to the one that is already running. life is the number of
// earlier starts.
func (a *agent) Start(ctx context.Context, id string, life int, runs *cluster.Attachment, p cluster.Process,
	disk disks) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.node != nil && !a.node.Gone() {
		return errors.New("it runs")
	}
	if runs != nil {
		return a.attachGuest(id, life, *runs)
	}
	kept := filepath.Join(a.directory, keptDir)
	if err := errors.Join(os.MkdirAll(kept, 0o755), os.MkdirAll(filepath.Join(a.directory, dataDir), 0o755)); err != nil {
		return err
	}
	if a.ours.Load() == nil {
		if err := requireFreePort(p.Port); err != nil {
			return err
		}
		if err := a.createNode(id, disk); err != nil {
			return err
		}
		a.work = tree.WorkDir(p, filepath.Join(a.directory, dataDir))
	}
	if err := tree.PrepareWorkDir(a.work, life == 0); err != nil {
		return fmt.Errorf("create the working directory: %w", err)
	}
	project := tree.ProtectProject(p, filepath.Join(a.directory, dataDir)+tree.CopiesSuffix, a.directory)
	project.Durable = true // this machine may be rebooted
	a.project.Store(&project)
	// SIGKILL ensures that the node dies with this process, even if it is paused.
	err := a.ours.Load().Start(ctx, tree.Life{Process: p, Node: id, Kept: kept, Before: life, Server: &a.server,
		Dir: a.work, Project: project, In: a.onMainThread, AtItsEnd: syscall.SIGKILL, Processes: tree.Below,
		Died: func(d cluster.Death) { a.deaths <- d }})
	if err == nil {
		a.node = a.ours.Load()
	}
	return err
}

// requireFreePort fails if another server listens on loopback at a node's port. A node that binds only its own address
// would start nevertheless, and the relay would send the run's writes to that server.
func requireFreePort(port int) error {
	listener, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port))
	if errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("another program listens on port %d: stop it, or use another machine", port)
	}
	if err != nil { // the node may have privileges that the agent lacks
		return nil
	}
	return listener.Close()
}

// createNode creates the faultnode.Node for a node that coup starts. Its fsyncs reach the real disk, because this
// machine may be rebooted.
func (a *agent) createNode(id string, d disks) (err error) {
	var n *faultnode.Node
	n, err = faultnode.New(faultnode.Options{Data: filepath.Join(a.directory, dataDir),
		Plain: d.Plain || os.Geteuid() != 0,
		Loses: d.Loses, Posix: d.Posix, FileSystem: d.FileSystem, Through: true, Seed: d.Seed, Name: id},
		func() ([]tree.Process, error) { return n.Processes() },
		func(do func() error) error {
			a.mu.Lock()
			defer a.mu.Unlock()
			return do()
		})
	if err == nil {
		a.ours.Store(n)
	}
	return err
}

// onMainThread runs a function on the OS thread that lives as long as this process.
func (a *agent) onMainThread(do func() error) error {
	result := make(chan error)
	a.thread <- func() { result <- do() }
	return <-result
}

// attachGuest attaches to a node that is already running, or restarts it after a kill. a.mu must be held.
func (a *agent) attachGuest(id string, life int, runs cluster.Attachment) error {
	if g, again := a.node.(*guest); again {
		return g.begin()
	}
	g := &guest{Attachment: runs, since: time.Now()}
	if life > 0 && g.Gone() { // this machine was rebooted
		if err := g.begin(); err != nil {
			return err
		}
	}
	if err := g.check(); err != nil {
		return err
	}
	text, err := json.Marshal(g.Attachment)
	if err == nil {
		err = os.WriteFile(filepath.Join(a.directory, guestFile), text, 0o600)
	}
	if err != nil {
		return err
	}
	a.node = g
	log := filepath.Join(a.directory, keptDir, tree.LogFile)
	go g.watch(func() {
		_ = g.keepLog(log)
		a.deaths <- cluster.Death{Node: id, Exit: "it exited on its own", Log: disk.Lines(log, disk.Mark{})}
	})
	return nil
}

// Command runs a command on the node's machine. Its process group is killed when ctx is done.
func (a *agent) Command(ctx context.Context, words, environment []string) (outcome, error) {
	self, err := os.Executable()
	if err != nil {
		return outcome{}, err
	}
	environment = append(environment, selfVariable+"="+self)
	dir := ""
	_ = a.with(func(o occupant) error {
		all, err := o.Processes()
		var pids []string
		for _, p := range all {
			pids = append(pids, filepath.Base(p.Dir))
		}
		data := filepath.Join(a.directory, dataDir)
		if a.work != data { // a file that a command created there would bypass coup's file system
			dir = a.work
		}
		if g, runs := o.(*guest); runs {
			data = g.Data
		}
		if n := a.ours.Load(); n != nil && n.Powered() && len(pids) > 0 { // this process performs the node's disk writes
			pids = append(pids, strconv.Itoa(os.Getpid()))
		}
		environment = append(environment, nodeVariable+"="+strings.Join(pids, " "), dataVariable+"="+data)
		return err
	})
	said, err := tree.Run(ctx, words, environment, dir, func(start func() error) error { return start() })
	if failed, ok := errors.AsType[*cluster.CommandError](err); ok {
		return outcome{Failed: failed}, nil
	}
	return outcome{Output: said}, err
}
