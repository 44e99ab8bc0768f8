package main

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
)

// Catches a search that is told where to look or exceeds its time, and a bug that names a search that does not exist.
func TestTheSearchesAreDefaultRuns(t *testing.T) {
	c, err := readCard("etcd.toml")
	require.NoError(t, err)
	require.Len(t, c.Bugs, 17)
	shares := map[string]float64{}
	for _, s := range c.Searches {
		require.Regexp(t, `^--system \S+( --(nodes|workload) \S+)*$`, s.Run)
		release := strings.Fields(s.Run)[1]
		shares[release] += s.Share
		require.Less(t, shares[release], 1.001)
	}
	for _, b := range c.Bugs {
		for _, id := range b.Searches {
			require.True(t, slices.ContainsFunc(c.Searches, func(s search) bool { return s.ID == id }), b.ID)
		}
	}
}

// Catches a failure that is credited to a bug although it has another cause, or may be another bug.
func TestIdentify(t *testing.T) {
	c, err := readCard("etcd.toml")
	require.NoError(t, err)
	const revisions, wentBack = "revisions contradict each other", "compaction encountered error: is a future revision"
	for _, tc := range []struct {
		search, signature, fault, log string
		tainted                       bool
		want                          string
	}{
		{"single", revisions, "defragment+idle-kill", "", false, "14685"},
		{"single", revisions, "defragment+idle-kill", "", true, ""},
		{"single", revisions, "defragment+kill", "", false, ""},
		{"single", revisions, "compact+idle-kill", wentBack, false, "17780"},
		{"single", revisions, "compact+idle-kill", "", false, ""},
		{"single", revisions, "kill-all", wentBack, false, ""},
		{"single", "lost write", "kill-all", "", false, "14370"},
		{"single", "lost write", "defragment+kill", "", false, ""},
		{"log", "divergent reads", "kill-all", "", false, "13766"},
		{"log", "divergent reads", "kill-all", "defragmenting", false, ""},
		{"mvcc", "lost write", "kill-all", "", false, ""},
		{"mvcc", "watch progress ahead of events", "", "", true, "15220"},
		{"mvcc", "watch out of order", "kill-node", "", false, ""},
	} {
		s := sighting{search: tc.search, tainted: tc.tainted, nodeLog: func() []byte { return []byte(tc.log) },
			Signature: tc.signature, Cause: "power loss",
			Suspects: []checker.Suspect{{Fault: tc.fault}}}
		id, _ := c.identify(s)
		require.Equal(t, tc.want, id, "%+v", tc)
		if tc.want != "" {
			twice := card{Bugs: slices.Concat(c.Bugs, c.Bugs)}
			_, err := twice.identify(s)
			require.ErrorContains(t, err, "may be "+tc.want+" or")
		}
	}
}

func TestALossCountsAsALateSyncOnlyIfItIsOfTheLastWrites(t *testing.T) {
	c, err := readCard("etcd.toml")
	require.NoError(t, err)
	for since, want := range map[time.Duration]string{time.Minute + 20*time.Millisecond: "14370", 59 * time.Second: ""} {
		id, _ := c.identify(sighting{search: "single", since: since, Signature: "lost write",
			Cause: "power loss", Suspects: []checker.Suspect{{Fault: "kill-node", At: time.Minute},
				{Fault: "compact+load", Latent: true}}})
		require.Equal(t, want, id)
	}
}

func TestOnlyEarlierDamageTaintsAFailure(t *testing.T) {
	var failures []sighting
	for i, kind := range []record.AnomalyKind{record.AnomalyProgressEarly, record.AnomalyLostWrite,
		record.AnomalyRevisions} {
		failures = append(failures,
			sighting{Kind: kind, Verdict: record.Violation, At: time.Duration(i)})
		require.Equal(t, i == 2, relate(failures)[i].tainted)
	}
	require.False(t, relate(failures)[1].tainted)
}

// Catches a bug that counts although its control did not pass.
func TestScoring(t *testing.T) {
	c, err := readCard("etcd.toml")
	require.NoError(t, err)
	_, count := c.score(map[string]sighting{"15220": {control: controlPassed}, "18089": {control: controlFailed},
		"17529": {control: "inconclusive"}, "18055": {control: controlFailed}})
	require.Equal(t, 2, count)
}

func TestSymptomsThatBeginTogetherCountForOneBug(t *testing.T) {
	c, err := readCard("etcd.toml")
	require.NoError(t, err)
	const revisions = "revisions contradict each other"
	symptom := func(signature string, fault int, since time.Duration) sighting {
		return sighting{search: "single", since: since, Signature: signature, At: time.Hour,
			Verdict: record.Violation, Cause: "power loss",
			Suspects: []checker.Suspect{{ID: fault, Fault: "kill-all", At: time.Minute}}}
	}
	lossAfter := func(first sighting) string {
		id, _ := c.identify(relate([]sighting{first, symptom("lost write", 2, time.Minute)})[1])
		return id
	}
	require.Equal(t, "14370", lossAfter(symptom(revisions, 2, time.Minute)))
	require.Empty(t, lossAfter(symptom(revisions, 2, 59*time.Second)), "it began earlier")
	require.Empty(t, lossAfter(symptom(revisions, 1, time.Minute)), "it has another suspect")
	require.Empty(t, lossAfter(symptom("failed write took effect", 2, time.Minute)), "it shows another bug")
}

func TestAnUnrelatedFailureOfAControlDecidesNothing(t *testing.T) {
	c, err := readCard("etcd.toml")
	require.NoError(t, err)
	s := sighting{Signature: "lost write",
		together: []sighting{{Signature: "stale value"}}}
	for signature, want := range map[string]int{"lost write": 0, "stale value": 0, "outage": 1} {
		result, unrelated := s.compare(checker.Report{DistinctFailures: []checker.Failure{{Signature: signature}}})
		require.Len(t, unrelated, want)
		found := map[string]sighting{"14370": {control: result}}
		require.Len(t, c.undecided(found), want)
		_, count := c.score(found)
		require.Zero(t, count)
	}
}
