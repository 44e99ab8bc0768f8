package schedule

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/nemesis"
	"coup/nemesis/catalogue"
)

func TestFaultsWithTheFewestTurnsFollowTheRequiredOnes(t *testing.T) {
	faults, err := catalogue.Parse("kill-leader,pause-isolated-leader,kill-node,torn-write,jump-clock,split,one-way")
	require.NoError(t, err)
	order := func(turns map[string]int) (first []string) {
		a := newAdaptive(Spec{Seed: 1, Faults: faults, Nodes: 3, Adaptive: true, Duration: time.Minute, Turns: turns,
			Required: []string{"kill-leader"}}, Run{})
		for range 5 {
			first, a.required = append(first, a.nextEpisode(0)[0].Fault), nil
		}
		return first
	}
	usual := order(nil)
	require.NotContains(t, usual, "one-way")
	got := order(map[string]int{"kill-leader": 3, "pause-isolated-leader": 3, "kill-node": 3, "torn-write": 2,
		"jump-clock": 1})
	require.ElementsMatch(t, []string{"split", "one-way"}, got[1:3])
	require.Equal(t, []string{"kill-leader", usual[1], "jump-clock"}, []string{got[0], got[3], got[4]})
}

func TestTheWindowsOfASoakReachEveryFault(t *testing.T) {
	faults, err := catalogue.Parse("kill-leader,pause-isolated-leader,kill-node,torn-write,jump-clock,split,one-way")
	require.NoError(t, err)
	var previous Schedule
	reached := map[string]bool{}
	for seed := range uint64(len(faults)) {
		a := newAdaptive(Spec{Seed: seed, Faults: faults, Nodes: 3, Adaptive: true, Duration: time.Minute, Shuffle: true},
			Run{})
		Continue(a, previous)
		fault := a.nextEpisode(0)[0].Fault
		a.backlog.played(fault)
		reached[fault], previous = true, a
	}
	require.Len(t, reached, len(faults))
}

// Catches short runs that all inject the same faults, because their essentials take the whole duration.
func TestUntriedFaultsFollowSlowEssentialsButDoNotProlongTheRun(t *testing.T) {
	faults, err := catalogue.Parse("isolate-leader,split")
	require.NoError(t, err)
	a := newAdaptive(Spec{Seed: 1, Faults: faults, Nodes: 3, Adaptive: true, Duration: time.Minute,
		EssentialsFrom: time.Minute, Overtime: time.Minute, Turns: map[string]int{"isolate-leader": 2}}, Run{})
	a.duties = nil
	a.Healed(a.lane, nemesis.Event{}, nemesis.Event{End: 55 * time.Second})
	require.Equal(t, "split", a.nextEpisode(55 * time.Second)[0].Fault)
	require.True(t, a.Over(time.Minute, true))
}
