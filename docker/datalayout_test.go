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
	// Directories end in a slash. moved lists those that lead into a replaced working directory.
	for name, c := range map[string]struct{ workDir, image, added, changed, open, volumes, links, moved string }{
		"new directory": {workDir: "/", added: "/data/ /data/n1/ /data/n1/wal", open: "/data/n1/wal", volumes: "/data"},
		"directory of the image": {workDir: "/", image: "/var/lib/db/wal/ /var/lib/db/archive/",
			added: "/var/lib/db/wal/1", open: "/var/lib/db/wal/1", volumes: "/var/lib/db"},
		"file in the root": {workDir: "/", image: "/var/", added: "/store.log", open: "/store.log",
			volumes: "/coup-work", links: "/bin /var"},
		"siblings with placeholders": {workDir: "/app", image: "/app/wal/.keep /app/archive/.keep", added: "/app/wal/1",
			open: "/app/wal/1", volumes: "/app"},
		"siblings beside the program": {workDir: "/app", image: "/app/server /app/archive/.keep",
			added: "/app/wal/ /app/wal/1", open: "/app/wal/1", volumes: "/coup-work", links: "/app/server",
			moved: "app/archive app/wal"},
		"siblings in the root": {workDir: "/", image: "/wal/ /archive/ /tmp/", added: "/wal/1", open: "/wal/1",
			volumes: "/coup-work", links: "/bin /tmp", moved: "archive wal"},
		"closed file":                        {workDir: "/", added: "/data/ /data/db /tmp/ /tmp/scratch", volumes: "/data"},
		"no file yet":                        {workDir: "/app", image: "/app/", volumes: "/app"},
		"a volume would contain the program": {workDir: "/", image: "/app/server", added: "/app/db", open: "/app/db"},
		"data beside a setting": {workDir: "/", image: "/srv/kv/config.ini", added: "/srv/kv/db /srv/kv/wal/ /srv/kv/wal/1",
			open: "/srv/kv/db /srv/kv/wal/1", volumes: "/srv/kv"},
		"seed": {workDir: "/app", image: "/app/server /app/db/store", changed: "/app/db/store", open: "/app/db/store",
			volumes: "/app/db"},
		"seed in the working directory": {workDir: "/db", image: "/db/store", changed: "/db/store", open: "/db/store",
			volumes: "/db"},
		"a volume would contain a script": {workDir: "/", image: "/app/lib/kv.py", added: "/app/db", open: "/app/db"},
		"settings of a package":           {workDir: "/", image: "/etc/kv/ini", added: "/etc/kv/db", open: "/etc/kv/db"},
		"no data": {workDir: "/app", image: "/app/server", open: "/app/server /var/log/a",
			added: "/var/ /var/log/ /var/log/a /app/server.pid /app/__pycache__/ /app/__pycache__/a.pyc"},
	} {
		v := containerView{root: t.TempDir(), workDir: c.workDir, added: map[string]bool{}, open: strings.Fields(c.open)}
		for file := range strings.FieldsSeq("/bin/sh " + c.image + " " + c.added) {
			require.NoError(t, os.MkdirAll(filepath.Dir(v.root+file), 0o755))
			if !strings.HasSuffix(file, "/") {
				require.NoError(t, os.WriteFile(v.root+file, []byte("content"), 0o644))
			}
		}
		_ = os.Chmod(v.root+"/app/server", 0o755) // not every image has it
		for file := range strings.FieldsSeq(c.changed) {
			v.added[file] = false
		}
		for file := range strings.FieldsSeq(c.added) {
			v.added[filepath.Clean(file)] = true
		}
		layout := layoutOf([]containerView{v, v}, containerView.dirsInUse)
		if len(layout.volumes) == 0 {
			layout = layoutOf([]containerView{v, v}, containerView.likelyDirs)
		}
		require.Equal(t, c.volumes, layout.String(), name)
		var links, moved []string
		for _, entry := range layout.entries {
			if entry.Linkname != "" {
				links = append(links, entry.Linkname)
			}
		}
		for _, redirect := range layout.redirects {
			moved = append(moved, redirect.Name)
		}
		require.Equal(t, c.links, strings.Join(links, " "), name)
		require.Equal(t, c.moved, strings.Join(moved, " "), name)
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
	made := image{name: "plain", program: built.node, architecture: runtime.GOARCH, command: []string{"/plain"}}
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
