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

// agentVariable tells the agent's process which folder is the run's. The process without it is the keeper.
const agentVariable = "COUP_HOST_AGENT"

// Serve is what the command AgentCommand does on a machine. It is two processes, each of which cleans up if the other
// dies: the keeper, and the agent that it starts. With cleanRole it removes what coup has there.
func Serve(role ...string) error {
	if folder := os.Getenv(agentVariable); folder != "" {
		os.Unsetenv(agentVariable)
		return serve(folder)
	}
	if len(role) == 2 && slices.Contains([]string{slowRole, freeRole, timeRole}, role[0]) {
		err := besideNode(role[0], role[1])
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
		}
		return err
	}
	do := func() error { return keep(slices.Contains(role, resumeRole)) }
	if len(role) > 0 && role[0] == cleanRole {
		do = func() error { return removeAll(slices.Contains(role, lookOption), slices.Contains(role, forceOption)) }
	}
	err := do()
	if err != nil {
		fmt.Println(lineRefusal + strings.ReplaceAll(err.Error(), "\n", "; "))
	}
	return err
}

// takenFor is how long a machine may be taken: the run before this one may still be cleaning up.
const takenFor = 5 * time.Second

// keep starts the agent, and cleans up after it, however it ends. resume is set after a reboot: the node's data stays.
func keep(resume bool) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	taken, err := take(takenFor)
	if err != nil {
		return err
	}
	defer taken.Close()
	folder := filepath.Join(filepath.Dir(self), runFolder)
	if !resume {
		if err := clean(folder); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(folder, 0o711); err != nil { // a node may change its user, and must still come to its data
		return err
	}
	if err := os.WriteFile(filepath.Join(folder, keeperFile), []byte(strconv.Itoa(os.Getpid())), 0o600); err != nil {
		return err
	}
	signal.Ignore(syscall.SIGHUP, syscall.SIGPIPE)
	runtime.LockOSThread() // the agent is told of this thread's end
	defer runtime.UnlockOSThread()
	agent := exec.Command("/proc/self/exe", os.Args[1:]...)
	agent.Env = append(os.Environ(), agentVariable+"="+folder)
	agent.Stdin, agent.Stdout, agent.Stderr = os.Stdin, os.Stdout, os.Stderr
	agent.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
	return errors.Join(agent.Run(), clean(folder))
}

// take makes sure that one agent alone is on this machine. The name belongs to the machine's network, and is free when
// this process ends.
func take(patience time.Duration) (net.Listener, error) {
	for deadline := time.Now().Add(patience); ; time.Sleep(100 * time.Millisecond) {
		l, err := net.Listen("unix", "@coup-host-agent")
		if err == nil || !errors.Is(err, syscall.EADDRINUSE) {
			return l, err
		}
		if time.Now().After(deadline) {
			return nil, errors.New("coup runs on this machine already, for another run, or since --hosts names it twice")
		}
	}
}

// keeperFile has the keeper's pid.
const keeperFile = "keeper"

// removeAll removes coup's folder, and what a run has left on this machine. force ends a run that is alive.
func removeAll(onlyLook, force bool) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	home := filepath.Dir(self)
	taken, err := take(0)
	if err != nil && force && !onlyLook {
		text, _ := os.ReadFile(filepath.Join(home, runFolder, keeperFile))
		if pid, bad := strconv.Atoi(string(text)); bad == nil {
			_ = syscall.Kill(pid, syscall.SIGTERM)
		}
		taken, err = take(takenFor)
	}
	if err != nil {
		return fmt.Errorf("%w. `coup clean --force` ends that run", err)
	}
	defer taken.Close()
	fmt.Println(lineRemoved + home)
	if onlyLook {
		return nil
	}
	return errors.Join(clean(filepath.Join(home, runFolder)), os.RemoveAll(home))
}

// clean removes what a run has left on this machine.
func clean(folder string) error {
	// Those that the fault stop-time has stopped.
	services, _ := os.ReadFile(filepath.Join(folder, "stopped-services"))
	for _, name := range strings.Fields(string(services)) {
		_ = exec.Command("systemctl", "start", name).Run()
	}
	failures := []error{freeDisk(folder), leaveGuest(folder)}
	if failures[1] == nil { // else it is tried again, by the next run or `coup clean`
		failures = append(failures, os.RemoveAll(folder))
	}
	if os.Geteuid() == 0 {
		failures = append(failures, packet.Clear())
	}
	return errors.Join(failures...)
}

// way is how ssh came to this machine.
type way struct {
	to   netip.Addr // the others reach it by this address, too
	port uint16     // of ssh
	from netip.Addr // invalid if nobody says so
}

// wayHere asks sshd. If the address is none that the others could use, it is the first that is.
func wayHere() (way, error) {
	w := way{port: 22}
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
