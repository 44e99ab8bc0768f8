package file

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/internal/testing/fakecluster"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/maintenance"
	"coup/systems"
)

func withMaintenance(t *testing.T, keys string) (*System, error) {
	path := filepath.Join(t.TempDir(), "store.toml")
	require.NoError(t, os.WriteFile(path, []byte("start = ['x']\nclient = ['x']\n[maintenance]\n"+keys), 0o644))
	return Read(path)
}

func TestInvalidMaintenance(t *testing.T) {
	for keys, want := range map[string]string{
		`a = {}`:                                     "exactly one",
		`a = {request = "a", command = ["a"]}`:       "exactly one",
		`a = {request = "a", on = "oldest"}`:         "neither leader nor follower",
		`a = {request = "a", timeout = "1h"}`:        "not a duration",
		`a = {request = "a", min_nodes = -1}`:        "not a number of nodes",
		`a = {request = "a", workloads = ["sets"]}`:  "no workload",
		`a = {command = ["{dir}"]}`:                  "{dir}",
		`a = {command = ["a"], argument = "b"}`:      "only to a request",
		`a = {operation = "a"}`:                      "workloads is missing",
		`a = {operation = "a", workloads = ["set"]}`: "no maintenance operations",
		`"a+b" = {request = "a"}`:                    "not valid",
		`split = {request = "a"}`:                    "already has a meaning",
	} {
		_, err := withMaintenance(t, keys)
		require.ErrorContains(t, err, want, keys)
	}
}

func TestSelectingMaintenance(t *testing.T) {
	s, err := withMaintenance(t, "backup.command = ['b']\nsnapshot.request = 'c'\n"+
		"trim = {request = 't', workloads = ['log']}")
	require.NoError(t, err)
	choose := func(list string, onRequest bool) []nemesis.Fault {
		chosen, err := catalogue.Choose(list, systems.Faults(s)...)
		require.NoError(t, err)
		chosen, err = chosen.FitMaintenance("registers", onRequest)
		require.NoError(t, err)
		return chosen.Faults()
	}
	require.Equal(t, []string{"backup", "snapshot"}, maintenance.Among(choose("default", false)))
	require.Equal(t, []string{"backup"}, maintenance.Among(choose("default,-snapshot", false)))
	require.Equal(t, []string{"backup"}, maintenance.Among(choose("default,backup", true)))
	require.Empty(t, maintenance.Among(choose("all", false)))
	require.NotContains(t, nemesis.Names(choose("default,-kill", false)), "backup+idle-kill")

	plain, err := catalogue.Parse("default,-maintenance")
	require.NoError(t, err)
	require.Equal(t, nemesis.Names(plain), nemesis.Names(choose("default,-maintenance", false)))
	require.Equal(t, nemesis.Names(plain), nemesis.Names(choose("default", true)))
	_, err = catalogue.Parse("maintenance")
	require.ErrorContains(t, err, "declares no maintenance")
}

func TestAnOperationCanNeedSeveralNodes(t *testing.T) {
	s, err := withMaintenance(t, `move = {request = "m", min_nodes = 2}`)
	require.NoError(t, err)
	operations := func(list string, nodes int) []string {
		chosen, err := catalogue.Choose(list, systems.Faults(s)...)
		require.NoError(t, err)
		faults, _, err := chosen.On(fakecluster.New(nodes))
		require.NoError(t, err)
		return maintenance.Among(faults)
	}
	require.Empty(t, operations("default", 1))
	require.NotEmpty(t, operations("default", 2))
	require.NotEmpty(t, operations("move+load", 1), "a replay names the faults of its run")
}
