package testbed

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Catches a stored run that replays only after the user has edited its system file.
func TestOnlyTheSystemOfAStoredRunMayHaveFormerKeys(t *testing.T) {
	path := filepath.Join(t.TempDir(), "store.toml")
	for keys, want := range map[string]time.Duration{
		"start_timeout = '3m'":               3 * time.Minute,
		"start_timeout = '3m'\nready = '1m'": 3 * time.Minute,
		"start_timeout = '3m'\nready = '5m'": 5 * time.Minute,
	} {
		text := "start = ['sh']\nport = 5000\nclient = ['sh']\nstop = {signal = 'INT'}\n" + keys
		require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
		s, err := new(Testbed).FindRecordedSystem(path)
		require.NoError(t, err)
		require.Equal(t, want, s.Traits().Start)
		_, err = new(Testbed).FindSystem(path)
		require.ErrorContains(t, err, "there is no key start_timeout")
	}
}
