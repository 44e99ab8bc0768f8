package builtin

import (
	"debug/buildinfo"
	"os"
	"runtime/debug"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches a run of an old version that actually tests a newer one, because other modules require it.
func TestAnOldVersionIsWhatRunsOutside(t *testing.T) {
	if os.Getenv("COUP_OUTSIDE") == "" {
		t.Skip("compiles a server, with modules from a proxy: set COUP_OUTSIDE=1")
	}
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	system, err := Find("hashicorp@v1.3.7")
	require.NoError(t, err)
	program, err := system.Program(t.Context(), "")
	require.NoError(t, err)
	built, err := buildinfo.ReadFile(program)
	require.NoError(t, err)
	require.True(t, slices.ContainsFunc(built.Deps, func(m *debug.Module) bool {
		return m.Path == "github.com/hashicorp/raft" && m.Replace != nil && m.Replace.Version == "v1.3.7"
	}))
}
