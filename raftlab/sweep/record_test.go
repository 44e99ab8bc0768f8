package sweep

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/nemesis"
	"coup/raftlab/scenario"
	"coup/systems/raftnode"
)

// The operations of every workload are recorded in the scenario language, so that a failure can be minimized. Catches
// lines that cannot be replayed, and clients whose writes are not recorded.
func TestEveryWorkloadIsTakenDown(t *testing.T) {
	for _, w := range raftnode.Workloads() {
		name := w.Name()
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			script, failure := Options{Seeds: 1, MinNodes: 3, MaxNodes: 3, Ops: 200, Workload: name,
				Faults: []nemesis.Fault{}}.Record(t.Context(), 1)
			require.Nil(t, failure)
			_, err := scenario.Parse(name, strings.Join(script, "\n"))
			require.NoError(t, err)
			require.True(t, slices.ContainsFunc(script, func(line string) bool {
				return strings.HasPrefix(line, "client write ")
			}))
			r := scenario.Replay(script, scenario.Options{})
			require.Empty(t, r.Check, r.Text)
		})
	}
}
