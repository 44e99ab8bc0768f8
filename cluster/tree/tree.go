//go:build linux

// Package tree manages the processes of a node on a Linux machine, from one start of the node to its exit. Identifiers
// call that span a life. The root of the process tree is the init process of package pid1, which supervises and reaps
// the others.
package tree

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"coup/cluster"
	"coup/cluster/disk"
	"coup/cluster/netns/pid1"
	"coup/cluster/nodelog"
	"coup/cluster/procwatch"
	"coup/cluster/writewatch"
	"coup/internal/faultspec"
)

// A Tree is the process tree of a node, from one start to its exit.
type Tree struct {
	*pid1.Node
	life      Life
	killed    atomic.Bool // we sent SIGKILL
	stopped   atomic.Bool // we sent SIGTERM
	exit      string      // describes its exit status
	cleanExit bool        // it exited cleanly after Stop
	done      chan struct{}
	output    *output
	logs      *nodelog.Recorder
	children  *procwatch.Tree
	watching  sync.WaitGroup
	sighting  atomic.Pointer[Sighting]
}

// Life holds the parameters for one start of a node.
type Life struct {
	cluster.Process        // Program must be a path on this machine
	Node            string // the node's ID
	Kept            string // directory for its files and LogFile; existing contents are kept
	Dir             string // working directory; empty to inherit it from this process
	Data            string // where this process finds the files of its data directory; empty if unknown
	Before          int    // number of earlier starts
	// Server is used as Served.Command, and is shared by all starts of a node.
	Server *atomic.Pointer[string]
	Mount  *pid1.Mount // mounted over the node's data; may be nil
	Watch  *pid1.Watch // may be nil
	// Project is the result of ProtectProject.
	Project pid1.Overlay
	// In runs a function on the OS thread that is to be the node's parent.
	In func(func() error) error
	// AtItsEnd is the signal that the node receives when that thread exits, or 0 for none.
	AtItsEnd syscall.Signal
	// Processes returns all processes of the node, given the PID of its init process.
	Processes func(first int) ([]Process, error)
	// Died is called if the node exits for any reason other than Kill or a clean Stop.
	Died func(cluster.Death)
	// Logging, if not nil, is called before the node starts. flush copies all that the node has printed to its log.
	Logging func(flush func())
}

// ownDirs returns the directories that hold only the node's files.
func (l Life) ownDirs() (dirs []string) {
	if l.Data != "" {
		dirs = append(dirs, l.Data)
	}
	if strings.HasSuffix(l.Dir, WorkSuffix) {
		dirs = append(dirs, l.Dir)
	}
	return dirs
}

// tracesUses reports whether the start only shows which files the node uses. Its logs outside its own directories are
// then not copied, because that would count as a read.
func (l Life) tracesUses() bool { return l.Watch != nil && l.Watch.Uses != nil }

// watchLogs returns l.Watch, extended to find the log files that are open only for a moment. Watching slows some calls
// down, so a node that has no Watch gets one only if single lines of its logs matter.
func (l Life) watchLogs(logs *nodelog.Recorder) *pid1.Watch {
	w := pid1.Watch{Data: l.Data, Active: func() {}, Writes: func(string) {}}
	switch {
	case l.tracesUses():
		return l.Watch
	case l.Watch != nil:
		w = *l.Watch
	case !l.FindLogs:
		return nil
	case !writewatch.Allowed(l.Program, l.WatchWrites):
		announceLogs(l.Process, logs)
		return nil
	case l.Mount != nil:
		w.Data = l.Mount.Over
	}
	w.Opens = logs.Opens
	return &w
}

// LogFile is the name of a node's log.
const LogFile = "node.log"

// Start starts a node.
func Start(l Life) (*Tree, error) {
	for name, content := range l.Files {
		if err := os.WriteFile(filepath.Join(l.Kept, name), content, 0o644); err != nil {
			return nil, err
		}
	}
	output, err := openOutput(l.Kept, l.Before+1, l.LineBuffered)
	if err != nil {
		return nil, err
	}
	defer output.release()
	if l.Logging != nil {
		l.Logging(output.flush)
	}
	command := exec.Command(l.Program, l.Arguments...)
	command.Dir = l.Dir
	if command.Env = append(command.Environ(), nodelog.Unbuffered); l.LineBuffered {
		command.Env = append(command.Env, nodelog.PlainTerminal...)
	}
	command.Env, command.Stdout, command.Stderr = append(command.Env, l.Environment...), output.stdout, output.stderr
	command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: l.AtItsEnd}
	l.Project.Apply(command)
	p := &Tree{life: l, output: output, done: make(chan struct{})}
	began, kills := time.Now(), memoryKills()
	p.logs = nodelog.NewRecorder(l.Kept, l.Before+1, began, l.ownDirs()...)
	p.logs.SetOptional(l.OptionalLogs)
	p.logs.SetCopies(l.Project.CopyOf)
	if l.Port != 0 {
		p.logs.Starting()
	}
	err = l.In(func() (err error) {
		start := func() { p.Node, err = pid1.StartWatched(command, l.Before, l.Mount, l.watchLogs(p.logs)) }
		p.children = procwatch.Start(start, p.logs.Died)
		return err
	})
	if err != nil {
		p.children.Close()
		p.logs.Close()
		return nil, err
	}
	if p.children != nil {
		p.logs.WatchedFromStart()
	}
	p.logs.Watch(p.children, func() []string {
		if l.tracesUses() {
			return nil
		}
		return Dirs(p.Processes())
	})
	go func() {
		defer close(p.done)
		for signal := range p.ParentSignals {
			if signal < 0 {
				p.logs.Raised(-signal)
			} else {
				p.logs.ParentSent(signal)
			}
		}
		status, byItself := p.Wait()
		p.logs.Close()
		output.flush()
		output.log.EndLine()
		p.exit = exitText(status)
		killed := p.killed.Load() && !byItself
		stopRequested := p.stopped.Load()
		p.cleanExit = stopRequested && l.Process.Stop.IsCleanExit(codeOf(status))
		if !killed && !p.cleanExit {
			log, files := nodelog.Recent(l.Kept, LogFile, began)
			l.Died(cluster.Death{Node: l.Node, Life: l.Before, Began: began, At: time.Now(), Exit: p.exit,
				Told: stopRequested, Killed: explainOOMKill(p.exit, kills), Log: log, LogFiles: files})
		}
	}()
	if l.Port != 0 {
		p.watching.Go(func() { p.watch(began) })
	}
	return p, nil
}

// watch reports servers that exit while the node keeps running. If the server is not restarted, watch kills the node.
func (p *Tree) watch(since time.Time) {
	own, err := p.program()
	if err != nil {
		p.logs.Listening()
		return // it has already exited
	}
	program, _ := strconv.Atoi(filepath.Base(own))
	over := func() bool { return p.Dead() || p.killed.Load() || p.stopped.Load() }
	var files [][]string // of the latest exit
	Served{
		First: p.Pid, Program: program, Port: p.life.Port, Command: p.life.Server, Processes: p.Processes,
		Over: over, Stopped: func() bool { return p.killed.Load() || p.stopped.Load() },
		ParentRestartTime: p.life.ParentRestartTime, Saw: p.sighting.Store, Listens: p.logs.Listening,
		Wrote: func() (wrote []string) {
			p.FlushLogs(true)
			p.output.log.EndLine()
			now := time.Now()
			wrote, files = nodelog.Recent(p.life.Kept, LogFile, since)
			since = now
			return wrote
		},
		Died: func(d cluster.Death) {
			if d.Again == "" && !over() { // leftover processes would prevent a restart of the node
				ctx, cancel := context.WithTimeout(context.Background(), replaceBound)
				defer cancel()
				_ = p.Kill(ctx) // it may have exited in the meantime
			}
			d.Node, d.Life = p.life.Node, p.life.Before
			d.LogFiles = files
			p.life.Died(d)
		},
	}.Watch()
}

// Sighting returns the latest state of the node's server, or nil before the first look.
func (p *Tree) Sighting() *Sighting { return p.sighting.Load() }

// FlushLogs completes the node's logs up to now. Unless thorough is set, it may omit a file that is a second old.
func (p *Tree) FlushLogs(thorough bool) {
	if p != nil {
		p.output.flush()
		p.logs.Flush(thorough)
	}
}

// AwaitReports waits until all exits of a dead node's servers have been passed to Died.
func (p *Tree) AwaitReports() {
	if p.Dead() {
		p.watching.Wait()
	}
}

// codeOf converts a wait status to an exit code as shells do.
func codeOf(s syscall.WaitStatus) int {
	if s.Signaled() {
		return 128 + int(s.Signal())
	}
	return s.ExitStatus()
}

// exitText describes a wait status in the format of os.ProcessState.
func exitText(s syscall.WaitStatus) string {
	switch {
	case s.Signaled() && s.CoreDump():
		return fmt.Sprintf("signal: %v (core dumped)", s.Signal())
	case s.Signaled():
		return fmt.Sprintf("signal: %v", s.Signal())
	}
	return fmt.Sprintf("exit status %d", s.ExitStatus())
}

// Processes returns all processes of the node.
func (p *Tree) Processes() ([]Process, error) { return p.life.Processes(p.Pid) }

// Dead reports whether the process tree has exited. It does not block.
func (p *Tree) Dead() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// Gone reports whether all processes of the node are gone, so that it can be started again.
func (p *Tree) Gone() bool {
	left, err := p.Processes()
	return p.Dead() && err == nil && len(left) == 0
}

// Kill kills the whole tree and waits until no process is left.
func (p *Tree) Kill(ctx context.Context) error {
	return p.end(ctx, syscall.SIGKILL)
}

// Stop sends the node its stop signal and waits for it to exit. If that takes too long, Stop kills the node and returns
// an error.
func (p *Tree) Stop(ctx context.Context) error {
	order := p.life.Process.Stop
	name, number := order.SignalToSend()
	within, cancel := context.WithTimeout(context.WithoutCancel(ctx), order.GracePeriod())
	defer cancel()
	err := p.end(within, syscall.Signal(number))
	if err != nil && within.Err() != nil {
		return errors.Join(faultspec.HungShutdown(order.GracePeriod(), name), p.Kill(ctx))
	}
	if err != nil {
		return err
	}
	if !p.cleanExit {
		return fmt.Errorf("it was asked to stop, but did not exit cleanly: %s", p.exit)
	}
	return nil
}

// Expect records that the node is about to be sent SIGKILL or its stop signal, so that the resulting exit is not
// reported to Died.
func (p *Tree) Expect(signal syscall.Signal) {
	if signal == syscall.SIGKILL {
		p.killed.Store(true)
		p.children.Close() // a process may abort because another one is killed before it
	} else {
		p.stopped.Store(true)
	}
}

// end sends a signal and waits for the node to exit. It returns os.ErrProcessDone if the node has already exited.
func (p *Tree) end(ctx context.Context, signal syscall.Signal) error {
	if p.Dead() {
		return os.ErrProcessDone
	}
	p.Expect(signal)
	if err := p.Signal(signal); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	select {
	case <-p.done:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("it was sent the signal %q, but is still running: %w", signal, ctx.Err())
	}
}

// pauseTimeout is how long processes may take to stop before Pause resumes them and tries again. A process that is
// waiting for its child to exec cannot stop if the child was stopped first.
const pauseTimeout = 200 * time.Millisecond

// Pause stops all processes of the node, and waits until the kernel reports them as stopped.
func (p *Tree) Pause(ctx context.Context) error {
	for {
		if err := p.Freeze(ctx, true); err != nil {
			return err
		}
		now, err := p.awaitPaused(ctx)
		if err != nil || now.State == Paused {
			return err
		}
		if err := p.Resume(ctx); err != nil {
			return err
		}
		if ctx.Err() != nil {
			return fmt.Errorf("it is %s and not %s: %w", now.State, Paused, ctx.Err())
		}
	}
}

// awaitPaused waits until two scans in a row find as many processes, all stopped, and returns the last state. One scan
// can miss the child of a process that forked just before it stopped.
func (p *Tree) awaitPaused(ctx context.Context) (now cluster.ProcessState, err error) {
	ctx, cancel := context.WithTimeout(ctx, pauseTimeout)
	defer cancel()
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	for {
		before := now
		if now, err = p.State(ctx); err != nil {
			return now, err
		}
		if now.State == Paused {
			if now == before {
				return now, nil
			}
			continue
		}
		select {
		case <-tick.C:
		case <-p.done:
			return now, os.ErrProcessDone
		case <-ctx.Done():
			return now, nil
		}
	}
}

// Resume lets all processes of the node continue.
func (p *Tree) Resume(ctx context.Context) error { return p.Freeze(ctx, false) }

// The states of a cluster.ProcessState.
const (
	Running = "running"
	Paused  = "paused"
	Dead    = "dead"
)

// State returns the node's state according to the kernel. A node is dead, and can be started again, once it has no
// processes and its init process has been reaped.
func (p *Tree) State(ctx context.Context) (cluster.ProcessState, error) {
	p.output.flush() // the log is at least as recent as the state
	all, err := p.Processes()
	if err != nil {
		return cluster.ProcessState{}, err
	}
	if len(all) == 0 {
		select {
		case <-p.done:
			return cluster.ProcessState{State: Dead}, nil
		case <-ctx.Done():
			return cluster.ProcessState{}, fmt.Errorf("process %d has exited, but was not reaped: %w", p.Pid, ctx.Err())
		}
	}
	now := cluster.ProcessState{State: Paused, PID: p.Pid, Processes: len(all)}
	for _, found := range all {
		if !found.Stopped {
			now.State = Running
		}
	}
	return now, nil
}

// Runs returns the SHA-256 of the node's main program. An interpreter has the same digest whichever script it runs, so
// the digest also covers files named in the arguments, except those that coup wrote for the node.
func (p *Tree) Runs(context.Context) (digest string, err error) {
	dir, err := p.program()
	if err != nil {
		return "", err
	}
	if digest, err = disk.Digest(filepath.Join(dir, "exe")); err != nil {
		return "", err
	}
	_, arguments, _ := strings.Cut(commandOf(filepath.Base(dir)), "\x00")
	for _, path := range strings.FieldsFunc(arguments, func(r rune) bool { return r == 0 || r == ':' }) {
		if info, err := os.Stat(path); filepath.IsAbs(path) && err == nil && info.Mode().IsRegular() &&
			!strings.HasPrefix(path, p.life.Kept) {
			file, err := disk.Digest(path)
			if err != nil {
				return "", err
			}
			digest = fmt.Sprintf("%x", sha256.Sum256([]byte(digest+file)))
		}
	}
	return digest, nil
}
