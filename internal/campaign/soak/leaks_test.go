package soak

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/doubt"
	"coup/checker/growth"
	"coup/checker/record"
	"coup/internal/results/report"
)

var descriptorLeak = growth.Trend{Metric: growth.Files, Node: "n1",
	From: 10, To: 110, Excess: 100, Over: time.Minute}

// optional is a system like limited, whose user has not asked for its limits.
type optional struct{ limited }

func (optional) GrowthLimitsAreOptional() {}

func TestALeakDoesNotPass(t *testing.T) {
	k := soakDir(t, windowRecord{}, windowRecord{}, windowRecord{}) // killed just before its end
	course := report.Course{Width: time.Minute, Growth: growth.Log{Trends: []growth.Trend{descriptorLeak}}}
	require.NoError(t, course.Store(k.report.Dir))
	k.Resume = k.report.Dir
	ended, err := k.Run(t.Context(), t.Context())
	require.NoError(t, err)
	checked, err := Check(t.Context(), ended.Dir)
	require.NoError(t, err)
	for _, r := range []Report{ended, checked} {
		require.Equal(t, record.Inconclusive, r.Verdict)
		require.Len(t, r.Reasons, 1)
		require.Contains(t, r.Reasons[0].Waiver, "`files = 200` under `[max_growth]`")
	}
}

// Catches a cache that is called a leak although it needed only a little longer, and a soak that never ends.
func TestALeakExtendsTheSoakOnce(t *testing.T) {
	for duration, more := range map[time.Duration]time.Duration{time.Minute: time.Minute, time.Hour: warmUpTime} {
		k := &soaking{report: newReport("")}
		k.Options.Duration, k.report.Tested = duration, duration+time.Second
		k.extendForLeaks()
		require.Negative(t, k.left())
		k.course.Growth.Trends = []growth.Trend{descriptorLeak}
		k.extendForLeaks()
		require.Equal(t, more, k.left())
		require.True(t, k.watchesProcesses())
		k.report.Tested += more
		k.extendForLeaks()
		require.Zero(t, k.left())
		k.course.Growth.Trends = nil
		require.Empty(t, k.growthDoubts(), "it has leveled off")
	}
}

func TestADeclaredLimitMustBeChecked(t *testing.T) {
	t.Parallel()
	s := inProcessSoak(t, false) // its cluster cannot be measured
	declared := limited{s.System.(senile), 1 << 20}
	s.System, s.Options.Duration = declared, time.Millisecond
	ended, err := s.Run(t.Context(), t.Context())
	require.NoError(t, err)
	require.Equal(t, record.Inconclusive, ended.Verdict)
	require.Equal(t, doubt.UncheckedLimit, ended.Reasons[0].Doubt)
	require.Contains(t, ended.Reasons[0].Waiver, "remove `data` from `[max_growth]`")

	s.System = optional{declared}
	require.Empty(t, (&soaking{Soak: s}).growthDoubts())
}
