package stray

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOnlyFilesThatMayHoldNewDataAreStray(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	require.NoError(t, err)
	since := time.Now().Add(-time.Hour)
	for name, content := range map[string]string{"store.log": "k1=5\n", "store.db": "CREATE TABLE items",
		"app.log": "the server is ready\n", "server.pid": "7\n", "removed": "k1=5\n", "old": "k1=5\n", "empty": ""} {
		file, err := os.Create(filepath.Join(dir, name))
		require.NoError(t, err)
		defer file.Close()
		_, err = file.WriteString(content)
		require.NoError(t, err)
	}
	require.NoError(t, os.Remove(dir+"/removed"))
	require.NoError(t, os.Chtimes(dir+"/old", time.Time{}, since.Add(-time.Hour)))
	files := slices.DeleteFunc(Open([]string{"/proc/self"}), func(f File) bool { return filepath.Dir(f.Path) != dir })
	for i := range files {
		files[i].Path = "/app/" + filepath.Base(files[i].Path)
	}
	require.ElementsMatch(t, []string{"/app/store.log", "/app/store.db"}, Changed(files, since))
}

func TestOnlyCoupsOwnFUSEMountsAreWithinReach(t *testing.T) {
	const mounts = "7 1 0:40 / / rw - fuse.fuse-overlayfs fuse-overlayfs rw\n71 7 0:41 / /data rw - fuse.coup coup rw\n"
	require.True(t, isOutside("pos:\t0\nmnt_id:\t7\nino:\t3\n", mounts))
	require.False(t, isOutside("pos:\t0\nmnt_id:\t71\nino:\t3\n", mounts))
}
