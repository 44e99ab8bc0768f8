//go:build linux

package tree

import (
	"net"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestOnlyTheSystemsServicesStayReachable(t *testing.T) {
	for path, stays := range map[string]bool{"/run/nscd/socket": true, "/run/systemd/resolve/io.systemd.Resolve": true,
		"/run/systemd/userdb/io.systemd.DynamicUser": true, "/var/lib/sss/pipes/nss": true, "/tmp/run/nscd/socket": false,
		"/run/postgresql/.s.PGSQL.5432": false, "/run/mysqld/mysqld.sock": false, "/run/systemd/private": false} {
		require.Equal(t, stays, systemService.MatchString(path), path)
	}
}

// Catches a server that stays reachable because its first thread has another working directory than the listening one.
func TestARelativeSocketIsFoundInTheDirectoryOfAnyThread(t *testing.T) {
	runtime.LockOSThread() // the thread ends with the test
	if err := unix.Unshare(unix.CLONE_FS); err != nil {
		t.Skip("a thread cannot have its own directory: ", err)
	}
	dir := realPath(t.TempDir())
	require.NoError(t, os.Chdir(dir))
	server, err := net.Listen("unix", "relative")
	require.NoError(t, err)
	defer server.Close()
	require.Contains(t, listServerSockets(), filepath.Join(dir, "relative"))
}
