package explore

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/raftlab/scenario"
	"coup/raftnode/raft"
	"coup/raftnode/raft/invariant"
)

// Catches an invariant that reports a false positive, and a search that misses states because it tries steps in only
// one order or because it uses a second worker.
func TestSmallBoundsAreSeenWhole(t *testing.T) {
	for _, b := range []Bounds{
		{Voters: 1, Elections: 2, Requests: 2, Crashes: 1},
		{Voters: 3, Elections: 2, Crashes: 1},
		{Voters: 3, Elections: 1, Requests: 1, Crashes: 2},
		{Voters: 3, Requests: 1, Heartbeats: 1, Duplicates: 1, Losses: 1, Snapshots: 1},
		{Voters: 3, Reads: 1, Requests: 1},
		{Voters: 2, Learners: 1, Changes: 1},
		{Voters: 3, Stranded: 2, Elections: 1, Snapshots: 1},
		{Voters: 3, Stranded: 1, Elections: 1, Requests: 1, Losses: 1, AppendBytes: 1},
		{Voters: 3, Elections: 2, Reads: 1, Heartbeats: 1, Steps: 8},
	} {
		var states []int64
		for _, o := range []Options{{Workers: 2}, {Workers: 1, anyOrder: true}} {
			o.Bounds = b
			r, err := Run(t.Context(), o)
			require.NoError(t, err)
			require.Nil(t, r.Failure, "%v", b)
			require.True(t, r.Whole)
			states = append(states, r.States)
		}
		require.Equal(t, states[1], states[0], "%v", b)
		require.Greater(t, states[0], int64(50), "%v", b)
	}
}

// Catches a search that passes although a node forgets its vote, and one that does not find the shortest path.
func TestAVoteThatIsForgottenIsFound(t *testing.T) {
	r, err := Run(t.Context(), Options{Bounds: Bounds{Voters: 3, Elections: 2, Crashes: 1},
		plant: func(d *disk) { d.state.Vote = "" }})
	require.NoError(t, err)
	require.NotNil(t, r.Failure)
	require.Equal(t, "I7", r.Failure.Invariant)
	require.Equal(t, 1, r.Failure.Steps, r.Failure.Scenario)
}

// Catches a search in which a node keeps a log that the real store would reject.
func TestADiskRefusesWhatDoesNotFollow(t *testing.T) {
	entry := func(index uint64, before uint32) raft.Entry {
		e := raft.Entry{Index: index, Term: 1}
		e.Checksum = raft.NextChecksum(before, e)
		return e
	}
	d := &disk{}
	first := entry(1, 0)
	require.NoError(t, d.save(&raft.Ready{Entries: []raft.Entry{first, entry(2, first.Checksum)}}))
	require.NoError(t, d.save(&raft.Ready{Entries: []raft.Entry{entry(2, first.Checksum)}}))
	require.ErrorContains(t, d.save(&raft.Ready{Entries: []raft.Entry{entry(3, first.Checksum)}}), "does not follow")
	require.ErrorContains(t, d.save(&raft.Ready{Entries: []raft.Entry{entry(4, first.Checksum)}}), "refusing")
	require.EqualValues(t, 2, d.last())
}

// Catches a violation whose scenario starts from a different state than the search did.
func TestScenariosBeginWhereTheSearchDoes(t *testing.T) {
	b := Bounds{Voters: 3, Learners: 1, Stranded: 2}
	w := &worker{world: newWorld(Options{Bounds: b}), check: invariant.New()}
	s, err := w.begin()
	require.NoError(t, err)
	text := b.prologue()
	for place := range w.world.names {
		core := w.world.nodes.at(s.nodes[place]).core
		text += fmt.Sprintf("check %d.log.lastIndex is %d\ncheck %[1]d.commit is %[3]d\n", place,
			core.LastIndex(), core.Commit())
	}
	played, err := scenario.Parse("prologue.txt", "# The prologue.\n"+text+"end without healing\n")
	require.NoError(t, err)
	r := played.Run(scenario.Options{})
	require.True(t, r.Passed, "%s\n%s", r.Error, text)
}

func TestItEndsWhenItIsToldTo(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	r, err := Run(ctx, Options{Bounds: Bounds{Voters: 3, Elections: 9, Requests: 9, Crashes: 9}, Progress: func(r Result) {
		if r.Depth == 5 {
			cancel()
		}
	}})
	require.NoError(t, err)
	require.False(t, r.Whole)
	require.Equal(t, 5, r.Depth)
	require.Equal(t, "it was interrupted", r.Ended)
}

func TestBoundsThatMakeNoSense(t *testing.T) {
	for _, b := range []Bounds{{}, {Voters: 4, Learners: 2}, {Voters: 3, Crashes: 16}, {Voters: 3, Reads: -1},
		{Voters: 3, AppendBytes: -1}, {Voters: 3, Stranded: -1}, {Voters: 3, Steps: -1}} {
		_, err := Run(t.Context(), Options{Bounds: b})
		require.Error(t, err, "%+v", b)
	}
}
