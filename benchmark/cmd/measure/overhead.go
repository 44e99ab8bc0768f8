package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"time"

	"coup/benchmark/node"
	"coup/host"
	"coup/internal/process"
)

const (
	// overheadRate is the operations per second of the cluster whose cost is measured.
	overheadRate = "5"
	// overheadDelay lets the clusters form, and overheadTime is how long they are then measured.
	overheadDelay, overheadTime = 10 * time.Second, 20 * time.Second
	// bareVariable makes this program a node with that address, and bareDataVariable names its data directory.
	bareVariable, bareDataVariable = "MEASURE_BARE_NODE", "MEASURE_BARE_DATA"
)

// bareAddresses are the addresses of the nodes that run without coup.
var bareAddresses = []string{"127.77.0.1", "127.77.0.2", "127.77.0.3"}

// overheadTable returns a table with the CPU usage of three idle nodes without coup, and of a cluster without faults
// under each contender. All run at the same time, so that they see the same load on the machine.
func overheadTable(ctx context.Context, contenders []*contender) (string, error) {
	dir, err := os.MkdirTemp("", "measure-overhead-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(dir)
	bare, err := bareNodes(dir)
	if err != nil {
		return "", err
	}
	groups := [][]*exec.Cmd{bare}
	for _, c := range contenders {
		groups = append(groups, []*exec.Cmd{exec.Command(c.program, "run", "--env", "netns", "--system", c.system,
			"--nodes", "3", "--faults", "none", "--rate", overheadRate, "--results", filepath.Join(dir, c.name),
			"--duration", (2 * (overheadDelay + overheadTime)).String())})
	}
	cores, err := measureCores(ctx, groups)
	if err != nil {
		return "", err
	}
	text := "| three nodes | CPU cores | times the bare nodes |\n|---|--:|--:|\n"
	text += fmt.Sprintf("| idle, without coup | %.3f | 1.0 |\n", cores[0])
	for i, c := range contenders {
		text += fmt.Sprintf("| %s, without faults, at %s operations a second | %.3f | %.1f |\n", c.name, overheadRate,
			cores[i+1], cores[i+1]/cores[0])
	}
	return text + "\n", nil
}

// measureCores runs groups of commands, and returns how many cores each keeps busy, including its descendants.
func measureCores(ctx context.Context, groups [][]*exec.Cmd) ([]float64, error) {
	pids := make([][]int, len(groups))
	exits := make(chan error, 1)
	for i, group := range groups {
		for _, command := range group {
			stop, err := start(command, exits)
			if err != nil {
				return nil, err
			}
			defer stop()
			pids[i] = append(pids[i], command.Process.Pid)
		}
	}
	if err := process.Sleep(ctx, overheadDelay); err != nil {
		return nil, err
	}
	cores, begun := make([]float64, len(groups)), time.Now()
	for i := range groups {
		cores[i] = -cpuTime(pids[i]).Seconds()
	}
	select {
	case <-time.After(overheadTime):
	case err := <-exits:
		return nil, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	for i := range groups {
		cores[i] = (cores[i] + cpuTime(pids[i]).Seconds()) / time.Since(begun).Seconds()
	}
	return cores, nil
}

// start starts a command, and offers its exit to exits. stop interrupts the command, and waits for it.
func start(command *exec.Cmd, exits chan<- error) (stop func(), err error) {
	var output bytes.Buffer
	command.Stdout, command.Stderr = &output, &output
	if err := command.Start(); err != nil {
		return nil, err
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		err := command.Wait()
		select {
		case exits <- errors.Join(fmt.Errorf("%s exited during the measurement: %s", command, &output), err):
		default:
		}
	}()
	return func() {
		_ = command.Process.Signal(os.Interrupt) // it may have exited
		<-done
	}, nil
}

// cpuTime returns how long the threads of some processes and of their descendants have run.
func cpuTime(pids []int) (total time.Duration) {
	for _, dir := range process.Descendants(pids...) {
		files, _ := filepath.Glob(filepath.Join(dir, "task/*/schedstat")) // the pattern is valid
		for _, file := range files {
			text, _ := os.ReadFile(file) // the thread may have exited
			ran, _, _ := bytes.Cut(text, []byte(" "))
			nanoseconds, _ := strconv.ParseInt(string(ran), 10, 64)
			total += time.Duration(nanoseconds)
		}
	}
	return total
}

// bareNodes returns the commands for a cluster on the loopback interface, with its data below dir.
func bareNodes(dir string) (commands []*exec.Cmd, err error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	for _, address := range bareAddresses {
		data := filepath.Join(dir, address)
		if err := os.Mkdir(data, 0o755); err != nil {
			return nil, err
		}
		command := exec.Command(self)
		command.Env = append(command.Environ(), bareVariable+"="+address, bareDataVariable+"="+data)
		commands = append(commands, command)
	}
	return commands, nil
}

// serveIfBareNode runs a node until the process is interrupted, if bareNodes has started this process.
func serveIfBareNode() {
	address := os.Getenv(bareVariable)
	if address == "" {
		return
	}
	h := ownAddress{host.Real(address, os.Getenv(bareDataVariable), bareAddresses)}
	if _, err := node.Start("", nil)(h); err != nil {
		log.Fatal(err)
	}
	select {}
}

// ownAddress is a host that listens only at its own address, so that several nodes can share a machine.
type ownAddress struct{ host.Host }

// Listen implements host.Host.
func (h ownAddress) Listen(network, address string) (net.Listener, error) {
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	return h.Host.Listen(network, net.JoinHostPort(h.Name(), port))
}
