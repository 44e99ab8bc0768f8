package sweep

import (
	"reflect"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"coup/raftlab/sim"
)

// reachedOnce returns a sim.Reached with every counter set to 1.
func reachedOnce() (r sim.Reached) {
	of := reflect.ValueOf(&r).Elem()
	for _, field := range of.Fields() {
		field.SetInt(1)
	}
	return r
}

// Catches a sweep that passes although it never reached the states that it should test, and one that requires a rare
// state of too few runs.
func TestMissing(t *testing.T) {
	r := Result{Runs: Enough, Reached: sum(reachedOnce(), reachedOnce())}
	require.Equal(t, 2, r.Reached.Elections)
	require.Empty(t, r.Missing(true))

	r.Reached.SnapshotsResumed, r.Reached.DisksLost = 0, 0
	require.Empty(t, r.Missing(true), "100 runs can miss these by chance")
	r.Runs = 400
	require.Equal(t, []string{"snapshots resumed"}, r.Missing(true))
	r.Runs = 3000
	require.Equal(t, []string{"snapshots resumed", "disks lost"}, r.Missing(true))

	r.Runs = Enough
	r.Reached.SnapshotsInstalled, r.Reached.LeadersKilledInJoint = 0, 0
	require.Equal(t, []string{"snapshots installed", "leaders killed in joint"}, r.Missing(true))
	require.Empty(t, r.Missing(false), "other settings have other shares")
	r.Runs--
	require.Empty(t, r.Missing(true), "too few runs")
}

// Catches a requirement that correct nodes miss by chance too often.
func TestRequiredEventsAreSeldomMissedByChance(t *testing.T) {
	for runs := Enough; runs <= 3000; runs++ {
		var chance float64
		for _, event := range (Result{Runs: runs}).Missing(true) {
			chance += chanceOfMissing(event, runs)
		}
		require.Less(t, chance, 1.0/10_000, "%d runs", runs)
	}
}

// Catches a change to the simulator that makes an event unreachable, or so rare that users' sweeps would miss it.
func TestEventsAreAsFrequentAsAssumed(t *testing.T) {
	if testing.Short() {
		t.Skip("runs hundreds of simulations")
	}
	o := everything(1, 300)
	o.Ops = DefaultOps
	runsWith, totals := map[string]int{}, map[string]int{}
	r := Sweep(t.Context(), o, func(r Result) {
		for _, c := range Counters(r.Reached) {
			if c.Count > totals[c.Name] {
				runsWith[c.Name]++
			}
			totals[c.Name] = c.Count
		}
	})
	require.Empty(t, r.Failures)
	for event := range totals {
		assert.GreaterOrEqual(t, float64(runsWith[event])/float64(r.Runs), share(event), event)
	}
	for event := range infrequent {
		assert.Contains(t, totals, event)
	}
}
