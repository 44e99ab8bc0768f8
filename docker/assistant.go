package docker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"coup/cluster/relay"
	"coup/cluster/rpc"
)

// An assistant is a helper container that runs the agent in one role. Coup controls it through its standard streams, so
// it notices when coup exits.
type assistant struct {
	container string
	far       *relay.Tunnel
	agent     rpc.Agent
}

// startAssistant starts an assistant with only the capabilities that host adds.
func (r *run) startAssistant(ctx context.Context, role string, c container.Config,
	host container.HostConfig) (*assistant, error) {
	whole := context.WithoutCancel(ctx)
	c.Image, c.Cmd = r.agentImage, []string{role}
	c.OpenStdin, c.StdinOnce, c.AttachStdin, c.AttachStdout = true, true, true, true
	host.NetworkMode = cmp.Or(host.NetworkMode, "none")
	host.CapDrop = []string{"ALL"}
	host.ReadonlyRootfs = true
	host.SecurityOpt = append(host.SecurityOpt, "no-new-privileges")
	id, err := r.create(client.ContainerCreateOptions{Config: &c, HostConfig: &host,
		Name: containerName(r.labels[labelRun], c.Labels[labelNode], role, fmt.Sprint(time.Now().UnixNano()))})
	if err != nil {
		return nil, err
	}
	attached, err := r.client.ContainerAttach(whole, id, client.ContainerAttachOptions{Stream: true, Stdin: true,
		Stdout: true})
	if err != nil {
		return nil, err
	}
	far, err := relay.NewTunnel(newStreams(attached.HijackedResponse))
	if err != nil {
		return nil, err
	}
	if err := r.pool.Start(id); err != nil {
		return nil, errors.Join(err, far.Close())
	}
	return newAssistant(role, id, far), nil
}

func newAssistant(role, container string, far *relay.Tunnel) *assistant {
	return &assistant{container, far, rpc.Agent{Name: "the helper for " + role, URL: "http://agent", HTTP: far.HTTP()}}
}
