package testbed

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/systems/file"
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

func TestFormerKeysAreConvertedWhereverTheNodesRun(t *testing.T) {
	path := filepath.Join(t.TempDir(), "store.toml")
	text := "start = ['sh']\nport = 5000\nclient = ['sh']\nstart_timeout = '3m'"
	require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
	var atEndpoints, inPods Testbed
	atEndpoints.Endpoints.Writers = []string{"http://127.0.0.1:5000"}
	inPods.Pods.Pods.Labels = "app=store"
	for name, on := range map[string]*Testbed{"endpoints": &atEndpoints, "pods": &inPods} {
		s, err := on.FindRecordedSystem(path)
		require.NoError(t, err, name)
		require.NotNil(t, s.Traits().Attached, name)
		_, err = on.FindSystem(path)
		require.ErrorContains(t, err, "there is no key start_timeout", name)
	}
}

func TestTheUpgradeOfAStoredRunMayHaveFormerKeys(t *testing.T) {
	dir := t.TempDir()
	const text = "start = ['sh']\nport = 5000\nclient = ['sh']\n"
	first, next := filepath.Join(dir, "first.toml"), filepath.Join(dir, "next.toml")
	require.NoError(t, os.WriteFile(first, []byte(text), 0o644))
	require.NoError(t, os.WriteFile(next, []byte(text+"start_timeout = '3m'\nbroken = ['corrupt']"), 0o644))
	s, err := new(Testbed).FindRecordedSystem(first)
	require.NoError(t, err)
	_, err = s.(*file.System).Upgrade(t.Context(), next)
	require.NoError(t, err)
	broken, _ := s.(*file.System).UpgradeRules(next)
	require.Equal(t, []string{"corrupt"}, broken)
}
