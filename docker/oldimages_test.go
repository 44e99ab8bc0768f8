package docker

import (
	"context"
	"crypto/rand"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"
)

func TestOldImages(t *testing.T) {
	now := time.Now()
	loaded := func(minutes time.Duration, tag string) loadedImage {
		return loadedImage{tag, now.Add(-minutes * time.Minute)}
	}
	all := []loadedImage{loaded(500, "oldest"), loaded(400, "needed"), loaded(200, "old"),
		loaded(30, "recent"), loaded(2, "second"), loaded(1, "first"), {tag: "undated"}}
	require.Equal(t, []string{"old", "oldest"}, oldImages(all, now.Add(-imageGrace), []string{"needed"}))
	require.Empty(t, oldImages(all[:2], now, nil), "the newest stay, however old they are")
}

// The images have a name of their own, so that the test finds and removes no others.
func TestOldImagesAreFoundInDocker(t *testing.T) {
	c, ctx := needDocker(t), context.WithoutCancel(t.Context())
	program := "test" + strings.ToLower(rand.Text())
	var tags []string
	for build := range byte(5) {
		i := image{name: program, program: []byte{build}, architecture: "amd64", command: []string{"/" + program}}
		tag, err := i.ensure(ctx, c, t.Logf)
		require.NoError(t, err)
		t.Cleanup(func() { _, _ = c.ImageRemove(ctx, tag, client.ImageRemoveOptions{}) })
		tags = append(tags, tag)
	}
	require.Empty(t, findOldImages(ctx, c, []string{program}, time.Now().Add(-imageGrace), nil))
	old := findOldImages(ctx, c, []string{program}, time.Now().Add(time.Hour), tags[:1])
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
