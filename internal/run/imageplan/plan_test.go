package imageplan

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster/crashpoint"
	"coup/internal/judge/imagetrial"
	"coup/internal/run/crashimage"
	"coup/internal/run/schedule"
	"coup/nemesis"
	"coup/nemesis/catalogue"
)

func runOf(t *testing.T, faults string, duration time.Duration) Run {
	all, err := catalogue.Parse(faults)
	require.NoError(t, err)
	return Run{Possible: true, Spec: schedule.Spec{Faults: all, Adaptive: true, Duration: duration}}
}

// Catches a search that passes after a third of its duration, because its images came to nothing.
func TestTimeThatImagesDoNotUseGoesBackToLiveCrashes(t *testing.T) {
	const budget = 2 * time.Minute
	for name, c := range map[string]struct {
		took, live time.Duration
		worthwhile bool
	}{
		"unusable": {time.Second, budget, false}, "slow": {budget, budget, false},
		"exhausted": {budget / 4, budget * 3 / 4, true}, "worthwhile": {budget - time.Second, 0, true},
	} {
		run, scope := runOf(t, "crash-point", 3*time.Minute), new(record.Scope)
		images := crashimage.Result{Counts: record.CrashImages{Took: c.took}, Worthwhile: c.worthwhile}
		h := New(run).HandOver(images, budget, scope)
		require.False(t, h.Follows(record.Violation), name)
		require.Equal(t, c.live > 0, h.Follows(record.Pass), name)
		if run.Continues = h; h != nil {
			h.Describe(scope)
			require.Equal(t, c.live, h.Duration, name)
			require.Equal(t, &images.Counts, scope.CrashImages, name)
			require.False(t, New(run).Records, name)
		}
	}
}

func TestLiveRateCountsTheHitsOfTheWorkload(t *testing.T) {
	hit := nemesis.Outcome{CrashPoint: &nemesis.CrashPoint{Hit: new(crashpoint.Hit)}}
	events := []nemesis.Event{{Outcome: hit, FirstStart: true}, {Outcome: hit}, {}, {Outcome: hit}}
	require.Equal(t, 0.5, New(runOf(t, "crash-point", time.Minute)).LiveRate(events,
		record.Timeline{Load: time.Second, Quiet: 5 * time.Second}, Window{}))
}

func TestAShortClusterSpendsTheTimeThatItsSearchOwes(t *testing.T) {
	run := runOf(t, "crash-point,kill-all", time.Minute)
	require.False(t, New(run).Records)
	run.Stops, run.Policy = true, Policy{After: AnyFailure, Owed: 40 * time.Second}
	require.True(t, New(run).Records)
	require.Equal(t, run.Owed, New(run).Budget(time.Minute, Window{}))
	require.Positive(t, New(run).Refund())
	require.False(t, New(run).EndsAt(checker.Failure{}))
}

func TestTheSecondClusterInheritsOnlyStateThatStillExists(t *testing.T) {
	state := t.TempDir()
	h := Handover{images: crashimage.Result{Suspects: []imagetrial.Suspect{
		{Outcome: imagetrial.ControlFailed, Outside: []string{state, state + "/gone"}},
		{Outcome: imagetrial.Recovered, Outside: []string{t.TempDir()}}}}}
	require.Equal(t, []string{state}, h.Inherited())
}

func TestAShortSearchOwesALargerShare(t *testing.T) {
	for duration, owed := range map[time.Duration]time.Duration{time.Minute: 0, 2 * time.Minute: 30 * time.Second,
		8 * time.Minute: 75 * time.Second, 80 * time.Minute: 10 * time.Minute} {
		require.Equal(t, owed, New(runOf(t, "crash-point,kill-all", duration)).Owed(0), duration)
	}
}
