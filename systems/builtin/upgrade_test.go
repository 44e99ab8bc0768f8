package builtin_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/systems"
	"coup/systems/builtin"
)

// An invalid upgrade target is rejected before anything starts, with a one-line error. Catches a run that continues
// with its current binary, or with another system's.
func TestUpgrade(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(path, []byte(text), 0o755))
		return path
	}
	program := write("program", "#!/bin/sh\n")
	first := write("first.toml", "start = [\"./program\"]\nclient = [\"true\"]\n")
	next := write("next.toml", "start = [\"./program\", \"--next\"]\nclient = [\"true\"]\n")
	port := write("port.toml", "start = [\"./program\"]\nclient = [\"true\"]\nport = 4200\n")
	for _, c := range []struct{ system, to, wrong string }{
		{"etcd", program, ""},
		{"etcd", "etcd@v9", `"v9" is not a valid version`},
		{"etcd", "nats@v2.15.3", "not a version of etcd"},
		{"etcd@v3.6.12", "etcd@v3.6.12", "run etcd@v3.6.12 from the start"},
		{"nats@v2.10.22", "nats@v2.10.22", "from the start"},
		{"hashicorp", "hashicorp@latest", `"latest" is not a valid version`},
		{"etcd", "etcdd", "etcdd"},
		{"raftnode", filepath.Join(dir, "none"), "no raftnode binary"},
		{first, next, ""},
		{first, program, ""},
		{first, filepath.Join(dir, "none.toml"), "no such file"},
		{first, port, "must have the port"},
	} {
		system, err := builtin.Find(c.system)
		require.NoError(t, err)
		found, err := systems.Upgrade(t.Context(), system, c.to)
		if c.wrong != "" {
			require.ErrorContains(t, err, c.wrong, "%s to %s", c.system, c.to)
			require.NotContains(t, err.Error(), "\n")
			continue
		}
		require.NoError(t, err)
		require.Equal(t, program, found.Binary)
		if c.to == next {
			p, err := found.Software.Process(cluster.Launch{})
			require.NoError(t, err)
			require.Equal(t, []string{"--next"}, p.Arguments)
		}
	}
}
