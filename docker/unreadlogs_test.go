package docker

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/stretchr/testify/require"

	"coup/cluster/nodelog"
)

// Catches a pass although a `broken` message may be in a log file that an ordinary user cannot follow, and a doubt
// about a container that has no such file.
func TestALogFileThatWasNotFollowedIsALossInDocker(t *testing.T) {
	y := newContainerFixture(t)
	name := y.start("unread", container.HostConfig{Mounts: []mount.Mount{{Type: mount.TypeVolume, Target: "/kept"}}})
	write := func(dir, file, text string) {
		require.NoError(t, upload(t.Context(), y.engine, name, dir, map[string][]byte{file: []byte(text)}))
	}
	lost := func(optional ...string) string {
		b := &instance{engine: y.engine, id: name, node: "n1", runDir: t.TempDir(), life: &execution{},
			optionalLogs: optional}
		b.recordUnreadLogs(t.Context())
		text, _ := os.ReadFile(filepath.Join(b.runDir, "nodes/n1", nodelog.LostFile))
		return string(text)
	}
	write("/kept", "raft.log", "\x00\x00\x00\x05a b c")
	require.Empty(t, lost())
	write("/kept", "server.log", "the server has started\n")
	require.Regexp(t, "/kept/server.log.*sudo.*optional_logs", lost())
	require.Empty(t, lost("server.log"))
	write("/", "logs/errors", "the index is broken\n")
	require.Contains(t, lost("server.log"), "/logs/errors")
}
