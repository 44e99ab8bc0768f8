package docker

import (
	"errors"

	"github.com/moby/moby/api/types/container"
)

var errRemoteDaemon = errors.New("the Docker daemon does not run on this machine")

// localPID returns the first process of a running container if that is on this machine, and otherwise 0.
func localPID(c container.InspectResponse) int {
	if !inContainer(c.State.Pid, c.ID) {
		return 0
	}
	return c.State.Pid
}

// noteProcess records the first process of a container, if that runs on this machine.
func (c *containers) noteProcess(name string, pid int) {
	if pid != 0 {
		c.supervisors.Store(name, supervisorOf(pid))
	}
}

// ProcessRoots returns the processes on this machine whose descendants are the cluster's containers.
func (c *containers) ProcessRoots() (pids []int) {
	for _, pid := range c.supervisors.Range {
		pids = append(pids, pid.(int))
	}
	return pids
}

// CheckApart returns why no additional cluster may run beside this one, or nil. Containers share neither files nor
// ports, but this machine's idle CPUs say nothing about those of a remote daemon.
func (c *containers) CheckApart() error {
	if len(c.ProcessRoots()) == 0 {
		return errRemoteDaemon
	}
	return nil
}
