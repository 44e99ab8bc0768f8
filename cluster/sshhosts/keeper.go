//go:build linux

package sshhosts

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"coup/cluster/packet"
)

// agentVariable passes the run's directory to the agent process. A process without it is the keeper.
const agentVariable = "COUP_HOST_AGENT"

// Serve implements the command AgentCommand on a machine. It normally runs as two processes, each of which cleans up if
// the other dies: the keeper, and the agent that the keeper starts. With the role "clean" it removes coup's files
// instead, and other roles implement the fault slow-disk.
func Serve(role ...string) error {
	if directory := os.Getenv(agentVariable); directory != "" {
		os.Unsetenv(agentVariable)
		return serve(directory)
	}
	if len(role) == 2 && slices.Contains([]string{slowRole, freeRole, timeRole}, role[0]) {
		err := runSlowDiskRole(role[0], role[1])
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
		}
		return err
	}
	do := func() error { return keep(slices.Contains(role, resumeRole)) }
	if len(role) > 0 && role[0] == cleanRole {
		do = func() error {
			return removeAll(slices.Contains(role, dryRunOption), slices.Contains(role, forceOption))
		}
	}
	err := do()
	if err != nil {
		fmt.Println(lineRefusal + strings.ReplaceAll(err.Error(), "\n", "; "))
	}
	return err
}

// lockTimeout is how long to wait for a machine that is in use. The previous run may still be cleaning up.
const lockTimeout = 5 * time.Second

// keep runs the agent and cleans up after it, however it exits. resume is set after a reboot, to keep the node's data.
func keep(resume bool) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	taken, err := lockMachine(lockTimeout)
	if err != nil {
		return err
	}
	defer taken.Close()
	directory := filepath.Join(filepath.Dir(self), runDir)
	if !resume {
		if err := clean(directory); err != nil {
			return err
		}
	}
	// A node that changes its user must still be able to reach its data.
	if err := os.MkdirAll(directory, 0o711); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(directory, keeperFile), []byte(strconv.Itoa(os.Getpid())), 0o600); err != nil {
		return err
	}
	signal.Ignore(syscall.SIGHUP, syscall.SIGPIPE)
	runtime.LockOSThread() // the agent's Pdeathsig is tied to this thread
	defer runtime.UnlockOSThread()
	agent := exec.Command("/proc/self/exe", os.Args[1:]...)
	agent.Env = append(os.Environ(), agentVariable+"="+directory)
	agent.Stdin, agent.Stdout, agent.Stderr = os.Stdin, os.Stdout, os.Stderr
	agent.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
	return errors.Join(agent.Run(), clean(directory))
}

// lockMachine ensures that only one agent runs on this machine, by listening on an abstract Unix socket. The socket's
// name is scoped to the network namespace, and is released when this process exits.
func lockMachine(patience time.Duration) (net.Listener, error) {
	for deadline := time.Now().Add(patience); ; time.Sleep(100 * time.Millisecond) {
		l, err := net.Listen("unix", "@coup-host-agent")
		if err == nil || !errors.Is(err, syscall.EADDRINUSE) {
			return l, err
		}
		if time.Now().After(deadline) {
			return nil, errors.New("coup is already running on this machine: another run uses it, or --hosts names it twice")
		}
	}
}

// keeperFile holds the keeper's PID.
const keeperFile = "keeper"

// removeAll removes coup's directory and anything else that a run has left on this machine. force terminates a live
// run.
func removeAll(dryRun, force bool) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	home := filepath.Dir(self)
	taken, err := lockMachine(0)
	if err != nil && force && !dryRun {
		text, _ := os.ReadFile(filepath.Join(home, runDir, keeperFile))
		if pid, bad := strconv.Atoi(string(text)); bad == nil {
			_ = syscall.Kill(pid, syscall.SIGTERM)
		}
		taken, err = lockMachine(lockTimeout)
	}
	if err != nil {
		return fmt.Errorf("%w. `coup clean --force` ends that run", err)
	}
	defer taken.Close()
	fmt.Println(lineRemoved + home)
	if dryRun {
		return nil
	}
	return errors.Join(clean(filepath.Join(home, runDir)), os.RemoveAll(home))
}

// clean removes what a run has left on this machine.
func clean(directory string) error {
	// Restart the services that the fault stop-time has stopped.
	services, _ := os.ReadFile(filepath.Join(directory, "stopped-services"))
	for name := range strings.FieldsSeq(string(services)) {
		_ = exec.Command("systemctl", "start", name).Run()
	}
	failures := []error{freeDisk(directory), leaveGuest(directory)}
	if failures[1] == nil { // otherwise keep the directory, so that the next run or `coup clean` retries
		failures = append(failures, os.RemoveAll(directory))
	}
	if os.Geteuid() == 0 {
		failures = append(failures, packet.Clear())
	}
	return errors.Join(failures...)
}

// A sshRoute describes the SSH connection to this machine.
type sshRoute struct {
	to   netip.Addr // this machine's address, which the other machines also use
	port uint16     // the SSH server's port
	from netip.Addr // the client's address; invalid if unknown
}

// currentSSHRoute reads the connection from SSH_CONNECTION. If other machines could not use its local address, wayHere
// takes the first global unicast IPv4 address instead.
func currentSSHRoute() (sshRoute, error) {
	w := sshRoute{port: 22}
	if fields := strings.Fields(os.Getenv("SSH_CONNECTION")); len(fields) == 4 {
		if port, err := strconv.ParseUint(fields[3], 10, 16); err == nil {
			w.port = uint16(port)
		}
		if a, err := netip.ParseAddr(fields[0]); err == nil {
			w.from = a.Unmap().WithZone("")
		}
		if a, err := netip.ParseAddr(fields[2]); err == nil && a.Unmap().Is4() && !a.Unmap().IsLoopback() {
			w.to = a.Unmap()
			return w, nil
		}
	}
	all, err := net.InterfaceAddrs()
	for _, i := range all {
		if p, bad := netip.ParsePrefix(i.String()); bad == nil && p.Addr().Is4() && p.Addr().IsGlobalUnicast() {
			w.to = p.Addr()
			return w, nil
		}
	}
	return w, errors.Join(err, errors.New("this machine has no IPv4 address by which the others could reach it"))
}
