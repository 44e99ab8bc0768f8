package runner

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/internal/namespace"
	"coup/systems"
	"coup/systems/raftnode"
)

// Catches a second run on the same containers that reports the first run's values as never written.
func TestRunsOnTheSameContainersHaveKeysOfTheirOwn(t *testing.T) {
	prefix := func(system systems.System, at int64) string {
		s := Setup{System: system}
		s.IsolateKeys(time.UnixMilli(at))
		return s.Options.KeyPrefix
	}
	running := systems.Attach(raftnode.System{}, cluster.Attachment{Containers: []string{"a"}})
	require.NotEqual(t, prefix(running, 1), prefix(running, 2))
	require.NotEmpty(t, namespace.Of(prefix(running, 1)))
	require.Empty(t, prefix(raftnode.System{}, 1))

	replay := Setup{System: raftnode.System{}, Options: Options{KeyPrefix: prefix(running, 1)}}
	replay.IsolateKeys(time.UnixMilli(1))
	require.Empty(t, replay.Options.KeyPrefix, "new nodes need no schema of the run's own")
}
