package endpoints

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/internal/testing/stored"
)

// Catches a release that overlooks the namespace that a killed run of an earlier one has left on a server.
func TestAStoredClaimNamesItsLeftover(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	cache, err := os.UserCacheDir()
	require.NoError(t, err)
	require.NoError(t, stored.Unpack("df6e438-endpoints.tar.gz", cache))
	s, err := (&Environment{Writers: []string{"redis://127.0.0.1:16479"}}).System("")
	require.NoError(t, err)
	names, err := s.leftovers(true)
	require.NoError(t, err)
	require.Equal(t, []string{"coup_bf5d265cf56c"}, names)
}
