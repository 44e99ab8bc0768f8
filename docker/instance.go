package docker

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/events"
	"github.com/moby/moby/client"

	"coup/cluster"
	"coup/docker/containerpool"
	"coup/internal/faultspec"
	"coup/internal/process"
)

// An instance is a container and the state of its latest start.
type instance struct {
	engine  *client.Client
	pool    containerpool.Pool
	created bool                    // coup has created it, so no restart policy undoes a kill that bypasses the daemon
	node    string                  // ID of the node that it belongs to
	id      string                  // container ID; empty if there is no container
	starts  int                     // number of times that coup has started it
	port    int                     // the port on which it serves clients
	server  *atomic.Pointer[string] // see tree.Served
	// parentRestartTime is as in cluster.Process.
	parentRestartTime time.Duration
	// onExit is called when a server process exits while the container keeps running.
	onExit func(cluster.Death)
	// onStart, if not nil, gets the execution's pid at each start.
	onStart func(pid int)
	stop    cluster.Stop // how to stop it gracefully
	life    *execution   // nil before the first start
	time    *clockHelper // the latest clock helper; nil if none was needed
	// volumes is nil unless the container uses the disk server.
	volumes  *volumes
	log      *logFollower // nil before the first start
	logName  string       // the source of its output; see nodelog.Entry
	logSince time.Time    // from when the output matters; zero if coup has created the container
	runDir   string       // the directory of the run
	stores   stores
	// optionalLogs is as in cluster.Traits.
	optionalLogs []string
	followsFiles bool // coup could follow its log files in some start; a short one may end before it tries
}

// An execution is one execution of a container, from its start to its exit.
type execution struct {
	begun   time.Time
	pid     int           // its first process; 0 unless that is on this machine
	killed  atomic.Bool   // we sent SIGKILL
	stopped atomic.Bool   // we sent SIGTERM
	ended   chan struct{} // closed when it has exited
	code    int           // its exit code
	logs    logRecorder   // nil if only its output can be read
}

// A logRecorder is a nodelog.Recorder, which exists only on Linux.
type logRecorder interface {
	Flush(discover bool)
	Listening()
	Close()
}

// start starts the container and tracks it until ended is done. Canceling ctx does not abandon the request to the
// daemon.
func (b *instance) start(ctx, ended context.Context, died func(cluster.Death)) error {
	begun := time.Now() // taken early, so that it precedes all log output
	if err := b.volumes.mountDuring(ctx, b, func() error { return b.pool.Start(b.id) }); err != nil {
		return err
	}
	b.follow(ended, begun, died)
	b.starts++
	return b.followSyncs(ctx)
}

// follow tracks the running container in the background until ctx is done. If the container exits for any reason other
// than Kill or a clean Stop, follow calls died with its log since begun.
func (b *instance) follow(ctx context.Context, begun time.Time, died func(cluster.Death)) {
	l, id, before, order := &execution{ended: make(chan struct{})}, b.id, b.starts, b.stop
	l.begun = begun
	running, _ := inspect(ctx, b.engine, id) // without a description, it is treated like a remote container
	l.pid = localPID(running)
	if b.onStart != nil {
		b.onStart(l.pid)
	}
	b.followLog(ctx)
	l.logs = b.recordLogs(l, running, begun)
	b.followsFiles = b.followsFiles || l.logs != nil
	b.life = l
	seen := *b
	go seen.watch(ctx, l, begun)
	go func() {
		code, err := wait(ctx, b.engine, id)
		for err != nil && process.Sleep(ctx, time.Second) == nil {
			// The daemon dropped the connection, but the container may still be running.
			code, err = wait(ctx, b.engine, id)
		}
		if l.logs != nil {
			l.logs.Close()
		}
		if err != nil {
			return
		}
		killed, stopRequested := l.killed.Load() && code == 128+int(syscall.SIGKILL), l.stopped.Load()
		if !killed && !(stopRequested && order.IsCleanExit(code)) {
			found, _ := inspect(ctx, b.engine, id)
			if restartedBy(found) != "" {
				code = exitOf(ctx, b.engine, id, begun, code)
			}
			log, files := seen.log.recent(ctx, begun)
			died(cluster.Death{Node: b.node, Life: before, Began: begun, At: time.Now(), Exit: exitText(code),
				Told: stopRequested, Killed: explainOOMKill(found), Again: restartedBy(found),
				Log: log, LogFiles: files})
		}
		l.code = code
		close(l.ended)
	}()
}

// wait waits for a container to exit and returns its exit code.
func wait(ctx context.Context, c *client.Client, container string) (int, error) {
	w := c.ContainerWait(ctx, container, client.ContainerWaitOptions{})
	select {
	case ended := <-w.Result:
		if ended.Error != nil {
			return 0, errors.New(ended.Error.Message)
		}
		return int(ended.StatusCode), nil
	case err := <-w.Error:
		return 0, err
	}
}

// explainOOMKill returns an explanation if the OOM killer killed a container's process, and "" otherwise.
func explainOOMKill(c container.InspectResponse) string {
	if !c.State.OOMKilled {
		return ""
	}
	if c.HostConfig == nil || c.HostConfig.Memory == 0 {
		return "the kernel killed it, because the machine ran out of memory"
	}
	return fmt.Sprintf("the kernel killed it, because it exceeded its container's memory limit of %d MB",
		c.HostConfig.Memory>>20)
}

// restartedBy names what is restarting a container that has just exited, or returns "" if nothing is.
func restartedBy(c container.InspectResponse) string {
	if c.State.Restarting || c.State.Running {
		return "its restart policy"
	}
	return ""
}

// exitOf returns the code of a container's first exit after begun, or told if the daemon has no such event. It is
// needed because wait may return 0 for a container that the daemon restarts immediately.
func exitOf(ctx context.Context, c *client.Client, id string, begun time.Time, reported int) int {
	if died, found := eventOf(ctx, c, id, "die", begun); found {
		if code, err := strconv.Atoi(died.Actor.Attributes["exitCode"]); err == nil {
			return code
		}
	}
	return reported
}

// eventTimeout is how long the daemon may take to report an event.
const eventTimeout = 5 * time.Second

// eventOf returns a container's first event of the kind what since the given time.
func eventOf(ctx context.Context, c *client.Client, id, what string, since time.Time) (e events.Message, found bool) {
	ctx, cancel := context.WithTimeout(ctx, eventTimeout)
	defer cancel()
	stream := c.Events(ctx, client.EventsListOptions{
		Since: fmt.Sprintf("%d.%09d", since.Unix(), since.Nanosecond()), Until: fmt.Sprint(time.Now().Unix() + 1),
		Filters: client.Filters{}.Add("container", id).Add("event", what),
	})
	select {
	case e = <-stream.Messages:
		return e, true
	case <-stream.Err:
		return e, false
	}
}

func exitText(code int) string {
	if code > 128 {
		return fmt.Sprintf("signal: %v", syscall.Signal(code-128))
	}
	return fmt.Sprintf("exit status %d", code)
}

func (b *instance) over() bool {
	select {
	case <-b.life.ended:
		return true
	default:
		return false
	}
}

// Stop sends the container its stop signal and waits for it to exit. If that takes too long, Stop kills the container
// and returns an error.
func (b *instance) Stop(ctx context.Context) error {
	name, _ := b.stop.SignalToSend()
	within, cancel := context.WithTimeout(context.WithoutCancel(ctx), b.stop.GracePeriod())
	defer cancel()
	err := b.end(within, &b.life.stopped, name)
	if err != nil && within.Err() != nil {
		return errors.Join(faultspec.HungShutdown(b.stop.GracePeriod(), name), b.Kill(ctx))
	}
	if err != nil {
		return err
	}
	if !isCleanExit(b.stop, b.life.code) {
		return fmt.Errorf("it was asked to stop, but did not exit cleanly: %s", exitText(b.life.code))
	}
	return nil
}

// isCleanExit reports whether code is a clean exit after the stop signal. By default that includes 2: PID 1 cannot be
// killed by a signal that it does not handle, so Go's runtime exits with 2 instead.
func isCleanExit(stop cluster.Stop, code int) bool {
	return stop.IsCleanExit(code) || code == 2 && len(stop.Codes) == 0
}

// end sends a terminating signal and waits for the container to exit. It returns os.ErrProcessDone if the container had
// already exited.
func (b *instance) end(ctx context.Context, sent *atomic.Bool, signal string) error {
	if b.over() {
		return os.ErrProcessDone
	}
	sent.Store(true)
	_, err := b.engine.ContainerKill(ctx, b.id, client.ContainerKillOptions{Signal: signal})
	late := errdefs.IsConflict(err) // it exited just before the signal
	if err != nil && !late {
		return err
	}
	if err := b.awaitExit(ctx, signal); err != nil || !late {
		return err
	}
	return os.ErrProcessDone
}

// awaitExit waits for the container to exit after a signal.
func (b *instance) awaitExit(ctx context.Context, signal string) error {
	select {
	case <-b.life.ended:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("SIG%s was sent, but it is still running: %w", signal, ctx.Err())
	}
}

// Pause suspends all processes of the container with the cgroup freezer. A container that has just exited cannot be
// paused, although the daemon still lists it as running. So after a failure, Pause lets the daemon notice an exit.
func (b *instance) Pause(ctx context.Context) error {
	err := freeze(ctx, b.engine, b.id)
	if err != nil && !b.over() {
		select {
		case <-b.life.ended:
		case <-time.After(exitNoticeTime):
		case <-ctx.Done():
		}
	}
	return err
}

// exitNoticeTime is how long a busy daemon may take to notice that a container has exited.
const exitNoticeTime = 5 * time.Second

// Resume undoes Pause.
func (b *instance) Resume(ctx context.Context) error {
	_, err := b.engine.ContainerUnpause(ctx, b.id, client.ContainerUnpauseOptions{})
	return err
}

// State returns the container's state according to the daemon. For a dead container it first waits until follow has
// seen the exit, because inspecting reveals an exit earlier than waiting does, and the caller may restart a dead node
// immediately.
func (b *instance) State(ctx context.Context) (cluster.ProcessState, error) {
	s, err := state(ctx, b.engine, b.id)
	if err != nil || s.State != "dead" {
		return s, err
	}
	select {
	case <-b.life.ended:
		if b.volumes != nil {
			s.Lost = b.volumes.lost
		}
		return s, nil
	case <-ctx.Done():
		return cluster.ProcessState{}, fmt.Errorf("the Docker daemon reports that it is dead, but not its exit status: %w", ctx.Err())
	}
}

func state(ctx context.Context, c *client.Client, container string) (cluster.ProcessState, error) {
	found, err := inspect(ctx, c, container)
	switch {
	case err != nil:
		return cluster.ProcessState{}, err
	case found.State.Paused:
		return cluster.ProcessState{State: "paused", PID: found.State.Pid}, nil
	case found.State.Running:
		return cluster.ProcessState{State: "running", PID: found.State.Pid}, nil
	}
	return cluster.ProcessState{State: "dead"}, nil
}
