package wire

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestErrorsThatLockOnlyCoupOut(t *testing.T) {
	require.Equal(t, Login, PostgreSQLClass("08P01", "password authentication failed"))
	require.Equal(t, Full, PostgreSQLClass("08P01", "no more connections allowed (max_client_conn)"))
	require.Equal(t, Unavailable, PostgreSQLClass("08P01", "query_wait_timeout"))
	require.True(t, IsOwnLimit(`too many connections for role "app" (53300)`))
	require.False(t, IsOwnLimit("sorry, too many clients already (53300)"))
}
