//go:build linux

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches a command in the manual that does not work as described. testdata/manual.txt lists all of them in a
// meaningful order. They run exactly as printed in the manual, because the hosts are addresses in a private network.
func TestManualIsPlayed(t *testing.T) {
	story, err := os.ReadFile("testdata/manual.txt")
	require.NoError(t, err)
	commands := 0
	for _, page := range []string{"operations.md", "api.md"} {
		text, err := os.ReadFile("../../docs/node/" + page)
		require.NoError(t, err)
		for line := range strings.Lines(string(text)) {
			line, example := strings.CutPrefix(line, "    ")
			line, _, _ = strings.Cut(strings.TrimSpace(line), "  ") // a comment may follow
			program, _, _ := strings.Cut(line, " ")
			if !example || !strings.Contains(" raftnode curl head go ", " "+program+" ") {
				continue
			}
			commands++
			require.Contains(t, string(story), line, "testdata/manual.txt lacks a command of docs/node/%s", page)
		}
	}
	require.Greater(t, commands, 35)
	if testing.Short() {
		t.Skip("it takes a minute")
	}
	t.Parallel()
	apart := []string{"--user", "--map-root-user", "--net", "--mount", "--propagation", "private"}
	needs := append(apart, "sh", "-c", "ip link && curl --version")
	if out, err := exec.Command("unshare", needs...).CombinedOutput(); err != nil {
		t.Skipf("no network of its own can be had, or there is no ip or curl: %v %s", err, out)
	}
	self, err := filepath.Abs(os.Args[0])
	require.NoError(t, err)
	play := exec.Command("unshare", append(apart, "bash", "testdata/manual.sh", "testdata/manual.txt", t.TempDir())...)
	play.Env = append(os.Environ(), asNode+"=1", "RAFTNODE="+self)
	out, err := play.CombinedOutput()
	require.NoError(t, err, "%s", out)
}
