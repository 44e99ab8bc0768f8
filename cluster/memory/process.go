package memory

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"coup/cluster"
	disks "coup/cluster/disk"
	"coup/cluster/nodelog"
	"coup/cluster/simproc"
	"coup/host"
)

// A process is one incarnation of a node, from its start to its death. It is the [host.Host] that the node sees.
type process struct {
	machine    *machine
	launch     cluster.Launch
	pid        int // unique in the cluster
	restarts   int // earlier processes of the same node
	began      time.Time
	disk       *Disk
	clock      *clock
	goroutines *simproc.Process // nil without the patched runtime
	log        *nodelog.Writer
	logStart   disks.Mark // the end of the output of earlier processes

	dead, paused atomic.Bool
	graceful     atomic.Bool // it is being stopped gracefully

	started  chan struct{} // closed when the start function has ended
	stop     func()        // from the start function; may be nil
	exitErr  error         // why the process exited by itself; the cluster's mutex guards it
	stopping sync.Once
	stopped  chan struct{}
}

var errDead = errors.New("the node has been killed")

func (p *process) Name() string    { return p.machine.address }
func (p *process) Disk() host.Disk { return p.disk }
func (p *process) Folder() string  { return p.launch.Data }
func (p *process) Log() io.Writer  { return logWriter{p} }

// A logWriter writes to the log of a process. It discards what the goroutines of a dead process write before they exit.
type logWriter struct{ *process }

func (w logWriter) Write(b []byte) (int, error) {
	if w.dead.Load() {
		return len(b), nil
	}
	return w.log.Write(b)
}

func (p *process) Now() time.Time {
	p.machine.cluster.timed.Store(true)
	return p.clock.at(time.Now())
}

func (p *process) Peers() (all []string) {
	if p.launch.Begins != cluster.Bootstrap {
		return nil
	}
	for _, peer := range p.launch.Peers {
		all = append(all, peer.Address)
	}
	return all
}

// checkAddress returns an error unless the address is in the simulated network. unreachable is the error for an IP
// address outside of it.
func checkAddress(network, address string, unreachable error) error {
	if network != "tcp" && network != "tcp4" {
		return unsupported("use the network %q, only tcp and tcp4", network)
	}
	name, _, err := parseAddress(address)
	switch ip := net.ParseIP(name); {
	case err != nil || isWildcard(name) || loopback(name) != "" || clusterNetwork.Contains(ip):
		return err
	case ip == nil:
		return &net.DNSError{Err: "no such host (a simulated host has no DNS)", Name: name, IsNotFound: true}
	}
	return unreachable
}

var (
	errNoSuchAddress = os.NewSyscallError("bind", syscall.EADDRNOTAVAIL)
	errNoRoute       = os.NewSyscallError("connect", syscall.ENETUNREACH)
)

func (p *process) Listen(network, address string) (net.Listener, error) {
	c := p.machine.cluster
	c.mu.Lock() // a process that is dying must not take a port from its successor
	defer c.mu.Unlock()
	err := checkAddress(network, address, errNoSuchAddress)
	if p.dead.Load() {
		err = errDead
	}
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: network, Err: err}
	}
	return c.net.Listen(p.machine.address, address)
}

func (p *process) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	c := p.machine.cluster
	if err := checkAddress(network, address, errNoRoute); err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: err}
	}
	if p.dead.Load() {
		// A goroutine that redials in a loop must let virtual time pass until it is stopped.
		_ = sleep(ctx, time.Millisecond)
		return nil, &net.OpError{Op: "dial", Net: network, Err: errDead}
	}
	conn, err := c.net.dial(ctx, p.machine.address, address)
	if err != nil {
		return nil, err
	}
	c.mu.Lock() // waits for a kill that is in progress
	defer c.mu.Unlock()
	if p.dead.Load() {
		_ = conn.Close()
		return nil, &net.OpError{Op: "dial", Net: network, Err: errDead}
	}
	return conn, nil
}

func (p *process) Fail(err error) {
	p.exit(1, err)
	runtime.Goexit()
}

// run calls the start function. An error or a panic is an exit of the process, as it would be in func main.
func (p *process) run(start host.Start) {
	defer close(p.started)
	defer func() {
		if value := recover(); value != nil {
			p.crash(value)
		}
	}()
	p.goroutines.Enter()
	stop, err := start(p)
	if err != nil {
		p.exit(1, err)
		return
	}
	p.stop = stop
}

// crash ends the process with the output and the exit code of a Go program that panics.
func (p *process) crash(value any) {
	stack := string(debug.Stack())
	if header, frames, _ := strings.Cut(stack, "\n"); strings.Contains(frames, "\npanic(") { // omits this function
		stack = header + frames[strings.Index(frames, "\npanic("):]
	}
	p.exit(2, fmt.Errorf("panic: %v\n\n%s", value, stack))
}

// exit records that the process has exited by itself, unless it is dead already.
func (p *process) exit(code int, err error) {
	c := p.machine.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	if p.dead.Load() {
		return
	}
	p.exitErr = cmp.Or(err, errors.New("the node called Fail with a nil error"))
	fmt.Fprintln(p.log, p.exitErr)
	c.all.Died(cluster.Death{Node: p.machine.id, Life: p.restarts, Began: p.began, At: time.Now(),
		Exit: fmt.Sprint("exit status ", code), Told: p.graceful.Load(), Log: disks.Lines(p.log.Name(), p.logStart)})
	p.terminate(false, nil)
}

// callDiskHook passes a call to the cluster's disk hook.
func (p *process) callDiskHook(call DiskCall) (err error) {
	hook := p.machine.cluster.diskHook.Load()
	if hook == nil || *hook == nil {
		return nil
	}
	simproc.Outside(func() { err = (*hook)(p.machine.id, call) })
	if p.goroutines != nil && p.paused.Load() {
		time.Sleep(time.Nanosecond) // does not return while the process is paused
	}
	return err
}

// setPaused pauses or resumes the process. Without the patched runtime only its network I/O can be paused: blocking its
// other calls would stop virtual time whenever the caller holds a mutex. The cluster's mutex must be held.
func (p *process) setPaused(paused bool) {
	p.paused.Store(paused)
	if p.goroutines != nil {
		p.goroutines.SetPaused(paused)
	} else {
		p.machine.cluster.net.setPaused(p.machine.address, paused)
	}
}

// shutDown calls the node's stop function, once. It returns a channel that is closed when the function has returned or
// has taken too long.
func (p *process) shutDown() <-chan struct{} {
	p.stopping.Do(func() {
		returned := make(chan struct{})
		go func() {
			defer close(returned)
			p.goroutines.Enter()
			if <-p.started; p.stop != nil {
				p.stop()
			}
		}()
		go func() {
			defer close(p.stopped)
			select {
			case <-returned:
			case <-time.After(stopTimeout):
			}
		}()
	})
	return p.stopped
}
