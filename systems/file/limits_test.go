package file

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/systems"
)

func TestDeclaredLimits(t *testing.T) {
	declare := func(keys string) (*System, error) {
		path := filepath.Join(t.TempDir(), "store.toml")
		require.NoError(t, os.WriteFile(path, []byte("start = [\"x\"]\nclient = [\"x\"]\n"+keys), 0o644))
		return Read(path)
	}
	s, err := declare("max_value_size = 8192\nmax_clock_offset = \"500ms\"")
	require.NoError(t, err)
	require.Equal(t, 500*time.Millisecond, s.Traits().MaxClockOffset)
	require.NoError(t, systems.CheckLimits(s, systems.Settings{ValueSize: 8192}))
	require.ErrorContains(t, s.Check(systems.Settings{ValueSize: 8193}), "up to 8192 bytes")
	for _, wrong := range []string{"max_value_size = -1", "max_value_size = 3", `max_clock_offset = "soon"`} {
		_, err := declare(wrong)
		require.ErrorContains(t, err, wrong[:14])
	}
}
