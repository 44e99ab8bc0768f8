// Package containerpool creates, starts and removes containers. A program that imports package dockertestpool does that
// with dockertest, as the command line does. Go tests use Moby's client, which they need anyway, so that they compile
// about 50 packages fewer.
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

// New returns a Pool for the daemon of a client. Only an init function may replace it.
var New = NewMoby

// NewMoby returns a Pool that uses the client itself.
func NewMoby(c *client.Client) (Pool, error) { return moby{c}, nil }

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
