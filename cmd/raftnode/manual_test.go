//go:build unix

package main

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/raftnode/api"
)

// Catches a manual that names nonexistent commands or flags, or that omits an error type or a phase.
func TestManualIsUpToDate(t *testing.T) {
	b, err := os.ReadFile("../../docs/node/operations.md")
	require.NoError(t, err)
	onKeys, err := os.ReadFile("../../docs/node/keys.md")
	require.NoError(t, err)
	manual := string(b) + string(onKeys)
	keys := newKeys(t)
	files := keys.of(t, "n1")
	inPlace := strings.NewReplacer("n1.pem", files[1], "n1.key", files[3], "ca.pem", keys.ca, "gossip.key", keys.gossip)
	commands := 0
	for line := range strings.Lines(manual) {
		line, example := strings.CutPrefix(strings.TrimSuffix(line, "\n"), "    raftnode ")
		if !example {
			continue
		}
		commands++
		fields := strings.Fields(line)
		if strings.HasPrefix(fields[0], "--") {
			_, err := parseExactly(inPlace.Replace(line))
			require.NoError(t, err, line)
			continue
		}
		c, rest, err := newRoot().Find(fields)
		require.NoError(t, err, line)
		require.True(t, c.HasParent(), line)
		require.NoError(t, c.ParseFlags(rest), line)
		require.NoError(t, c.ValidateArgs(c.Flags().Args()), line)
		for _, arg := range c.Flags().Args() {
			_, err := parseMember("", arg)
			require.NoError(t, err, line)
		}
	}
	require.Greater(t, commands, 15)
	routes, err := os.ReadFile("../../docs/node/api.md")
	require.NoError(t, err)
	named := regexp.MustCompile("(?m)^\\| `[A-Z]+ /.*\\| `([^`|]+)` \\|$").FindAllStringSubmatch(string(routes), -1)
	require.Greater(t, len(named), 10)
	for _, row := range named {
		c, rest, err := newRoot().Find(strings.Fields(row[1]))
		require.NoError(t, err)
		require.True(t, c.HasParent(), "raftnode has no command %s, which is named in raftnode/server/routes.go", row[1])
		for _, flag := range rest {
			require.NotNil(t, c.Flags().Lookup(strings.TrimPrefix(flag, "--")), row[1])
		}
	}
	for _, p := range []api.Phase{api.PhaseBlank, api.PhaseFounded, api.PhaseJoining, api.PhaseOutside,
		api.PhaseMember, api.PhaseRemoved} {
		require.Contains(t, manual, "| `"+string(p)+"` |")
	}
}
