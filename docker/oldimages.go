package docker

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"
)

const (
	// keptImages is how many images of one program stay. They also hold the cache for its next build.
	keptImages = 3
	// imageGrace is how long an image stays after a run has asked for it. That run may not have a network yet.
	imageGrace = time.Hour
)

// ownRepositories hold the images that coup makes: of itself, of raftnode, and from the Dockerfiles of systems.
var ownRepositories = []string{"coup/agent", "coup/raftnode", "coup/build"}

// removeOldImages removes the images of earlier builds, unless another run exists. A replay does not need them, since
// it makes its image from the stored binary or from the Dockerfile. Errors are ignored: the next run tries again.
func (r *run) removeOldImages(ctx context.Context) {
	r.markImages(ctx)
	old := findOldImages(ctx, r.client, ownRepositories, time.Now().Add(-imageGrace))
	if len(old) > 0 && r.isAlone(ctx) {
		_, _ = removeImages(ctx, r.client, false, func(names []string) bool { return slices.Contains(old, names[0]) })
	}
}

// markImages records that the run's containers use their images. A sweep builds its image once, and needs it for hours.
func (r *run) markImages(ctx context.Context) {
	own := client.Filters{}.Add("label", labelRun+"="+r.labels[labelRun])
	containers, _ := r.client.ContainerList(ctx, client.ContainerListOptions{All: true, Filters: own})
	found, _ := r.client.ImageList(ctx, client.ImageListOptions{Filters: client.Filters{}.Add("label", labelImage)})
	for _, image := range found.Items {
		used := slices.ContainsFunc(containers.Items, func(c container.Summary) bool { return c.ImageID == image.ID })
		if used && len(image.RepoTags) > 0 {
			markUsed(ctx, r.client, image.RepoTags[0])
		}
	}
}

// markUsed sets a tag again, for which the daemon records the time. An image without one is merely never removed.
func markUsed(ctx context.Context, c *client.Client, tag string) {
	_, _ = c.ImageTag(ctx, client.ImageTagOptions{Source: tag, Target: tag})
}

// findOldImages applies oldImages to the images of each program in some repositories.
func findOldImages(ctx context.Context, c *client.Client, repositories []string, before time.Time) (old []string) {
	found, err := c.ImageList(ctx, client.ImageListOptions{Filters: client.Filters{}.Add("label", labelImage)})
	if err != nil || len(found.Items) <= keptImages {
		return nil
	}
	type program struct{ repository, name string }
	byProgram := map[program][]usedImage{}
	for _, image := range found.Items {
		tags := names(image)
		repository, _, _ := strings.Cut(tags[0], ":")
		isElsewhere := func(tag string) bool { return !strings.HasPrefix(tag, repository+":") }
		if !slices.Contains(repositories, repository) || slices.ContainsFunc(tags, isElsewhere) { // the user has tagged it
			continue
		}
		if about, err := c.ImageInspect(ctx, image.ID); err == nil {
			of := program{repository, image.Labels[labelImage]}
			byProgram[of] = append(byProgram[of], usedImage{tags[0], about.Metadata.LastTagTime})
		}
	}
	for _, all := range byProgram {
		old = append(old, oldImages(all, before)...)
	}
	return old
}

// A usedImage is an image's tag, and the time of its last markUsed or build. That is zero if the daemon omits it.
type usedImage struct {
	tag string
	at  time.Time
}

// oldImages returns the tags of the images that were last used before a time, except the latest few.
func oldImages(all []usedImage, before time.Time) (old []string) {
	all = slices.DeleteFunc(slices.Clone(all), func(i usedImage) bool { return i.at.IsZero() })
	slices.SortFunc(all, func(a, b usedImage) int { return b.at.Compare(a.at) })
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
