package stray

import (
	"errors"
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
	isLog := map[string]bool{}
	for _, c := range Changed(files, since) {
		isLog[c.Path] = c.Log
	}
	require.Equal(t, map[string]bool{"/app/store.log": false, "/app/store.db": false, "/app/app.log": true}, isLog)
}

func TestOnlyAFileThatTheNodeReadsAgainIsReadBack(t *testing.T) {
	const text = "set the key k1 to 5\n"
	read := func(path string) error { _, err := os.ReadFile(path); return err }
	leave := func(string) error { return nil }
	replace := func(path string) error {
		return errors.Join(os.Remove(path), os.WriteFile(path, []byte("the server is ready\n"), 0o644))
	}
	for _, c := range []struct {
		name, file string
		restart    func(path string) error
		want       bool
	}{
		{"data that looks like a log", "store.log", read, true},
		{"a log", "app.log", leave, false},
		{"a rotated log", "app.log", replace, false},
		{"data", "store.db", read, true},
		{"replaced data", "store.db", replace, true},
		{"a trace", "trace.bin", leave, false},
	} {
		files := []File{{Path: "/app/" + c.file, Local: filepath.Join(t.TempDir(), c.file)}}
		loss := time.Now().Add(-time.Minute)
		written := loss.Add(-time.Minute)
		require.NoError(t, os.WriteFile(files[0].Local, []byte(text), 0o644))
		require.NoError(t, os.Chtimes(files[0].Local, written, written))
		earlier := Changed(files, time.Time{})[0]
		if earlier.Accessed.IsZero() {
			t.Skip("the file system has no access times")
		}
		require.NoError(t, c.restart(files[0].Local))
		require.Equal(t, c.want, Changed(files, time.Time{})[0].ReadBack(earlier, loss), c.name)
	}
}

func TestOnlyCoupsOwnFUSEMountsAreWithinReach(t *testing.T) {
	const mounts = "7 1 0:40 / / rw - fuse.fuse-overlayfs fuse-overlayfs rw\n71 7 0:41 / /data rw - fuse.coup coup rw\n"
	require.True(t, isOutside("pos:\t0\nmnt_id:\t7\nino:\t3\n", mounts))
	require.False(t, isOutside("pos:\t0\nmnt_id:\t71\nino:\t3\n", mounts))
}
