package runner

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/doubt"
	"coup/checker/raftstate"
	"coup/checker/record"
)

// hashingWorld is a fakeWorld whose nodes report the indexes and hashes that report sets.
type hashingWorld struct {
	*fakeWorld
	report func(o *record.Observation)
}

func (w hashingWorld) Observe(done func(Round)) {
	w.fakeWorld.Observe(func(round Round) {
		for i := range round.Nodes {
			o := &round.Nodes[i]
			o.State = "same"
			w.report(o)
			o.Commit = o.Applied
		}
		done(round)
	})
}

// playHashing returns the texts of a run's doubts about the comparison, and the result of the comparison.
func playHashing(t *testing.T, report func(o *record.Observation)) (doubts []string, states record.Finding) {
	w := hashingWorld{newFakeWorld(), report}
	w.nodes = append(w.nodes, "n4")
	o := testOptions()
	o.Duration = 2 * time.Second
	recorded := new(memoryRecorder)
	l := newLoop(w, o, subject{nodes: w.nodes}, nil, recorded, nil)
	l.run()
	require.Empty(t, l.missed)
	require.Positive(t, l.timeline.Final)
	for _, r := range l.found() {
		if r.Doubt == doubt.UncomparedReplicas {
			doubts = append(doubts, r.Text)
		}
	}
	return doubts, raftstate.States(recorded.observations)
}

// Catches polls that are too slow to see the leader at an index at which a follower's batch ends.
func TestReplicasOfABusyLogAreCompared(t *testing.T) {
	const batch = 997
	doubts, states := playHashing(t, func(o *record.Observation) {
		o.Applied = 2*batch + uint64(o.Time/time.Millisecond)
		if o.Node == "n3" {
			o.Applied -= o.Applied % batch
			o.State = "wrong"
		}
	})
	require.Empty(t, doubts)
	require.NotEmpty(t, states.Broken)
}

func TestReplicasThatWereNotComparedAreADoubt(t *testing.T) {
	// apart keeps some nodes at odd indexes, and the others at even ones.
	apart := func(nodes ...string) func(*record.Observation) {
		return func(o *record.Observation) {
			o.Applied = 2 + 2*uint64(o.Time/time.Second)
			if slices.Contains(nodes, o.Node) {
				o.Applied++
			}
		}
	}
	hashesUntil := func(end time.Duration) func(*record.Observation) {
		return func(o *record.Observation) {
			if o.Node == "n2" && o.Time >= end {
				o.State = ""
			}
		}
	}
	for name, c := range map[string]struct {
		report func(*record.Observation)
		want   string
	}{
		"all in step":           {apart(), ""},
		"a node without a hash": {hashesUntil(0), ""},
		"one node apart":        {apart("n1"), "of n1 with"},
		"two groups":            {apart("n3", "n4"), "of n3, n4 with"},
		"a hash that ceases":    {hashesUntil(time.Second), "of n2 with"},
	} {
		t.Run(name, func(t *testing.T) {
			doubts, _ := playHashing(t, c.report)
			require.Equal(t, c.want != "", len(doubts) > 0, doubts)
			require.Contains(t, fmt.Sprint(doubts), c.want)
		})
	}
}
