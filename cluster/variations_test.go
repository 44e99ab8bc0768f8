package cluster

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

var twoSettings = Variations{"every": {"1000", "10", ""}, "every-tick": {"false", "true"}}

func TestASettingHasItsLastChoiceOrItsDefault(t *testing.T) {
	require.Empty(t, twoSettings.Flags(nil))
	require.Equal(t, "1000", twoSettings.Value("every", []string{"every-tick=true"}))
	require.Equal(t, []string{"--every="}, twoSettings.Flags([]string{"every=10", "every=", "every-tick=false"}))
}

func TestRandomChoicesCoverAllValuesAndKeepFixedOnes(t *testing.T) {
	seen := map[string]bool{}
	for seed := range uint64(50) {
		all := twoSettings.Choose(rand.New(rand.NewPCG(seed, 0)), nil)
		require.Equal(t, all[1:], twoSettings.Choose(rand.New(rand.NewPCG(seed, 0)), []string{"every=10"}))
		for _, choice := range all {
			require.NoError(t, twoSettings.Check(choice))
			seen[choice] = true
		}
	}
	require.Len(t, seen, 5)
}

// A regression test is a file from elsewhere, and its values reach the command line of a node.
func TestOnlyListedValuesCanBeChosen(t *testing.T) {
	for choice, want := range map[string]string{"every=5; reboot": "with one of", "every": "write every=VALUE",
		"often=10": "use one of every, every-tick"} {
		require.ErrorContains(t, twoSettings.Check(choice), want)
	}
	require.ErrorContains(t, Variations{}.Check("every=10"), "add [vary]")
}
