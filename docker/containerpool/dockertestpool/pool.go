// Package dockertestpool creates, starts and purges containers with dockertest.
package dockertestpool

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/client"
	"github.com/ory/dockertest/v3"
	dc "github.com/ory/dockertest/v3/docker"

	"coup/docker/containerpool"
)

// Library is dockertest as a [containerpool.Library].
type Library struct{}

// A pool takes the two steps of dockertest's RunWithOptions separately, since a node gets its files and its disk
// between them. RunWithOptions would also pull a missing image, and cannot assign an address.
type pool struct{ dockertest.Pool }

// NewPool returns a pool that connects as c does, and uses the same API version. By itself, dockertest supports neither
// Docker contexts nor ssh:// hosts.
func (Library) NewPool(c *client.Client) (containerpool.Pool, error) {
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
	api.HTTPClient = &http.Client{Timeout: containerpool.Timeout, Transport: keepConflicts{&http.Transport{
		DialContext:     func(ctx context.Context, _, _ string) (net.Conn, error) { return connect(ctx) },
		IdleConnTimeout: 30 * time.Second,
	}}}
	return &pool{dockertest.Pool{Client: api}}, nil
}

// keepConflicts turns a response with status 409 into an error, before dockertest replaces the daemon's message with
// one of its own.
type keepConflicts struct{ http.RoundTripper }

func (t keepConflicts) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := t.RoundTripper.RoundTrip(request)
	if err != nil || response.StatusCode != http.StatusConflict || !strings.HasSuffix(request.URL.Path, "/create") {
		return response, err
	}
	defer response.Body.Close()
	refusal := struct{ Message string }{response.Status}
	_ = json.NewDecoder(response.Body).Decode(&refusal) // the status remains if there is no message
	return nil, &dc.Error{Status: response.StatusCode, Message: refusal.Message}
}

func (p *pool) Create(o client.ContainerCreateOptions) (string, error) {
	text, err := json.Marshal(o) // the types of both libraries describe the daemon's JSON
	if err != nil {
		return "", err
	}
	var options dc.CreateContainerOptions
	if err := json.Unmarshal(text, &options); err != nil {
		return "", err
	}
	made, err := p.Client.CreateContainer(options)
	if err != nil {
		return "", classify(err)
	}
	return made.ID, nil
}

func (p *pool) Start(id string) error {
	err := p.Client.StartContainer(id, nil)
	if _, running := errors.AsType[*dc.ContainerAlreadyRunning](err); running {
		return nil
	}
	return classify(err)
}

func (p *pool) Purge(id string) error {
	return classify(p.Pool.Purge(&dockertest.Resource{Container: &dc.Container{ID: id}}))
}

// classify gives an error of dockertest the class that Moby's client would give it.
func classify(err error) error {
	if _, missing := errors.AsType[*dc.NoSuchContainer](err); missing || errors.Is(err, dc.ErrNoSuchImage) {
		return errdefs.ErrNotFound.WithMessage(err.Error())
	}
	if refusal, ok := errors.AsType[*dc.Error](err); ok && refusal.Status == http.StatusConflict {
		return errdefs.ErrConflict.WithMessage(refusal.Message)
	}
	return err
}
