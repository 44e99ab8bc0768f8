package generator

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"coup/nemesis/script"
)

func fullPalette(nodes int) Palette {
	return Palette{Nodes: nodes, Failover: time.Second, Forms: script.Forms, Operations: []string{"compact"},
		KillsAny: true, FailsCalls: true}
}

func withSpares(nodes, spares int) Palette {
	p := fullPalette(nodes)
	p.Spares = spares
	return p
}

func episodes(p Palette, count int) (all []script.Script) {
	for seed := range uint64(count) {
		p.Seed = seed / 10
		all = append(all, Episode(p, rand.New(rand.NewPCG(seed, 0))))
	}
	return all
}

// A run stores its episodes as text.
func TestEveryEpisodeIsAValidScript(t *testing.T) {
	palettes := []Palette{fullPalette(3), fullPalette(5), withSpares(3, 2), withSpares(4, 1), withSpares(5, 1),
		{Nodes: 1, Failover: time.Second, Forms: []script.Form{script.Crash, script.Hold}},
		{Nodes: 3, Failover: time.Second, Forms: []script.Form{script.Remove, script.Hold}}}
	for _, p := range palettes {
		for _, s := range episodes(p, 1000) {
			parsed, err := script.Parse(s.String())
			require.NoError(t, err, s.String())
			require.Equal(t, s, parsed)
			require.Less(t, s.Length(), time.Minute)
		}
	}
}

func TestAnEpisodeDependsOnlyOnItsSeeds(t *testing.T) {
	require.Equal(t, episodes(fullPalette(5), 20), episodes(fullPalette(5), 20))
}

func TestEveryKindOfFaultOccurs(t *testing.T) {
	all := episodes(fullPalette(3), 300)
	for _, k := range kinds {
		assert.True(t, slices.ContainsFunc(all, func(s script.Script) bool { return s.Has(k.form) }), k.form)
	}
}

func TestSomeEpisodesDelayTheTransferToAReturningVictim(t *testing.T) {
	delayed := 0
	for _, s := range episodes(fullPalette(3), 500) {
		if s.Has(script.HoldTransfer) {
			delayed++
			assert.Regexp(t, `hold (victim|\w+ as victim);.*hold transfer to victim;.*release;`, s.String())
		}
	}
	require.Greater(t, delayed, 20)
}

func TestAnEpisodeEndsWithTheTestOfAMajorityAndThenOfAllNodes(t *testing.T) {
	const tests = `require write; partition \S*minority( except victim; \w+ victim)?; require catch-up; (.*; )?heal; ` +
		`(.*; )?require catch-up$`
	for _, s := range append(episodes(fullPalette(5), 300), episodes(withSpares(3, 2), 300)...) {
		assert.Regexp(t, tests, s.String())
	}
}

func TestAnEpisodeHasOnlyTheFormsOfItsPalette(t *testing.T) {
	for _, k := range kinds {
		p := fullPalette(5).Without(k.form)
		switch k.form {
		case script.Isolate: // deposing a leader isolates it too
			p = p.Without(script.AwaitLeader)
		case script.Maintain:
			p.Operations = nil
		}
		for _, s := range episodes(p, 200) {
			require.False(t, s.Has(k.form), "%s: %s", k.form, s)
		}
	}
}

func TestOnlyOneFollowerIsKilledUnlessAnyNodeMayBe(t *testing.T) {
	p := fullPalette(3)
	p.KillsAny = false
	for _, s := range episodes(p, 500) {
		for _, step := range s.Steps {
			if step.Name == victim {
				require.Equal(t, script.Selector{script.Follower}, step.Nodes, s.String())
			} else if step.Form == script.Crash || step.Form == script.CrashAt {
				require.Contains(t, []string{victim, script.Follower}, step.Nodes.String(), s.String())
			}
		}
	}
}

// Catches a burst that goes on after the writes that it was for, which takes the CPU time of other clusters.
func TestABurstEndsWithinASecondOrWithItsWrites(t *testing.T) {
	bursts := 0
	for _, s := range episodes(fullPalette(3), 1000) {
		var bursting bool
		var lasted time.Duration
		for _, step := range s.Steps {
			if bursting {
				lasted += step.After
			}
			require.Less(t, lasted, time.Second, s.String())
			if step.Form == script.SetLoad {
				bursting, lasted = step.Load == "burst", 0
			}
			if bursting && step.Form == script.SetLoad {
				bursts++
			}
		}
		require.False(t, bursting, s.String())
	}
	require.Greater(t, bursts, 500)
}

// Catches a script that waits beyond the end of the run, and so never gets to its tests.
func TestALongAbsenceFitsIntoTheRun(t *testing.T) {
	longest := func(left time.Duration) (wait time.Duration) {
		p := withSpares(3, 2)
		p.Left = left
		for _, s := range episodes(p, 300) {
			for _, step := range s.Steps {
				if step.Form == script.Wait {
					wait = max(wait, step.Time)
				}
			}
		}
		return wait
	}
	require.Greater(t, longest(0), 14*time.Second)
	require.Equal(t, longest(0), longest(time.Minute))
	require.InDelta(t, 9*time.Second, longest(16*time.Second), float64(1500*time.Millisecond))
	require.Less(t, longest(10*time.Second), longAbsence)
}

func TestEveryChangeOfRolesOverlapsOtherFaults(t *testing.T) {
	all := episodes(withSpares(3, 2), 1000)
	isRace := func(form script.Form) bool { return form == script.Race } // it may leave no majority for the final tests
	for _, form := range slices.DeleteFunc(slices.Concat(script.Changes, script.Preparations), isRace) {
		for _, fault := range []script.Form{script.Isolate, script.Crash, script.StallAt, script.AwaitWrites} {
			both := func(s script.Script) bool { return s.Has(form) && s.Has(fault) }
			assert.True(t, slices.ContainsFunc(all, both), "%s with %s", form, fault)
		}
	}
}

func TestAnEpisodeHasNoMoreSparesThanItsPalette(t *testing.T) {
	for spares := range 3 {
		for _, s := range episodes(withSpares(3, spares), 300) {
			made := s.Filter(func(i int) bool { return slices.Contains(script.Spares, s.Steps[i].Form) }).Size()
			require.True(t, min(1, spares) <= made && made <= spares, s.String())
		}
	}
}
