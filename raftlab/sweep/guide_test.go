package sweep

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches an outdated guide. When the simulator changes how it derives settings from a seed, the guide's seeds no
// longer reach the rare states. `go run ./raftlab/sweep/guide` writes a new guide.
func TestTheGuideLeadsToRareStates(t *testing.T) {
	o := everything(guidedOneIn*1000, 80)
	o.KeepGoing = true
	states := map[bool]int{}
	for _, o.Free = range []bool{false, true} {
		o.Shape = func(seed uint64) Run { return o.Draw(guidedOneIn*seed + guidedOneIn - 1) }
		r := Sweep(t.Context(), o, nil)
		require.Empty(t, r.Failures)
		states[o.Free] = r.States
	}
	t.Log(states)
	require.Greater(t, states[false], states[true]*115/100, "a new guide leads to 22 % more, and any seeds to none")
}

// Catches an unguided run that changes with the guide, and a guided run that is identical to its model.
func TestOneSeedInFourGoesByTheGuide(t *testing.T) {
	o, free := everything(0, 0), everything(0, 0)
	free.Free = true
	for seed := range uint64(40) {
		run, own := o.Draw(seed).Options, free.Draw(seed).Options
		if seed%4 != 3 {
			require.Equal(t, own, run)
			continue
		}
		model := free.Draw(run.Like).Options
		require.NotZero(t, run.Like)
		require.Equal(t, model.Trouble, run.Trouble)
		require.Equal(t, model.Nodes, run.Nodes)
		require.Equal(t, seed, run.Seed)
		require.Contains(t, run.Repeat, " --like ")
	}
}
