package docker

import (
	"context"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/cluster/nodes"
	"coup/internal/testing/fakenode"
)

func TestWhichDirectoriesBecomeVolumes(t *testing.T) {
	for _, c := range []struct{ workDir, added, open, volumes, links string }{
		{"/", "/data /data/n1 /data/n1/wal", "/data/n1/wal", "/data", ""},
		{"/", "/var/empty/db", "/var/empty/db", "/var/empty", ""},
		{"/", "/store.log", "/store.log", "/coup-work", "/app /var"},
		{"/app", "/app/db /app/wal /app/wal/1", "/app/db /app/wal/1", "/app/wal, /coup-work", "/app/server /app/wal"},
		{"/", "/app/db", "/app/db", "", ""}, // a volume would contain the program
		{"/app", "/var/log /var/log/a", "/app/server /var/log/a", "", ""},
	} {
		v := containerView{root: t.TempDir(), workDir: c.workDir, added: map[string]bool{}, open: strings.Fields(c.open)}
		for _, file := range append([]string{"/app/server", "/var/empty"}, strings.Fields(c.added)...) {
			require.NoError(t, os.MkdirAll(filepath.Join(v.root, file), 0o755))
			v.added[file] = strings.Contains(" "+c.added+" ", " "+file+" ")
		}
		var layout dataLayout
		layout.add(v)
		require.Equal(t, c.volumes, layout.String(), c.open)
		var targets []string
		for _, link := range layout.links {
			targets = append(targets, link.Linkname)
		}
		require.Equal(t, c.links, strings.Join(targets, " "), c.open)
	}
}

// plainImage is an image without a volume, whose program keeps its files in its working directory.
type plainImage struct {
	fakenode.System
	image string
}

func (plainImage) Traits() cluster.Traits { return cluster.Traits{Containers: true, Port: 8080} }

func (s plainImage) Process(cluster.Launch) (cluster.Process, error) {
	return cluster.Process{Image: s.image, Arguments: []string{"--listen-http", ":8080", "--data", "."},
		LineBuffered: true}, nil
}

// Catches a missing fsync that passes because the image has no volume, and a terminal that containers do not get.
func TestAnImageWithoutAVolumeLosesPowerInDocker(t *testing.T) {
	engine := needDocker(t)
	program, err := os.ReadFile(built.node)
	require.NoError(t, err)
	made := image{name: "plain", program: program, architecture: runtime.GOARCH, command: []string{"/plain"}}
	tag, err := made.ensure(t.Context(), engine, func(string, ...any) {})
	require.NoError(t, err)
	t.Cleanup(func() { _, _ = engine.ImageRemove(context.Background(), tag, client.ImageRemoveOptions{}) })
	c := startSoftware(t, plainImage{image: tag}, cluster.Options{Nodes: 1, LoseUnsynced: true})
	if !c.disks.isLocal() {
		t.Skip("this machine cannot cut the power of containers")
	}
	require.Empty(t, write(t, c.Nodes()[0], "file=synced&sync=yes"))
	require.Empty(t, write(t, c.Nodes()[0], "file=unsynced"))
	require.NoError(t, c.On("n1", "cut", func(n *nodes.Node[*node]) error { return n.Host.cutPower(t.Context(), nil) }))
	files, err := c.Files(t.Context(), "n1")
	require.NoError(t, err)
	require.Contains(t, files, workDirName+"/synced")
	require.NotContains(t, files, workDirName+"/unsynced")

	require.NoError(t, c.Collect(t.Context(), true))
	require.NoFileExists(t, filepath.Join(c.Options.Dir, "nodes/n1/data", workDirName, "etc"), "it leads to this machine's")
	found, err := inspect(t.Context(), engine, c.All()[0].Host.id)
	require.NoError(t, err)
	require.True(t, found.Config.Tty)
	output, _ := c.All()[0].Host.log.recent(t.Context(), c.All()[0].Host.life.begun)
	require.Contains(t, output, "node  begins")
}
