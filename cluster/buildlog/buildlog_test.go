package buildlog

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAFailedBuildIsQuotedAndKept(t *testing.T) {
	results := t.TempDir()
	output := "Step 1\n\x1b[91mraft/vote.go:12:3: undefined: lastTerm\x1b[0m\n" + strings.Repeat("noise\n", 50) + "the end\n"
	failed := errors.New("exit status 2")
	err := New().Record(WithResults(t.Context(), results), func(string) {}, func(w io.Writer) error {
		_, _ = io.WriteString(w, output)
		return failed
	})
	require.ErrorIs(t, err, failed)
	require.ErrorContains(t, err, ":\n    raft/vote.go:12:3: undefined: lastTerm\n    ...\n")
	require.ErrorContains(t, err, "the end")
	logs, _ := filepath.Glob(filepath.Join(results, "builds", "*.log"))
	require.Len(t, logs, 1)
	require.ErrorContains(t, err, logs[0])
	kept, err := os.ReadFile(logs[0])
	require.NoError(t, err)
	require.Equal(t, output, string(kept))
}
