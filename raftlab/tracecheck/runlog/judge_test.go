package runlog

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/raftnode/actionlog"
)

func TestParseAgreesWithTheStandardDecoder(t *testing.T) {
	lines, err := os.ReadFile("../../../raftnode/actionlog/testdata/example.ndjson")
	require.NoError(t, err)
	lines = append(lines, `{"kind":"start"}
{"kind":"start","node":"n1","color":1}
{"kind":"start","node":"n1"} 1
{"kind":"start","node":"n1","term":-1}
{"kind":"send","node":"n1"}

{"kind":"start","node":`...)
	for line := range bytes.Lines(lines) {
		var want actionlog.Action
		rejected := json.Unmarshal(line, &want)
		got, err := parse(line)
		require.Equal(t, rejected != nil, err != nil, "%s", line)
		if rejected == nil {
			require.Equal(t, want, got)
		}
	}
}

// Catches an action that is skipped or checked twice because a check saw only a part of its line.
func TestAGrowingLogIsCheckedLikeAWholeOne(t *testing.T) {
	const log = `{"number":1,"kind":"start","node":"n1","term":1}
{"number":2,"kind":"vote","node":"n1","term":2,"vote":"n2"}
{"number":3,"kind":"vote","node":"n1","term":2,"vote":"n3"}
`
	dir := t.TempDir()
	path := filepath.Join(dir, "nodes", "n1", "actions.ndjson")
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
	growing := new(follower)
	for length := range len(log) + 1 {
		require.NoError(t, os.WriteFile(path, []byte(log[:length]), 0o600))
		got, err := growing.Judge(dir, time.Time{}, nil, nil, nil)
		require.NoError(t, err)
		want, err := new(follower).Judge(dir, time.Time{}, nil, nil, nil)
		require.NoError(t, err)
		require.Equal(t, want, got)
		require.Equal(t, length == len(log), len(got.Broken) == 1)
	}
}
