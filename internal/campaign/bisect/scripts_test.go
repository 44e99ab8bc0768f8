package bisect

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/nemesis"
)

func TestTheSearchRemovesTheStepsOfAScript(t *testing.T) {
	const text = "load burst; isolate leader as old; pause follower; wait 2s; heal; crash old; wait 1s; start old"
	recorded := Candidate{Faults: []nemesis.Planned{{ID: 1, Fault: nemesis.ScriptFault, Script: text},
		{ID: 2, Fault: nemesis.ScriptFault, Script: text}}}
	search := Search{Recorded: recorded, Suspects: []int{2}, Nodes: 3, Tries: 1, Jobs: 1,
		Tested: func(Candidate, Outcome, Result) {},
		Run: func(_ context.Context, c Candidate, _ time.Duration) (Outcome, error) {
			fails := len(c.Faults) > 0 && strings.Contains(c.Faults[0].Script, "crash old") &&
				strings.Contains(c.Faults[0].Script, "wait 2s")
			return Outcome{Failed: fails, Rounds: 1}, nil
		}}
	result, err := search.Find(t.Context())
	require.NoError(t, err)
	file := scriptFile("A write\nwas lost", "lost-write", result.Smallest)
	require.Equal(t, "# A write was lost\n# signature: lost-write\nchoose leader as old\nwait 2s\ncrash old\n", file)
}
