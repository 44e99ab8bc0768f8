package docker

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/client"

	"coup/docker/compose"
)

// restartObstacle returns "" if a container can be killed and restarted with its data. Otherwise it explains what the
// daemon deletes when the container exits, and how to avoid that, in words that complete the sentence "NAME needs ...".
func restartObstacle(ctx context.Context, c *client.Client, found container.InspectResponse) string {
	if found.HostConfig.AutoRemove {
		return "containers that can be restarted, but Docker removes these as soon as they exit: start them without " +
			"--rm, which dockertest calls AutoRemove"
	}
	name := strings.TrimPrefix(found.Name, "/")
	for _, path := range slices.Sorted(maps.Keys(found.HostConfig.Tmpfs)) {
		if why := tmpfsObstacle(name, path); why != "" {
			return why
		}
	}
	for _, m := range found.Mounts {
		inMemory := m.Type == mount.TypeTmpfs
		if m.Type == mount.TypeVolume {
			volume, err := c.VolumeInspect(ctx, m.Name, client.VolumeInspectOptions{})
			inMemory = err == nil && volume.Volume.Options["type"] == "tmpfs"
		}
		if why := tmpfsObstacle(name, m.Destination); inMemory && why != "" {
			return why
		}
	}
	return ""
}

// tmpfsObstacle explains that a tmpfs at path loses the node's data at each exit. It returns "" for scratch
// directories, which hold no data.
func tmpfsObstacle(name, path string) string {
	for _, scratch := range []string{"/tmp", "/var/tmp", "/run", "/var/run", "/dev", "/var/lock", "/var/log", "/var/cache"} {
		if strings.HasPrefix(path+"/", scratch+"/") {
			return ""
		}
	}
	return fmt.Sprintf("data that outlives a container, but %s has a tmpfs at %s, which Docker empties whenever the "+
		"container exits: use a volume there", name, path)
}

// composeRestartObstacle is like restartObstacle for Compose services that have not been started.
func composeRestartObstacle(f compose.File, services []string) string {
	for _, name := range services {
		if f.Has(name, "post_start") {
			return fmt.Sprintf("containers that Docker can restart, but only Compose runs the post_start hook of %s: move "+
				"it into the entry point", name)
		}
		for _, path := range f.InMemory(name) {
			if why := tmpfsObstacle(name, path); why != "" {
				return why
			}
		}
	}
	return ""
}
