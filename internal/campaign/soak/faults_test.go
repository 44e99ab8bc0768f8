package soak

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/internal/run/plan"
	"coup/internal/run/runner"
	"coup/nemesis"
	"coup/nemesis/catalogue"
)

// Catches a soak whose windows all have the same faults, one that never injects some faults, and one that chooses
// different faults when it is resumed.
func TestFaultTypesRotate(t *testing.T) {
	chosen, err := catalogue.Choose("network,process,disk,operator,split")
	require.NoError(t, err)
	soak := Soak{Window: time.Minute, Always: []string{"split"}}
	soak.Options, soak.Faults = runner.Defaults(), chosen.Faults()
	soak.Options.Duration = 20 * time.Minute
	room := soak.Options
	room.Duration = soak.Window
	require.Greater(t, len(soak.Faults), 2*plan.Slots(room, room.Interval))

	whole := rotation{soak: soak}
	var windows [][]nemesis.Fault
	for n := range 20 {
		faults := whole.of(n + 1)
		require.Len(t, faults, plan.Slots(room, room.Interval))
		for _, always := range []string{"split", "kill-leader"} {
			require.True(t, slices.ContainsFunc(faults, func(f nemesis.Fault) bool { return f.Name == always }), always)
		}
		room.Faults = nil
		require.NoError(t, room.Validate(faults))
		windows = append(windows, faults)
	}
	require.Len(t, whole.had, len(soak.Faults), "all kinds come")
	require.Empty(t, soak.LeftOut())
	require.NotEqual(t, nemesis.Names(windows[0]), nemesis.Names(windows[1]))

	later := rotation{soak: soak}
	require.Equal(t, nemesis.Names(windows[12]), nemesis.Names(later.of(13)), "a soak that went on has the same windows")

	soak.Options.Duration = 2 * time.Minute
	require.NotEmpty(t, soak.LeftOut())
}

func TestALongSoakLetsItsProcessesAge(t *testing.T) {
	s := Soak{Window: time.Minute}
	s.Options.Adaptive = true
	s.Options.Duration = 8 * time.Hour
	var err error
	s.Faults, err = catalogue.Parse("kill-leader,split,pause-leader,rolling-restart,combination,torn-write")
	require.NoError(t, err)
	require.Nil(t, s.faultsWhileAging(3*time.Hour))
	require.ElementsMatch(t, []string{"split", "pause-leader"}, nemesis.Names(s.faultsWhileAging(5*time.Hour)))
	require.Nil(t, s.faultsWhileAging(6*time.Hour))
	s.Options.Duration = 10 * time.Minute // the default
	require.NotEmpty(t, s.faultsWhileAging(6*time.Minute))
	s.Always = []string{"kill-leader"}
	require.Nil(t, s.faultsWhileAging(6*time.Minute))
}
