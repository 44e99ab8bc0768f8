package file

import (
	"os"
	"path/filepath"
	"strings"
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
	s, err := declare("max_value_size = 8192\nmax_clock_offset = \"500ms\"\nfile_system = \"xfs\"")
	require.NoError(t, err)
	require.Equal(t, 500*time.Millisecond, s.Traits().MaxClockOffset)
	require.Equal(t, "xfs", s.Traits().FileSystem)
	require.NoError(t, systems.CheckLimits(s, systems.Settings{ValueSize: 8192}))
	require.ErrorContains(t, s.Check(systems.Settings{ValueSize: 8193}), "up to 8192 bytes")
	for _, wrong := range []string{`expected_errors = [" "]`, `accepted_doubts = ["undecided"]`,
		"max_value_size = -1", "max_value_size = 3", `max_clock_offset = "soon"`,
		`file_system = "btrfs"`, `optional_logs = ["logs/a.log"]`, `optional_logs = ["["]`} {
		_, err := declare(wrong)
		require.ErrorContains(t, err, strings.Fields(wrong)[0])
	}
}
