package crashpoint

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestACallIsArmedByItsDistanceFromNow(t *testing.T) {
	var c Coverage
	c.Avoid([]string{"mkdir avoided"})
	withNode(t, c.NextCall(2, Before), func(t *testing.T, n *testNode) {
		defer n.powerOff()
		n.proceeds(Mkdir, "log")
		n.proceeds(Rmdir, "log")
		n.proceeds(Mkdir, "avoided")
		require.Empty(t, n.start(Rmdir, "other"))
		require.Equal(t, "rmdir other", n.Do(t.Context(), Request{}).Hit.Point)
	})
}

func TestSituationsAreAddedToAFileOfVersion2AndSteerTheNextRun(t *testing.T) {
	path := filepath.Join(t.TempDir(), "coverage.json")
	require.NoError(t, os.WriteFile(path, []byte(`{"version": 2, "builds": [{"id": ""}], "points": {
		"mkdir log": {"seen": {"load": 1}, "hits": {"names": 1}, "builds": {"": 1}}}}`), 0o644))
	c, err := OpenBuild(path, "")
	require.NoError(t, err)
	seen := map[string]int{"mkdir log": 1, "rmdir log": 1, "unlink log": 1, "create log": 1, "write log": 1}
	c.CollectIn(Restarted, Report{Seen: seen})
	c.CollectIn(Reconnected, Report{Seen: seen})
	for range 20 {
		c.CollectIn(Restarted, Report{Hit: &Hit{Point: "unlink log", Mode: After}})
	}
	require.NoError(t, c.Save())

	c, err = OpenBuild(path, "")
	require.NoError(t, err)
	require.NotContains(t, c.Summary().NeverHit, "mkdir log")
	armed := func(s Situation) map[Mode]int {
		counts, rng := map[Mode]int{}, rand.New(rand.NewPCG(1, 1))
		for range 200 {
			counts[c.RareIn(s, []Mode{After, Torn}, rng).Points["unlink log"]]++
		}
		return counts
	}
	require.Zero(t, armed(Restarted)[After])
	require.Less(t, 2*armed(Restarted)[Torn], armed(Reconnected)[Torn])
}

func TestAnUncommonCallIsNoneOfTheFrequentOnes(t *testing.T) {
	c := new(Coverage)
	c.Saw(Load, map[string]int{"write log": 5000, "fsync log": 2000, "rename snapshot": 10})
	require.Equal(t, Plan{Any: Stall, Skip: 2, Except: map[string]bool{"write log": true, "fsync log": true}},
		c.NextUncommonCall(2, Stall))
}
