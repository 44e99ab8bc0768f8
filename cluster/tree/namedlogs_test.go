//go:build linux

package tree

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/cluster/nodelog"
)

func TestALogThatAnArgumentNamesIsFound(t *testing.T) {
	kept := t.TempDir()
	log := filepath.Join(t.TempDir(), "server.log")
	require.NoError(t, os.WriteFile(log, []byte("old\n"), 0o644))
	logs := nodelog.NewRecorder(kept, 1, time.Now())
	announceLogs(cluster.Process{Arguments: []string{"--logfile=" + log}}, logs)
	require.NoError(t, os.WriteFile(log, []byte("old\nnew\n"), 0o644))
	logs.Close()
	_, files := nodelog.Recent(kept, LogFile, time.Time{})
	require.Equal(t, [][]string{{"new"}}, files)
}
