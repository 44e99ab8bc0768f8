package docker

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	images "github.com/moby/moby/api/types/image"
	"github.com/moby/moby/client"

	"coup/docker/agent"
	"coup/docker/containerpool"
)

// CleanOptions control what Clean removes.
type CleanOptions struct {
	Force  bool // include runs that are alive or were started on another machine
	Images bool // also remove the images that Start built, unless a run is alive
	DryRun bool // remove nothing
}

// Clean removes the leftovers of runs whose owning process is dead. It returns what it removed or, in a dry run, would
// remove. It keeps everything that a live run uses, including images, from which the run may be about to start a
// container.
func (e Environment) Clean(ctx context.Context, o CleanOptions) ([]string, error) {
	c, err := dial(ctx)
	if err != nil {
		return nil, err
	}
	var alive atomic.Bool
	removed, err := e.remove(ctx, c, o.DryRun, func(labels map[string]string) bool {
		dead := o.Force || orphaned(labels)
		if !dead {
			alive.Store(true)
		}
		return dead
	})
	if err != nil || !o.Images || alive.Load() {
		return removed, err
	}
	more, err := removeImages(ctx, c, o.DryRun, func([]string) bool { return true })
	return append(removed, more...), err
}

// remove deletes the containers, networks and volumes whose labels satisfy which. It ignores those that disappear in
// the meantime.
func (e Environment) remove(ctx context.Context, c *client.Client, dryRun bool,
	which func(labels map[string]string) bool) (removed []string, err error) {
	labelled := client.Filters{}.Add("label", labelRun)
	found, err := c.ContainerList(ctx, client.ContainerListOptions{All: true, Filters: labelled})
	if err != nil {
		return nil, fmt.Errorf("docker: list the containers: %w", err)
	}
	containers, err := containerpool.New(e.Library, c)
	if err != nil {
		return nil, err
	}
	if !dryRun && checkLocalDisks(c) == nil {
		_ = agent.UnmountStale() // a concurrent run may have been faster
	}
	var mu sync.Mutex
	var failures []error
	for _, helper := range found.Items {
		if helps := helper.Labels[labelGuest] != "" || helper.Labels[labelOwns] == ownsDisks; helps && which(helper.Labels) &&
			!dryRun {
			if err := restoreContainers(ctx, c, helper); err != nil {
				return removed, fmt.Errorf("docker: restore containers to their original state: %w", err)
			}
		}
	}
	sweep := func(what string, labels map[string]string, away func() error) {
		if !which(labels) {
			return
		}
		var err error
		if !dryRun {
			err = away()
		}
		mu.Lock()
		defer mu.Unlock()
		if err == nil {
			removed = append(removed, what)
		} else if errors.Is(err, errStaleEndpoints) {
			fmt.Fprintf(os.Stderr, "warning: the %s remains: %v\n", what, err)
		} else if !gone(err) {
			failures = append(failures, fmt.Errorf("docker: remove the %s: %w", what, err))
		}
	}
	var disconnecting sync.WaitGroup
	if !dryRun {
		disconnecting.Go(func() { disconnectHelpers(ctx, c, found.Items, which) })
	}
	// Remove helpers last, because Podman refuses to remove a container whose network another one uses.
	for _, owns := range []string{"", ownsDisks, ownsNetwork} {
		var group sync.WaitGroup
		for _, container := range found.Items {
			if container.Labels[labelOwns] == owns {
				group.Go(func() {
					sweep("container "+nameOf(container), container.Labels, func() error { return containers.Purge(container.ID) })
				})
			}
		}
		group.Wait()
		disconnecting.Wait()
	}
	networks, err := c.NetworkList(ctx, client.NetworkListOptions{Filters: labelled})
	if err != nil {
		failures = append(failures, fmt.Errorf("docker: list the networks: %w", err))
	}
	for _, network := range networks.Items {
		sweep("network "+network.Name, network.Labels, func() error { return removeNetwork(ctx, c, network.ID) })
	}
	volumes, err := c.VolumeList(ctx, client.VolumeListOptions{Filters: labelled})
	if err != nil {
		failures = append(failures, fmt.Errorf("docker: list the volumes: %w", err))
	}
	for _, volume := range volumes.Items {
		sweep("volume "+volume.Name, volume.Labels, func() error {
			_, err := c.VolumeRemove(ctx, volume.Name, client.VolumeRemoveOptions{})
			return err
		})
	}
	return removed, errors.Join(failures...)
}

// disconnectHelpers takes network helpers out of their networks one at a time, because concurrent updates of a
// network's endpoint count race in the daemon. The helpers can then be removed all at once.
func disconnectHelpers(ctx context.Context, c *client.Client, all []container.Summary,
	which func(labels map[string]string) bool) {
	for _, helper := range all {
		if helper.Labels[labelOwns] != ownsNetwork || helper.NetworkSettings == nil || !which(helper.Labels) {
			continue
		}
		for network := range helper.NetworkSettings.Networks {
			// If this fails, the removal disconnects it.
			_, _ = c.NetworkDisconnect(ctx, network, client.NetworkDisconnectOptions{Container: helper.ID})
		}
	}
}

// errStaleEndpoints means that the daemon has miscounted the endpoints of an empty network. Nothing runs in such a
// network and no request can remove it, so it must not void a verdict or block every later cleanup.
var errStaleEndpoints = errors.New("it is empty, but Docker still counts endpoints in it; " +
	"restart the Docker daemon, and run `coup clean`")

func removeNetwork(ctx context.Context, c *client.Client, id string) error {
	_, err := c.NetworkRemove(ctx, id, client.NetworkRemoveOptions{})
	if err == nil || !strings.Contains(err.Error(), "has active endpoints") {
		return err
	}
	found, inspectErr := c.NetworkInspect(ctx, id, client.NetworkInspectOptions{})
	if inspectErr == nil && len(found.Network.Containers) == 0 {
		return errStaleEndpoints
	}
	return err
}

// nameOf returns a container's name, or its ID if the daemon lists no name.
func nameOf(c container.Summary) string {
	for _, name := range c.Names {
		name = strings.TrimPrefix(name, "/")
		if !strings.Contains(name, "/") { // the others are aliases of links
			return name
		}
	}
	return c.ID
}

// removeImages removes coup's images that satisfy which and that no container uses. A dry run also lists the
// images that are in use.
func removeImages(ctx context.Context, c *client.Client, dryRun bool,
	which func(names []string) bool) (removed []string, err error) {
	found, err := c.ImageList(ctx, client.ImageListOptions{Filters: client.Filters{}.Add("label", labelImage)})
	if err != nil {
		return nil, fmt.Errorf("docker: list the images: %w", err)
	}
	var failures []error
	for _, image := range found.Items {
		all := names(image)
		if !which(all) {
			continue
		}
		for _, name := range all {
			var err error
			if !dryRun {
				// The layers of a Dockerfile's steps may belong to untagged parents.
				_, err = c.ImageRemove(ctx, name, client.ImageRemoveOptions{PruneChildren: true})
			}
			if errdefs.IsConflict(err) || gone(err) { // it is in use, or was removed meanwhile
				continue
			}
			if err != nil {
				failures = append(failures, fmt.Errorf("docker: remove the image %s: %w", name, err))
				continue
			}
			removed = append(removed, "image "+name)
		}
	}
	return removed, errors.Join(failures...)
}

// names returns the names by which an image can be removed: its tags, or its ID if it has none. An image loses its tag
// when two runs build it concurrently.
func names(image images.Summary) []string {
	tags := slices.DeleteFunc(slices.Clone(image.RepoTags), func(tag string) bool { return tag == "<none>:<none>" })
	if len(tags) == 0 {
		return []string{image.ID}
	}
	return tags
}
