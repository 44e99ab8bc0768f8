package bisect

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/player"
	"coup/nemesis/script"
)

// scriptSearch returns a search in which a candidate fails if its scripts match all of some patterns.
func scriptSearch(faults []nemesis.Planned, needed ...string) *Search {
	s := newSearch(faults[len(faults)-1].ID, func(c Candidate) bool {
		var text string
		for _, p := range c.Faults {
			text += p.Fault + ": " + p.Script + "; "
		}
		return !slices.ContainsFunc(needed, func(part string) bool { return !regexp.MustCompile(part).MatchString(text) })
	})
	for i := range faults {
		faults[i].At = time.Duration(i) * 10 * time.Second
		faults[i].HealAt = faults[i].At + 2*time.Second
	}
	s.Recorded.Faults, s.Quick = faults, true
	s.CanPlay = func(script.Script) bool { return true }
	return s
}

func scriptIn(t *testing.T, r Result) string {
	s, ok := scriptOf(r)
	require.True(t, ok, "%+v", r.Smallest)
	return s.String()
}

func TestTheSearchRemovesTheStepsOfAScript(t *testing.T) {
	const text = "load burst; isolate leader as old; pause follower; wait 2s; heal; crash old; wait 1s; start old"
	s := scriptSearch([]nemesis.Planned{{ID: 1, Fault: player.ScriptFault, Script: text},
		{ID: 2, Fault: player.ScriptFault, Script: text}}, "crash old", "wait 2s")
	require.Equal(t, "choose leader as old; wait 2s; crash old", scriptIn(t, find(t, s)))
}

// Catches a cause that is confirmed because the one script that remains has the ID of the first suspect.
func TestTheScriptsOfAnyFaultsBecomeOne(t *testing.T) {
	s := scriptSearch([]nemesis.Planned{
		{ID: 1, Fault: "episode", Script: "isolate leader as x; wait 1s; pause x; resume x"},
		{ID: 2, Fault: "slow"},
		{ID: 3, Fault: "episode", Script: "hold leader; wait 3s"},
		{ID: 4, Fault: "episode", Script: "pause follower as x; wait 2s; crash x"},
	}, "isolate leader", "pause x", "crash x")
	found := find(t, s)
	require.Equal(t, "isolate leader as x; pause x; choose follower as x-2; crash x-2", scriptIn(t, found))
	summary := Summarize(checker.Failure{Suspects: []checker.Suspect{{ID: 4}}}, s.Recorded, found, nil)
	require.Equal(t, []int{1, 4}, summary.Kept())
	require.False(t, summary.Confirmed)
}

func TestStepsReplaceASimpleFaultOnlyIfTheyFail(t *testing.T) {
	faults := func() []nemesis.Planned { return []nemesis.Planned{{ID: 1, Fault: "slow"}, {ID: 2, Fault: "kill-all"}} }
	require.Equal(t, "crash all", scriptIn(t, find(t, scriptSearch(faults(), "all"))))

	compound := []nemesis.Planned{{ID: 1, Fault: "kill-all-syncing"}}
	require.Equal(t, "crash all", scriptIn(t, find(t, scriptSearch(compound, "-syncing|crash all"))))

	unsupported := scriptSearch(faults(), "all")
	unsupported.CanPlay = func(script.Script) bool { return false }
	for _, s := range []*Search{scriptSearch(faults(), "kill-all"), unsupported} {
		found := find(t, s)
		require.Equal(t, "kill-all", found.Smallest.Faults[0].Fault)
		_, ok := scriptOf(found)
		require.False(t, ok)
	}
}

func TestTheScriptOfAnEarlierFaultStandsInForASimplerOne(t *testing.T) {
	s := scriptSearch([]nemesis.Planned{{ID: 1, Fault: "kill-all"}}, "kill-all|kill-leader|crash all")
	s.Nodes = 3
	require.Contains(t, scriptIn(t, find(t, s)), "crash all")
}

func TestAMergedScriptDoesWhatTheScheduleDid(t *testing.T) {
	const second = time.Second
	merged, ok := merge([]nemesis.Planned{
		{ID: 1, Fault: "isolate-follower", Load: "burst", HealAt: second, State: &nemesis.State{Held: second, Writes: 900}},
		{ID: 2, Fault: "kill-node", Follows: 1, At: 2 * second, HealAt: 3 * second,
			State: &nemesis.State{Target: "follower", Delay: 123 * time.Millisecond, Held: second}},
		{ID: 3, Fault: "episode", At: 9 * second, Script: "remove leader; wait 1s; at 3s",
			State: &nemesis.State{Linger: 5 * second}},
	}, 0)
	require.True(t, ok)
	require.Equal(t, "load burst; isolate follower as lagging; wait until 900 writes; heal; load steady; wait 120ms; "+
		"crash lagging; wait 1s; start all; wait until all caught up; "+
		"remove leader as removed; wait 1s; wait 2s; add removed; wait 5s", merged.String())
}

// Catches a script that loses its last wait, because the search holds it for longer than a run of its file does.
func TestAMergedScriptIsHealedAsSoonAsItEnds(t *testing.T) {
	s := scriptSearch([]nemesis.Planned{{ID: 1, Fault: "pause-leader"}})
	merged := s.merges(s.Recorded)
	require.Len(t, merged, 1)
	require.True(t, merged[0].Faults[0].Brief)
}

func TestEveryEquivalentIsAScriptForAFault(t *testing.T) {
	for name, variants := range equivalents {
		_, exists := catalogue.Find(name)
		require.True(t, exists, name)
		require.LessOrEqual(t, len(variants), maxVariants)
		for variant := range variants {
			require.NotEmpty(t, stepsFor(nemesis.Planned{Fault: name}, variant), name)
		}
	}
}

// Catches a search that tries all parts of a script again after each step that it removes.
func TestALongScriptTakesFewRuns(t *testing.T) {
	var steps []string
	for i := range 24 {
		steps = append(steps, fmt.Sprintf("wait %dms", 101+i))
	}
	s := scriptSearch([]nemesis.Planned{{ID: 1, Fault: "episode", Script: strings.Join(steps, "; ")}},
		"102", "109", "115", "122")
	s.Jobs = 1
	found := find(t, s)
	require.Equal(t, "wait 102ms; wait 109ms; wait 115ms; wait 122ms", scriptIn(t, found))
	require.Less(t, found.Runs, 40)
}

// Catches a regression test that cannot pass on a slower machine than the one that has minimized it.
func TestARegressionTestAllowsForSlowWrites(t *testing.T) {
	for text, want := range map[string]string{
		"wait until 20 writes; wait until 600 writes within 16s": "wait until 20 writes; wait until 600 writes within 1m0s",
		"wait until 900 writes; wait until 900 writes":           "wait until 900 writes within 40s; wait until 900 writes within 40s",
		"wait until 600 writes within 2m0s":                      "wait until 600 writes within 2m0s",
		"wait until leader took 500 snapshots":                   "wait until leader took 500 snapshots",
	} {
		require.Equal(t, want, patient(script.MustParse(text)).String())
	}
}
