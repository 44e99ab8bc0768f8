package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
)

// Catches a search that is told where to look or exceeds its time, and a bug that names a search that does not exist.
func TestTheSearchesAreDefaultRuns(t *testing.T) {
	c, err := readCard("etcd.toml")
	require.NoError(t, err)
	require.Len(t, c.Bugs, 17)
	shares := map[string]float64{}
	for _, s := range c.Searches {
		require.Regexp(t, `^--system \S+( --(nodes|workload|rate|concurrency) \S+)*$`, s.Run)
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

// Catches a bug that is credited for a failure with another cause, or although its control did not pass.
func TestScoring(t *testing.T) {
	c, err := readCard("etcd.toml")
	require.NoError(t, err)
	for fault, want := range map[string]string{"defragment+idle-kill": "14685", "compact+crash-point": "17780", "kill-all": ""} {
		id, _ := c.identify(sighting{search: "single", Failure: checker.Failure{
			Signature: "revisions contradict each other", Suspects: []checker.Suspect{{Fault: fault}}}})
		require.Equal(t, want, id)
	}
	_, count := c.score(map[string]sighting{"15220": {control: controlPassed}, "18089": {control: controlFailed},
		"17529": {control: "inconclusive"}, "18055": {control: controlFailed}})
	require.Equal(t, 2, count)
}
