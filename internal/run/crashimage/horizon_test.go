package crashimage

import (
	"math/rand/v2"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster/crashpoint"
	"coup/cluster/disktrace"
)

func TestAShortSearchPrefersEarlyCalls(t *testing.T) {
	const calls, size = 2000, 10 * earlyBytesPerSecond
	clock, recording := time.Now(), &disktrace.Recording{Limit: disktrace.MaxTrace}
	trace := recording.NewTrace("n1", filepath.Join(t.TempDir(), "trace"))
	defer trace.Remove()
	for i := range calls {
		trace.Append(disktrace.Entry{Kind: disktrace.Write, Data: make([]byte, size/calls),
			Call: crashpoint.Call{Op: crashpoint.Write, Path: "log"}})
		if i == calls-1 {
			trace.Append(disktrace.Entry{Kind: disktrace.Remove, Call: crashpoint.Call{Op: crashpoint.Unlink, Path: "log"}})
		}
	}
	end, _ := recording.Finish()

	// search returns the share of the sampled writes that are in the second half of the trace.
	search := func(s Setup) (late float64, e *explorer) {
		s.Clock, s.Coverage = clock, new(crashpoint.Coverage)
		e = &explorer{Setup: s, rand: rand.New(rand.NewPCG(1, 2)), end: end, traces: []*disktrace.Trace{trace},
			sources: map[*disktrace.Trace]*source{}}
		const scans = 10
		for range scans {
			found := map[string]*class{}
			require.NoError(t, e.sample(e.sourceOf(trace), found))
			require.Len(t, found["unlink log"].points, 1, "a class with only late calls")
			for _, p := range found["write log"].points {
				if p.position > size/2 {
					late += 1.0 / (scans * sampleSize)
				}
			}
		}
		return late, e
	}
	late, e := search(Setup{Budget: 2 * time.Second})
	require.InDelta(t, 0.05, late, 0.04)
	position, err := trace.PositionAt(e.lastEarlyInstant())
	require.NoError(t, err)
	require.InDelta(t, 2*earlyBytesPerSecond, position, size/20)

	for _, s := range []Setup{{Budget: time.Minute}, {Budget: 2 * time.Second, Only: []string{"write log"}}} {
		late, e = search(s)
		require.InDelta(t, 0.5, late, 0.1)
		require.Equal(t, end, e.lastEarlyInstant())
	}
}
