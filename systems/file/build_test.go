package file

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster/buildlog"
)

// Catches a compiler's message that is cut to the last line, and warnings that are lost.
func TestTheOutputOfAProgramsBuildIsKept(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	results := t.TempDir()
	build := func(script string) (*System, error) {
		s, err := Read(write(t, "start = ['kv']\nclient = ['sh']\n[program]\nkv = ['sh', '-c', '"+script+"']"))
		require.NoError(t, err)
		_, err = s.Program(buildlog.WithResults(t.Context(), results), "")
		return s, err
	}
	_, err := build(`printf "kv.c:%d: wrong\n" 7; seq 100; false {program}`)
	require.ErrorContains(t, err, "kv.c:7: wrong")
	require.ErrorContains(t, err, filepath.Join(results, "builds"))
	s, err := build("echo deprecated; cp /bin/sh {program}")
	require.NoError(t, err)
	require.Equal(t, "deprecated\n", string(s.BuildLog()))
}

func TestAComposeProjectIsFreshUnlessItSharesSomething(t *testing.T) {
	for keys, preexisting := range map[string]bool{
		"compose = 'compose.yaml'":                    false,
		"compose = 'compose.yaml'\nshared = ['data']": true,
		"project = 'shop'":                            true,
	} {
		s, err := Read(write(t, "client = ['sh']\n"+keys))
		require.NoError(t, err)
		require.Equal(t, preexisting, s.Traits().Preexisting(), keys)
	}
	_, err := Read(write(t, "client = ['sh']\nproject = 'shop'\nshared = ['data']"))
	require.ErrorContains(t, err, "only to a compose file")
}
