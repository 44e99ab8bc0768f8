package runner

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/internal/results/rundir"
	"coup/systems"
)

type scriptedSystem struct {
	*systems.Server
	script string
}

func (s scriptedSystem) Code() (string, []string) { return "python3", []string{s.script} }

func TestCoverageFollowsTheBuild(t *testing.T) {
	results := t.TempDir()
	system := scriptedSystem{&systems.Server{SystemName: "store"}, filepath.Join(results, "server.py")}
	info := rundir.Info{Program: &rundir.Program{SHA256: "python"}}
	build := func(script string) systemBuild {
		require.NoError(t, os.WriteFile(system.script, []byte(script), 0o644))
		require.NoError(t, os.Chtimes(system.script, time.Time{}, time.Now().Add(-time.Hour)))
		return identifyBuild(system, info)
	}
	// Earlier releases named the file by the SHA-256 of "store  python".
	dir := filepath.Join(results, "crash-points")
	require.NoError(t, os.Mkdir(dir, 0o755))
	for name, point := range map[string]string{"store-fe2344b26cba.json": "mkdir a", "store-000000000000.json": "mkdir b"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name),
			[]byte(`{"version":1,"points":{"`+point+`":{"seen":{"load":1},"hits":{"names":1}}}}`), 0o644))
	}
	seen := map[string]int{"mkdir a": 1, "mkdir b": 1}
	for _, step := range []struct {
		script         string
		hitByOtherOnly []string
	}{{"first", []string{"mkdir b"}}, {"second", []string{"mkdir a", "mkdir b"}}, {"first", []string{"mkdir b"}}} {
		coverage, err := build(step.script).openCoverage(results)
		require.NoError(t, err)
		coverage.Saw("load", seen)
		s := coverage.Summary()
		require.Equal(t, step.hitByOtherOnly, s.NeverHit)
		require.Equal(t, step.hitByOtherOnly, s.HitInOtherBuilds)
		require.Contains(t, string(listCrashPoints(s)), "hit only in another build\tmkdir b\n")
		require.NoError(t, coverage.Save())
		require.Equal(t, filepath.Join(dir, "store.json"), coverage.Path())
	}
}
