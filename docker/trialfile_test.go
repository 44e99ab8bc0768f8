package docker

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
)

func TestOnlyARecentTrialInTheSameSettingIsUsed(t *testing.T) {
	path := filepath.Join(t.TempDir(), "cache", "trial.json")
	found := []cluster.Capability{{Name: disks, OK: true}}
	require.Nil(t, loadTrial(path, "root"))

	require.NoError(t, storeTrial(path, storedTrial{"root", time.Now(), found}))
	require.Equal(t, found, loadTrial(path, "root"))
	require.Nil(t, loadTrial(path, "another user"))

	require.NoError(t, storeTrial(path, storedTrial{"root", time.Now().Add(-2 * trialLifetime), found}))
	require.Nil(t, loadTrial(path, "root"))

	require.NoError(t, os.WriteFile(path, []byte(`{"setting": "root"`), 0o644))
	require.Nil(t, loadTrial(path, "root"))
}

// Catches an hour of runs without power loss, after one trial timed out.
func TestATrialThatMayHaveFailedByChanceIsNotStored(t *testing.T) {
	without := func(name string, optional bool) []cluster.Capability {
		return []cluster.Capability{{Name: "engine", OK: true}, {Name: name, Optional: optional}}
	}
	require.False(t, isRepeatable(without("node", false), true))
	require.False(t, isRepeatable(without(clocks, true), true))
	require.False(t, isRepeatable(without(disks, true), true))
	require.True(t, isRepeatable(without(disks, true), false))
	require.True(t, isRepeatable(without("netem", true), true))
}

// Catches a trial that is repeated in every run, and one that is used although the program has changed.
func TestAStoredTrialIsNotRepeatedInDocker(t *testing.T) {
	needDocker(t)
	content, err := os.ReadFile(built.agent)
	require.NoError(t, err)
	program := filepath.Join(t.TempDir(), "coup")
	require.NoError(t, os.WriteFile(program, content, 0o755))
	e := Environment{Agent: program, TrialFile: filepath.Join(t.TempDir(), "trial.json")}
	setting, err := e.trialSetting(t.Context(), program)
	require.NoError(t, err)
	invented := []cluster.Capability{{Name: "invented", OK: true}}
	require.NoError(t, storeTrial(e.TrialFile, storedTrial{setting, time.Now(), invented}))
	require.Equal(t, invented, e.tryUnlessStored(t.Context(), program))

	require.NoError(t, os.Chtimes(program, time.Time{}, time.Now().Add(time.Minute)))
	found := e.tryUnlessStored(t.Context(), program)
	require.Equal(t, "engine", found[0].Name)
	if !isRepeatable(found, checkMountPrivilege() == nil) {
		t.Skip("this daemon lacks a capability, so its trials are not stored")
	}
	setting, err = e.trialSetting(t.Context(), program)
	require.NoError(t, err)
	require.Equal(t, found, loadTrial(e.TrialFile, setting))
}
