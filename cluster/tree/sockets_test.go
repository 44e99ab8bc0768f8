//go:build linux

package tree

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyTheSystemsServicesStayReachable(t *testing.T) {
	for path, stays := range map[string]bool{"/run/nscd/socket": true, "/run/systemd/resolve/io.systemd.Resolve": true,
		"/run/systemd/userdb/io.systemd.DynamicUser": true, "/var/lib/sss/pipes/nss": true, "/tmp/run/nscd/socket": false,
		"/run/postgresql/.s.PGSQL.5432": false, "/run/mysqld/mysqld.sock": false, "/run/systemd/private": false} {
		require.Equal(t, stays, systemService.MatchString(path), path)
	}
}
