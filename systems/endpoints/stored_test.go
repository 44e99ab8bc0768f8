package endpoints

import (
	"fmt"
	"os"
	"path/filepath"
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

// Catches a namespace that stays on a server without a word, because its claim is damaged or of a later release.
func TestAnUnreadableClaimIsReported(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	const name = "coup_0123456789ab"
	require.NoError(t, remember(name, nil))
	dir, err := claimsDir()
	require.NoError(t, err)
	s, err := (&Environment{Writers: []string{"redis://127.0.0.1:16479"}}).System("")
	require.NoError(t, err)
	for _, text := range []string{`{"schema":1,`, `{"schema":99}`} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name+".json"), []byte(text), 0o600))
		var warning string
		s.warnf = func(format string, args ...any) { warning = fmt.Sprintf(format, args...) }
		_, err = s.leftovers(true)
		require.NoError(t, err)
		require.Contains(t, warning, "--leftover "+name)
	}
}
