package docker

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/client"
	"github.com/ory/dockertest/v3"
	dc "github.com/ory/dockertest/v3/docker"
)

// A pool creates, starts and purges containers with dockertest. Its requests cannot be canceled, because the daemon
// could complete an abandoned one after the cleanup, and leak a container.
//
// It takes the two steps of dockertest's RunWithOptions separately, since a node gets its files and its disk between
// them. RunWithOptions would also pull a missing image, and cannot assign an address.
type pool struct{ dockertest.Pool }

// newPool returns a pool that connects as c does, and uses the same API version. By itself, dockertest supports neither
// Docker contexts nor ssh:// hosts.
func newPool(c *client.Client) (*pool, error) {
	host, err := client.ParseHostURL(c.DaemonHost())
	if err != nil {
		return nil, fmt.Errorf("docker: %w", err)
	}
	endpoint := "http://" + client.DummyHost
	if host.Scheme == "tcp" {
		endpoint = "http://" + host.Host + host.Path // the dialer adds TLS
	}
	api, err := dc.NewVersionedClient(endpoint, c.ClientVersion())
	if err != nil {
		return nil, fmt.Errorf("docker: %w", err)
	}
	connect := c.Dialer()
	api.SkipServerVersionCheck = true
	api.HTTPClient = &http.Client{Timeout: closeTimeout, Transport: &http.Transport{
		DialContext:     func(ctx context.Context, _, _ string) (net.Conn, error) { return connect(ctx) },
		IdleConnTimeout: 30 * time.Second,
	}}
	return &pool{dockertest.Pool{Client: api}}, nil
}

// create creates a container with a bounded log and this process's CPU priority, and returns its ID.
func (p *pool) create(o dc.CreateContainerOptions) (string, error) {
	o.HostConfig.LogConfig = boundedLog
	o.HostConfig.CPUShares = cpuShares()
	made, err := p.Client.CreateContainer(o)
	if err != nil {
		return "", err
	}
	return made.ID, nil
}

// boundedLog keeps the last 400 MB of a container's output, so that a soak test cannot fill the disk. That is more than
// a normal run writes, and it always includes a node's last log lines.
var boundedLog = dc.LogConfig{Type: "json-file", Config: map[string]string{"max-size": "100m", "max-file": "4"}}

// start starts a container unless it is running.
func (p *pool) start(id string) error {
	err := p.Client.StartContainer(id, nil)
	if _, running := errors.AsType[*dc.ContainerAlreadyRunning](err); running {
		return nil
	}
	return classify(err)
}

// purge kills a container, and removes it with its anonymous volumes.
func (p *pool) purge(id string) error {
	return classify(p.Purge(&dockertest.Resource{Container: &dc.Container{ID: id}}))
}

// classify gives an error of dockertest the class that Moby's client would give it.
func classify(err error) error {
	if _, missing := errors.AsType[*dc.NoSuchContainer](err); missing {
		return errdefs.ErrNotFound.WithMessage(err.Error())
	}
	if refusal, ok := errors.AsType[*dc.Error](err); ok && refusal.Status == http.StatusConflict {
		return errdefs.ErrConflict.WithMessage(refusal.Message)
	}
	return err
}
