package file

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCodeFindsScriptsAndArchives(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "lib"), 0o755))
	var want []string
	for _, name := range []string{"app.jar", "imported.py", "lib/raft.jar", "node.conf", "server.py", "unrelated.conf"} {
		want = append(want, filepath.Join(dir, name))
		require.NoError(t, os.WriteFile(want[len(want)-1], nil, 0o644))
	}
	s := &System{dir: dir, Environment: map[string]string{"CLASSPATH": "app.jar:lib/*"},
		Start: []string{"sh", "-c", "exec python3 server.py --config=" + want[3] + " {data}"}}
	before, files := s.Code()
	require.Equal(t, want[:5], files)
	s.Start[2] += " --sync"
	after, _ := s.Code()
	require.NotEqual(t, before, after)
}
