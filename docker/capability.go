package docker

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/moby/moby/client"

	"coup/cluster"
	"coup/cluster/nodes"
	"coup/cluster/packet"
	"coup/docker/agent"
	"coup/docker/containerpool"
	"coup/internal/process"
)

// pingTimeout is the timeout for the first request to the Docker daemon.
const pingTimeout = 15 * time.Second

// Ping returns an error if no Docker daemon responds. Use Capabilities to find out whether the daemon can run a
// cluster.
func Ping(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	_, err := dial(ctx)
	return err
}

// Capabilities tests the Docker daemon by starting a temporary node. It stops at the first required capability that is
// missing. The result is cached for the life of the process, and in e.TrialFile.
func (e Environment) Capabilities(ctx context.Context) []cluster.Capability {
	program, err := e.agentProgram()
	if err != nil {
		return []cluster.Capability{{Name: "program", Detail: err.Error()}}
	}
	key := e.trialKey(program)
	trialResults.Lock()
	defer trialResults.Unlock()
	if trialResults.found[key] == nil {
		found := e.tryUnlessStored(ctx, program)
		if ctx.Err() != nil {
			return found
		}
		trialResults.found[key] = found
		shareTrial(key, found)
	}
	return trialResults.found[key]
}

// require returns an error unless the trial has shown the named capability.
func (e Environment) require(ctx context.Context, name string) error {
	found := e.Capabilities(ctx)
	for _, c := range found {
		if c.Name == name && c.OK {
			return nil
		}
		if c.Name == name {
			return fmt.Errorf("%s: %s", c.Detail, c.Remedy)
		}
	}
	return cluster.RequireCapabilities(found) // the trial has ended early
}

// trials numbers the trials of this process, to give them unique names.
var trials atomic.Int64

// A trial is a temporary one-node cluster that tests the daemon's capabilities.
type trial struct {
	containers
	agent    image
	node     *node
	features []cluster.Capability
}

// try starts a trial node, tests it, and removes it. program is the path of coup's executable.
func (e Environment) try(ctx context.Context, program string) (found []cluster.Capability) {
	t := &trial{Cluster: nodes.New[*node]("docker",
		cluster.Options{Nodes: 1, Software: trialSoftware{}})}
	t.environment, t.supervisors = e, new(sync.Map)
	t.environment.Agent = program
	t.ended, t.end = context.WithCancel(context.WithoutCancel(ctx))
	defer t.end()
	for _, step := range []struct {
		name, remedy string
		run          func(ctx context.Context, program string) (detail string, err error)
	}{
		{"engine", "start Docker, or select a daemon that this user can access with DOCKER_HOST or `docker context use`", t.reach},
		{"program", "run `make build`: it builds the programs for the Docker host", t.checkProgram},
		{"image", "check the Docker daemon's log, and whether its disk is full", t.load},
		{"network", "remove unused networks: docker network prune", t.join},
		{"packet agent", "use a Docker daemon that grants NET_ADMIN, on a kernel with the nf_tables module", t.startHelper},
		{"node", "check the Docker daemon's log", t.run},
		{"pause", "use a Docker daemon that can create cgroups; rootless Docker needs cgroup v2", t.pause},
		{"packet rules", "use a kernel with the module nf_tables", t.cut},
		{clocks, "use a Docker daemon on amd64 that grants SYS_PTRACE; otherwise clock faults work only on raftnode", t.skewClock},
		{disks, t.diskRemedy(), t.cutPower},
	} {
		detail, err := step.run(ctx, program)
		if errors.Is(err, errLoopback) {
			step.remedy = "ip link set lo up"
		}
		optional := step.name == clocks || step.name == disks && !e.DiskHelper
		found = append(found, cluster.NewCapability(step.name, optional, detail, step.remedy, err))
		if err != nil && !optional {
			break
		}
	}
	if t.labels != nil {
		if err := t.Close(ctx); err != nil {
			found = append(found, cluster.Capability{Name: "removal", Detail: err.Error(), Remedy: "run `coup clean`"})
		}
	}
	return append(found, t.features...)
}

// clocks names the capability to skew the clocks of containers.
const clocks = "clocks"

func (t *trial) skewClock(ctx context.Context, _ string) (string, error) {
	const jump = time.Hour
	r, err := t.BreakClock(ctx, "n1", cluster.ClockFaults{Jump: jump})
	if err == nil && r.Clock.Offset.Round(time.Minute) != jump {
		err = fmt.Errorf("the clock offset should be %v, but is %v", jump, r.Clock.Offset)
	}
	return "a helper with SYS_PTRACE can skew the clock of any program", err
}

// disks names the capability to make a killed container lose its unsynced data.
const disks = "disks"

func (t *trial) diskRemedy() string {
	if !t.environment.DiskHelper {
		return "--disk-helper enables power loss and disk faults, using a helper with nearly full root privileges on the Docker host"
	}
	return "use a Docker daemon with " + fuse + " that grants SYS_ADMIN, or omit --disk-helper"
}

// cutPower restarts the node on coup's file system and simulates a power loss.
func (t *trial) cutPower(ctx context.Context, _ string) (string, error) {
	if err := checkLocalDisks(t.client); err != nil && !t.environment.DiskHelper {
		return "", fmt.Errorf("killed containers keep their unsynced data, because %w", err)
	}
	if err := t.startDiskServer(ctx, map[string]string{labelOwns: ownsDisks}); err != nil {
		return "", err
	}
	t.Options.LoseUnsynced = true
	if err := t.Kill(ctx, "n1"); err != nil {
		return "", err
	}
	t.node.volumes = t.volumesOf(t.node)
	if err := t.Restart(ctx, "n1"); err != nil {
		return "", err
	}
	if err := t.awaitNode(ctx); err != nil {
		return "", err
	}
	report, err := t.node.DiskReport(ctx)
	if err != nil {
		return "", err
	}
	if report.Counts.Changes == 0 {
		return "", errors.New("the writes of containers do not reach coup's file system")
	}
	return "a killed container loses its unsynced data", t.Kill(ctx, "n1")
}

func (t *trial) reach(ctx context.Context, _ string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	c, err := dial(ctx)
	if err != nil {
		return "", err
	}
	if t.pool, err = containerpool.New(t.environment.Library, c); err != nil {
		return "", err
	}
	v, err := c.ServerVersion(ctx, client.ServerVersionOptions{})
	t.client = c
	return fmt.Sprintf("%s for %s/%s at %s, API %s", v.Version, v.Os, v.Arch, c.DaemonHost(), c.ClientVersion()), err
}

func (t *trial) checkProgram(ctx context.Context, program string) (string, error) {
	var err error
	if t.architecture, err = architectureOf(ctx, t.client); err != nil {
		return "", err
	}
	t.agent, err = imageOfAgent(program, t.architecture)
	return "coup has a binary for containers on the Docker host", err
}

func (t *trial) load(ctx context.Context, _ string) (string, error) {
	tag, err := t.agent.ensure(ctx, t.client, func(string, ...any) {})
	t.agentImage, t.images = tag, map[string]string{"": tag}
	return "the Docker daemon accepts images built FROM scratch", err
}

func (t *trial) join(ctx context.Context, _ string) (string, error) {
	self, err := cluster.Self()
	if err != nil {
		return "", err
	}
	// The PID alone is not unique, because processes in different containers may share one daemon.
	t.Options.Run = fmt.Sprintf("trial-%s-%d", self, trials.Add(1))
	if t.labels, err = runLabels(t.Options.Run); err != nil {
		return "", err
	}
	t.network = containerName(t.Options.Run)
	_, t.subnet, err = createNetwork(ctx, t.client, t.network, t.labels)
	return "a bridge at " + t.subnet.String(), err
}

func (t *trial) startHelper(ctx context.Context, _ string) (string, error) {
	var err error
	if t.node, err = t.prepareNode(ctx, "n1"); err != nil {
		return "", err
	}
	t.Place([]*node{t.node})
	if t.node.helper.Load().tunnelled {
		return "responds through the Docker API: the daemon does not share this machine's 127.0.0.1", nil
	}
	return "responds to direct connections", nil
}

func (t *trial) run(ctx context.Context, _ string) (string, error) {
	if err := t.node.Start(ctx, t.LaunchOf("n1")); err != nil {
		return "", err
	}
	return "an unprivileged container runs and responds to clients", t.awaitNode(ctx)
}

// awaitNode waits until the node responds.
func (t *trial) awaitNode(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startBound)
	defer cancel()
	for {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, t.node.helper.Load().clientURL, nil)
		if err != nil {
			return err
		}
		request.Close = true
		response, err := http.DefaultClient.Do(request)
		if err == nil {
			return response.Body.Close()
		}
		if process.Sleep(ctx, 20*time.Millisecond) != nil {
			return fmt.Errorf("a container was started, but does not respond: %w; its output: %s", err,
				lastLines(t.ended, t.client, t.node.id))
		}
	}
}

// trialSoftware is the software of the trial node: the agent, in a role that responds to HTTP requests.
type trialSoftware struct{ cluster.Software }

func (trialSoftware) Traits() cluster.Traits { return cluster.Traits{} }

func (trialSoftware) Process(cluster.Launch) (cluster.Process, error) {
	return cluster.Process{Arguments: []string{agent.Answer}}, nil
}

// pause tests pausing a container, which some faults need, as does copying a running node's data.
func (t *trial) pause(ctx context.Context, _ string) (string, error) {
	if err := t.node.Pause(ctx); err != nil {
		return "", err
	}
	return "the Docker daemon can pause containers", t.node.Resume(context.WithoutCancel(ctx))
}

func (t *trial) cut(ctx context.Context, _ string) (string, error) {
	nobody := []packet.Peer{{netip.MustParseAddr("192.0.2.1")}}
	packets := t.node.helper.Load().agent
	if err := errors.Join(packets.Disturb(ctx, nobody, cluster.Degradation{Kind: packet.Cut}),
		packets.Calm(ctx, nobody, packet.Cut)); err != nil {
		return "", err
	}
	var err error
	t.features, err = packets.Features(ctx)
	return "a container with only NET_ADMIN can drop packets", err
}
