package runner

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/internal/disktrace"
	"coup/nemesis"
)

func imageSetupFor(t *testing.T, duration time.Duration, value string, others ...nemesis.Fault) Setup {
	search, _ := nemesis.Find(nemesis.CrashPointSearch)
	if value != "" {
		var err error
		search, err = search.Value.With(value)
		require.NoError(t, err)
	}
	s := Setup{Options: Defaults(), Faults: append(others, search), Observer: Silent{}}
	s.Options.Environment, s.Options.Adaptive, s.Options.Duration = "netns", true, duration
	return s
}

func TestWhichRunsUseCrashImages(t *testing.T) {
	other, _ := nemesis.Find("kill-all")
	require.True(t, imageSetupFor(t, time.Minute, "").planImages().sole)
	require.False(t, imageSetupFor(t, time.Minute, "running").planImages().firstStart)
	require.NotNil(t, imageSetupFor(t, 2*time.Minute, "", other).planImages().recording)
	require.Nil(t, imageSetupFor(t, time.Minute, "", other).planImages().recording)
	require.Nil(t, imageSetupFor(t, time.Hour, "live").planImages().recording)
	replay := imageSetupFor(t, time.Hour, "")
	replay.Options.Schedule = []nemesis.Planned{}
	require.Nil(t, replay.planImages().recording)
}

type recorded = disktrace.Environment

type recordedCluster struct {
	cluster.Cluster
	recorded
}

func TestAFullTraceLeavesMoreTimeToLiveCrashes(t *testing.T) {
	s := imageSetupFor(t, 3*time.Minute, "")
	r := &running{Setup: s, images: s.planImages(), cluster: recordedCluster{}, clock: time.Now().Add(-time.Minute)}
	require.Equal(t, 3*time.Minute, r.liveDuration(), "nothing is recorded")
	trace := r.images.recording.NewTrace("n1", filepath.Join(t.TempDir(), "trace"))
	defer trace.Remove()
	require.Equal(t, time.Minute, r.liveDuration())
	r.images.recording.Limit = 1 << 20
	trace.Append(disktrace.Entry{Kind: disktrace.Write, Data: make([]byte, 2<<20)})
	require.GreaterOrEqual(t, r.liveDuration(), 2*time.Minute)
	r.announceEndOfRecording()
	require.Contains(t, r.info.Scope.Notes[0], "limit of 1 MiB")
}
