package docker

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"coup/docker/containerpool"
)

// A run holds the state that created and attached clusters share. Everything created for the run carries its labels, by
// which it is later found and removed.
type run struct {
	environment  Environment
	client       *client.Client
	pool         containerpool.Pool
	architecture string // the Docker host's architecture, as a GOARCH value
	labels       map[string]string
	agentImage   string
	disks        *diskServer     // nil unless the nodes run on coup's file system
	supervisors  *sync.Map       // has a PID for each container on this machine; see supervisorOf
	ended        context.Context // canceled when Close begins
	end          context.CancelFunc
}

// begin connects to the Docker daemon for the named run.
func (e Environment) begin(ctx context.Context, name string) (r run, err error) {
	r.environment, r.supervisors = e, new(sync.Map)
	if r.client, err = dial(ctx); err != nil {
		return r, err
	}
	if r.pool, err = containerpool.New(e.Library, r.client); err != nil {
		return r, err
	}
	if r.architecture, err = architectureOf(ctx, r.client); err != nil {
		return r, err
	}
	r.ended, r.end = context.WithCancel(context.WithoutCancel(ctx))
	r.labels, err = runLabels(name)
	return r, err
}

// with returns the run's labels merged with further ones.
func (r *run) with(further map[string]string) map[string]string {
	all := maps.Clone(r.labels)
	maps.Copy(all, further)
	return all
}

// create creates a container with a bounded log and this process's CPU priority, and returns its ID.
func (r *run) create(o client.ContainerCreateOptions) (string, error) {
	o.HostConfig.LogConfig = boundedLog
	o.HostConfig.CPUShares = cpuShares()
	return r.pool.Create(o)
}

// boundedLog keeps the last 400 MB of a container's output, so that a soak test cannot fill the disk. That is more than
// a normal run writes, and it always includes a node's last log lines.
var boundedLog = container.LogConfig{Type: "json-file", Config: map[string]string{"max-size": "100m", "max-file": "4"}}

// closeTimeout is the timeout for cleanup, which ignores cancellation of the caller's context.
const closeTimeout = 5 * time.Minute

// Close implements cluster.Cluster.
func (r *run) Close(ctx context.Context) error {
	r.end()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
	defer cancel()
	if r.disks.isLocal() {
		_ = r.disks.far.Close() // it then releases blocked calls, which would keep a container from exiting
		defer r.disks.stop()
	}
	_, err := r.environment.remove(ctx, r.client, false, func(other map[string]string) bool {
		return other[labelRun] == r.labels[labelRun] && other[labelOwner] == r.labels[labelOwner]
	})
	return err
}
