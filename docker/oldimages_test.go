package docker

import (
	"context"
	"crypto/rand"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"

	"coup/docker/buildcontext"
)

func TestOldImages(t *testing.T) {
	now := time.Now()
	used := func(minutes time.Duration, tag string) usedImage {
		return usedImage{tag, now.Add(-minutes * time.Minute)}
	}
	all := []usedImage{used(500, "oldest"), used(200, "old"), used(30, "recent"), used(3, "third"), used(2, "second"),
		used(1, "first"), {tag: "undated"}}
	require.Equal(t, []string{"old", "oldest"}, oldImages(all, now.Add(-imageGrace)))
	require.Empty(t, oldImages(all[:keptImages], now), "the latest stay, however old they are")
}

// The images have a name of their own, so that the test finds and removes no others.
func TestOldImagesAreFoundInDocker(t *testing.T) {
	c, ctx := needDocker(t), context.WithoutCancel(t.Context())
	program := "test" + strings.ToLower(rand.Text())
	var tags []string
	for _, build := range []byte{0, 1, 2, 3, 4, 0} { // the first one is used again
		path := filepath.Join(t.TempDir(), program)
		require.NoError(t, os.WriteFile(path, []byte{build}, 0o600))
		i := image{name: program, program: path, architecture: "amd64", command: []string{"/" + program}}
		tag, err := i.ensure(ctx, c, t.Logf)
		require.NoError(t, err)
		t.Cleanup(func() { _, _ = c.ImageRemove(ctx, tag, client.ImageRemoveOptions{}) })
		tags = append(tags, tag)
		if build == 1 { // an image from a Dockerfile has two names
			_, err = c.ImageTag(ctx, client.ImageTagOptions{Source: tag, Target: tag + "-kept"})
			require.NoError(t, err)
			t.Cleanup(func() { _, _ = c.ImageRemove(ctx, tag+"-kept", client.ImageRemoveOptions{}) })
		}
	}
	repositories := []string{"coup/" + program}
	require.Empty(t, findOldImages(ctx, c, repositories, time.Now().Add(-imageGrace)))
	old := findOldImages(ctx, c, repositories, time.Now().Add(time.Hour))
	require.ElementsMatch(t, tags[1:3], old)

	other, err := Environment{}.begin(ctx, program)
	require.NoError(t, err)
	defer other.end()
	_, _, err = createNetwork(ctx, c, program, other.labels)
	require.NoError(t, err)
	defer func() { require.NoError(t, removeNetwork(ctx, c, program)) }()
	own := run{client: c, labels: map[string]string{labelRun: "own"}}
	require.False(t, own.isAlone(ctx))
}

func TestImagesFromDockerfilesCanBecomeOld(t *testing.T) {
	repository, _, _ := strings.Cut(buildcontext.Tag("0123"), ":")
	require.Contains(t, ownRepositories, repository)
	require.Equal(t, labelImage, buildcontext.Label)
}
