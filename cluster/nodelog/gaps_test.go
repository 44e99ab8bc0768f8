package nodelog

import (
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestGapsNameWhatWasNotSearched(t *testing.T) {
	run := fstest.MapFS{"nodes/n1/node.log": {}, "nodes/n1/logs/kernel.log": {}}
	require.Regexp(t, "no log to search.* n1", Gaps(run))
	run["nodes/n1/logs/file-server.log"] = &fstest.MapFile{Data: []byte("ready\n")}
	require.Empty(t, Gaps(run))
	run["nodes/n1/logs/kernel.log"].Data = []byte(Incomplete)
	require.Regexp(t, "did not report all exits", Gaps(run))
	run["nodes/n2/node.log"] = &fstest.MapFile{Data: []byte("ready\n")}
	require.Regexp(t, "not their log files", Gaps(run))
}
