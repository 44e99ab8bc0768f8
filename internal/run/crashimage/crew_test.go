package crashimage

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/cluster/crashpoint"
	"coup/cluster/disktrace"
)

func TestTrialsBeginWhileCPUsAreIdle(t *testing.T) {
	const running = 5
	for _, c := range []struct {
		room       headroom
		cpus, from int
		want       int // clusters of three nodes before the next measurement
	}{
		{headroom{0, true, true}, 2, 0, minTrials},
		{headroom{0, true, true}, 16, 0, 6},
		{headroom{0.2, true, true}, 2, running, running},
		{headroom{0.5, true, true}, 2, running, running + 1},
		{headroom{3.5, true, true}, 8, running, running + 3},
		{headroom{2, true, true}, 2, 31, 32},
		{headroom{2, true, false}, 2, 0, minTrials},
		{headroom{2, false, true}, 2, 0, 1},
	} {
		crew := crew{room: c.room, before: c.from, trials: c.from, nodes: 3 * c.from}
		for crew.trials < maxTrials && crew.admits(c.cpus) {
			crew.trials, crew.nodes = crew.trials+1, crew.nodes+3
		}
		require.Equal(t, c.want, crew.trials, c)
	}
}

func TestATrialThatOthersMayHaveSlowedIsNeitherCheckedNorFailed(t *testing.T) {
	finish := func(change func(*trial)) record.CrashImages {
		e := &explorer{symptoms: map[string]*symptom{}, shared: new(worker)}
		e.Coverage, e.Progress = new(crashpoint.Coverage), func(record.CrashImages, string) {}
		s := &state{source: &source{trace: new(disktrace.Trace)}, name: "fsync log", class: new(class)}
		done := &trial{state: s, whole: true, complete: true, finished: true, worker: new(worker)}
		if change(done); done.problem != nil { // another image has confirmed the symptom
			e.symptoms[e.signature(done)] = &symptom{confirmed: []*class{{}}, reported: true}
		}
		e.finish(done)
		return e.Counts
	}
	require.Equal(t, 1, finish(func(*trial) {}).Checked)
	require.Zero(t, finish(func(t *trial) { t.restless = true }).Checked)
	require.Equal(t, 1, finish(func(t *trial) { t.problem = &problem{outage: "no leader"} }).Failed)
	counts := finish(func(t *trial) { t.problem = &problem{outage: "no leader", busy: true} })
	require.Zero(t, counts.Failed+counts.Checked)
	require.Equal(t, 1, counts.Unconfirmed)
}
