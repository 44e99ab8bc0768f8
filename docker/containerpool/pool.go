// Package containerpool creates, starts and removes containers. The command line does that with dockertest, in
// package dockertestpool. Go tests use Moby's client, which they need anyway, so that they compile about 50 packages
// fewer.
package containerpool

import (
	"context"
	"time"

	"github.com/moby/moby/client"
)

// A Pool runs containers. Its errors have the classes of package errdefs. Its requests cannot be canceled, because the
// daemon could complete an abandoned one after the cleanup, and leak a container.
type Pool interface {
	// Create creates a container, and returns its ID.
	Create(o client.ContainerCreateOptions) (string, error)
	// Start starts a container unless it is running.
	Start(id string) error
	// Purge kills a container, and removes it with its anonymous volumes.
	Purge(id string) error
}

// Timeout bounds each request of a Pool.
const Timeout = 5 * time.Minute

// A Library is a way to run containers.
type Library interface {
	// NewPool returns a Pool for the daemon of a client.
	NewPool(*client.Client) (Pool, error)
}

// New returns a Pool of a library. If that is nil, the Pool uses the client itself.
func New(library Library, c *client.Client) (Pool, error) {
	if library == nil {
		return moby{c}, nil
	}
	return library.NewPool(c)
}

type moby struct{ client *client.Client }

func (m moby) Create(o client.ContainerCreateOptions) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), Timeout)
	defer cancel()
	made, err := m.client.ContainerCreate(ctx, o)
	return made.ID, err
}

func (m moby) Start(id string) error {
	ctx, cancel := context.WithTimeout(context.Background(), Timeout)
	defer cancel()
	_, err := m.client.ContainerStart(ctx, id, client.ContainerStartOptions{})
	return err
}

func (m moby) Purge(id string) error {
	ctx, cancel := context.WithTimeout(context.Background(), Timeout)
	defer cancel()
	_, err := m.client.ContainerRemove(ctx, id, client.ContainerRemoveOptions{Force: true, RemoveVolumes: true})
	return err
}
