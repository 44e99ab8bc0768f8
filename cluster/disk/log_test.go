package disk

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches a log that grows without bound, and one that loses its newest lines.
func TestShorten(t *testing.T) {
	log := filepath.Join(t.TempDir(), "node.log")
	require.NoError(t, os.WriteFile(log, []byte("first\nsecond\nthird\nlast\n"), 0o644))
	require.NoError(t, Shorten(log, 100))
	require.NoError(t, Shorten(log, 20))
	text, err := os.ReadFile(log)
	require.NoError(t, err)
	require.Equal(t, "last\n", string(text))
}

// Catches a node's last log lines being lost because the log was shortened while it ran, or confused with those from
// before its restart.
func TestLinesAfterAMark(t *testing.T) {
	log := filepath.Join(t.TempDir(), "node.log")
	write := func(text string) {
		t.Helper()
		f, err := os.OpenFile(log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
		require.NoError(t, err)
		_, err = f.WriteString(text)
		require.NoError(t, err)
		require.NoError(t, f.Close())
	}
	begin := End(log)
	write(strings.Repeat("an old line\n", 100) + "old panic\n")
	require.Len(t, Lines(log, begin), 101)
	again := End(log)
	require.Equal(t, []string{""}, Lines(log, again))
	write("new\npanic\n")
	require.Equal(t, []string{"new", "panic"}, Lines(log, again))
	require.NoError(t, Shorten(log, 1000))
	require.Equal(t, []string{"new", "panic"}, Lines(log, again))
	require.NoError(t, Shorten(log, 15))
	require.Equal(t, []string{"panic"}, Lines(log, again))
}
