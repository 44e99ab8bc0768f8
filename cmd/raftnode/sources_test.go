package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"
)

// from returns the settings that result from a command line and a configuration file with the given contents.
func from(t *testing.T, file string, line ...string) (settings, error) {
	name := filepath.Join(t.TempDir(), "raftnode.toml")
	require.NoError(t, os.WriteFile(name, []byte(file), 0o600))
	var f flags
	s := pflag.NewFlagSet("raftnode", pflag.ContinueOnError)
	f.register(s)
	require.NoError(t, s.Parse(append(line, "--insecure", "--config", name)))
	if err := fillIn(s); err != nil {
		return settings{}, err
	}
	return f.settings()
}

// Catches a setting that one of the sources does not support, or a wrong precedence among the sources.
func TestSources(t *testing.T) {
	const file = "id = \"n1\"\npeers = [\"n1=h1\", \"n2=h2\"]\ndata = \"/d\"\ntick = \"20ms\"\njoin = true\nelection-ticks = 30\n"
	s, err := from(t, file)
	require.NoError(t, err)
	require.Len(t, s.peers, 2)
	require.Equal(t, "/d", s.data)
	require.True(t, s.join)
	require.Equal(t, 30, s.raft.ElectionTicks)

	t.Setenv("RAFTNODE_ELECTION_TICKS", "40")
	t.Setenv("RAFTNODE_DATA", "/env")
	s, err = from(t, file, "--data", "/line")
	require.NoError(t, err)
	require.Equal(t, 40, s.raft.ElectionTicks, "the environment goes before the file")
	require.Equal(t, "/line", s.data, "the command line goes before all")

	t.Setenv("RAFTNODE_ELECTION_TICKS", "many")
	_, err = from(t, file)
	require.ErrorContains(t, err, "RAFTNODE_ELECTION_TICKS")
}

func TestMistakesInAFileAreNamed(t *testing.T) {
	for file, want := range map[string]string{
		"idd = \"n1\"":         `unknown setting "idd"`,
		"tick = 5":             "tick",
		"tick = [1]":           "a list must contain only strings",
		"id = ":                "raftnode.toml",
		"tick = 1.5":           "tick",
		"config = \"another\"": "unknown setting",
	} {
		_, err := from(t, file)
		require.ErrorContains(t, err, want, file)
	}
}

// Catches a data directory command that ignores the environment variables that configure the node.
func TestARemovedVariableIsNotIgnored(t *testing.T) {
	t.Setenv("RAFTNODE_AT_MAX_REIGN", "exit")
	require.ErrorContains(t, fillIn(pflag.NewFlagSet("", pflag.ContinueOnError)), "use RAFTNODE_AT_MAX_LEADER_TICKS")
}

func TestCommandsOnADirectoryReadTheEnvironment(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "missing")
	lines := [][]string{{"dump"}, {"restore", "--from", missing}, {"recover", "--accept-data-loss"}}
	for _, line := range lines {
		require.Equal(t, exitUsage, execute(t.Context(), line), line)
	}
	t.Setenv("RAFTNODE_DATA", missing)
	t.Setenv("RAFTNODE_ID", "n1")
	for _, line := range lines {
		require.Equal(t, exitFailure, execute(t.Context(), line), line)
	}
}
