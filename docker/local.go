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
func (r *run) noteProcess(name string, pid int) {
	if pid != 0 {
		r.supervisors.Store(name, supervisorOf(pid))
	}
}

// ProcessRoots returns the processes on this machine whose descendants are the cluster's containers.
func (r *run) ProcessRoots() (pids []int) {
	for _, pid := range r.supervisors.Range {
		pids = append(pids, pid.(int))
	}
	return pids
}

// CheckApart returns why no additional cluster may run beside this one, or nil. Containers share neither files nor
// ports, but this machine's idle CPUs say nothing about those of a remote daemon.
func (r *run) CheckApart() error {
	if len(r.ProcessRoots()) == 0 {
		return errRemoteDaemon
	}
	return nil
}
