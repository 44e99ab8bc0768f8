package plan

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/internal/run/runner"
	"coup/nemesis"
	"coup/nemesis/primitive"
)

// Catches a run that is rejected because a group has more faults than fit its duration, one that skips a fault that the
// user named, and one that leaves no time to retry a fault that found no leader.
func TestFaultsThatDoNotFitAreOmitted(t *testing.T) {
	many := stops(34)
	drawn := map[string]bool{}
	for seed := range uint64(40) {
		o := runner.Defaults()
		o.Seed, o.Duration = seed, 40*time.Second
		kept, left := stretch(&o, many, func(f nemesis.Fault) bool { return f.Name == "stop7" }, true, false)
		require.Len(t, kept, 8)
		require.Len(t, left, 26)
		require.True(t, slices.ContainsFunc(kept, func(f nemesis.Fault) bool { return f.Name == "stop7" }))
		require.NoError(t, o.Validate(kept))
		require.Equal(t, o.Duration, o.Overtime)
		for _, f := range kept {
			drawn[f.Name] = true
		}
	}
	require.Len(t, drawn, 34)
	few := runner.Defaults()
	kept, left := stretch(&few, many[:9], none, true, false)
	require.Equal(t, many[:9], kept)
	require.Empty(t, left)
}

// Catches a short run that is rejected with one seed and accepted with another, and one that lacks the most revealing
// fault.
func TestNoSeedRefusesAShortRun(t *testing.T) {
	many := append(stops(34), primitive.KillLeader)
	for duration := 3500 * time.Millisecond; duration < 13*time.Second; duration += 250 * time.Millisecond {
		refused := 0
		for seed := range uint64(40) {
			o := runner.Defaults()
			o.Seed, o.Duration = seed, duration
			kept, _ := stretch(&o, many, none, true, false)
			require.True(t, slices.ContainsFunc(kept, func(f nemesis.Fault) bool { return f.Name == "kill-leader" }))
			if o.Validate(kept) != nil {
				refused++
			}
		}
		require.Contains(t, []int{0, 40}, refused, duration)
		require.True(t, refused == 0 || duration < 5*time.Second, duration)
	}
}

func none(nemesis.Fault) bool { return false }

// stops returns count faults of the same class.
func stops(count int) (faults []nemesis.Fault) {
	for i := range count {
		faults = append(faults, nemesis.Fault{Name: fmt.Sprint("stop", i), Class: nemesis.ClassOther})
	}
	return faults
}

// Catches a run that is too short for all of its faults although the user did not set its duration, and one that
// ignores the requested duration or interval.
func TestFit(t *testing.T) {
	many := stops(40)
	for _, c := range []struct {
		faults             int
		duration, interval bool
		wantDuration       time.Duration
		wantInterval       time.Duration
		fits               bool
	}{
		{0, false, false, 60 * time.Second, 7 * time.Second, true},
		{6, false, false, 60 * time.Second, 7 * time.Second, true},
		{16, false, false, 75 * time.Second, 4500 * time.Millisecond, true},
		{16, true, false, 60 * time.Second, 3550 * time.Millisecond, true},
		{40, false, false, 183 * time.Second, 4500 * time.Millisecond, true},
		{40, true, false, 60 * time.Second, 2500 * time.Millisecond, false},
		{40, false, true, 283 * time.Second, 7 * time.Second, true},
		{16, true, true, 60 * time.Second, 7 * time.Second, false},
	} {
		for seed := range uint64(20) {
			o := runner.Defaults()
			o.Seed = seed
			faults, _ := stretch(&o, many[:c.faults], func(nemesis.Fault) bool { return true }, c.duration, c.interval)
			require.Len(t, faults, c.faults, "all were named")
			require.Equal(t, c.wantDuration, o.Duration, c)
			require.Equal(t, c.wantInterval, o.Interval, c)
			require.Equal(t, c.fits, o.Validate(faults) == nil, c)
		}
	}
}

// Catches a fault that ends before a slow system has elected a leader, so that no operation could succeed during it.
func TestPace(t *testing.T) {
	faults := []nemesis.Fault{{Name: "a", Class: nemesis.ClassOther}, {Name: "b", Class: nemesis.ClassOther}}
	o := runner.Defaults()
	require.False(t, slowDown(&o, 0))
	require.Equal(t, runner.Defaults(), o)
	stretch(&o, faults, none, false, slowDown(&o, 10*time.Second))
	require.NoError(t, o.Validate(faults))
	plan := o.Spec(faults).Plan()
	require.Len(t, plan, 2)
	for _, p := range plan {
		require.Greater(t, p.HealAt-p.At, 10*time.Second)
	}
	require.Greater(t, plan[1].At-plan[0].HealAt, time.Second)
}
