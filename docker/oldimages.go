package docker

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/client"
)

const (
	// keptImages is how many images of one program stay, besides those of the run.
	keptImages = 2
	// imageGrace is how long an image stays in any case. A run that has just loaded it may not have a network yet.
	imageGrace = time.Hour
)

// removeOldImages removes the images that coup has made from earlier builds of itself and of raftnode, unless another
// run exists. A replay does not need them, since it makes its image from the stored binary. Errors are ignored, because
// the next run tries again.
func (c *containers) removeOldImages(ctx context.Context) {
	c.mu.Lock()
	needed := append(slices.Collect(maps.Values(c.images)), c.agentImage)
	c.mu.Unlock()
	old := findOldImages(ctx, c.client, []string{"agent", "raftnode"}, time.Now().Add(-imageGrace), needed)
	if len(old) > 0 && c.isAlone(ctx) {
		_, _ = removeImages(ctx, c.client, false, func(names []string) bool { return slices.Contains(old, names[0]) })
	}
}

// findOldImages applies oldImages to the images of each program.
func findOldImages(ctx context.Context, c *client.Client, programs []string, before time.Time,
	needed []string) (old []string) {
	found, err := c.ImageList(ctx, client.ImageListOptions{Filters: client.Filters{}.Add("label", labelProgram)})
	if err != nil || len(found.Items) <= keptImages {
		return nil
	}
	for _, program := range programs {
		var all []loadedImage
		for _, image := range found.Items {
			tags := names(image)
			if len(tags) > 1 || !strings.HasPrefix(tags[0], "coup/"+program+":") { // any other tag is the user's
				continue
			}
			if about, err := c.ImageInspect(ctx, image.ID); err == nil {
				all = append(all, loadedImage{tags[0], about.Metadata.LastTagTime})
			}
		}
		old = append(old, oldImages(all, before, needed)...)
	}
	return old
}

// A loadedImage is an image's tag, and the time at which it got that. That is zero if the daemon omits it.
type loadedImage struct {
	tag string
	at  time.Time
}

// oldImages returns the tags of the images that were loaded before a time, except the newest and those that are needed.
func oldImages(all []loadedImage, before time.Time, needed []string) (old []string) {
	all = slices.DeleteFunc(slices.Clone(all), func(i loadedImage) bool {
		return slices.Contains(needed, i.tag) || i.at.IsZero()
	})
	slices.SortFunc(all, func(a, b loadedImage) int { return cmp.Compare(b.at.UnixNano(), a.at.UnixNano()) })
	for _, i := range all[min(keptImages, len(all)):] {
		if i.at.Before(before) {
			old = append(old, i.tag)
		}
	}
	return old
}

// isAlone reports whether no other run has a network or a container.
func (r *run) isAlone(ctx context.Context) bool {
	labelled := client.Filters{}.Add("label", labelRun)
	networks, err := r.client.NetworkList(ctx, client.NetworkListOptions{Filters: labelled})
	if err != nil {
		return false
	}
	containers, err := r.client.ContainerList(ctx, client.ContainerListOptions{All: true, Filters: labelled})
	if err != nil {
		return false
	}
	runs := []string{r.labels[labelRun]}
	for _, network := range networks.Items {
		runs = append(runs, network.Labels[labelRun])
	}
	for _, container := range containers.Items {
		runs = append(runs, container.Labels[labelRun])
	}
	return len(slices.Compact(runs)) == 1
}
