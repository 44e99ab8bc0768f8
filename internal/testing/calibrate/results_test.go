package main

import (
	"errors"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
)

func TestTargets(t *testing.T) {
	failed := errors.New("exit status 2")
	pass := parseResult("etcd", []byte(`{"verdict": "pass"}`), nil)
	gap := parseResult("etcd", []byte(`{"verdict": "inconclusive",
		"reasons": [{"verdict": "inconclusive", "checker": "coverage"}, {"verdict": "pass", "checker": "run"}]}`), failed)
	runs := func(others ...result) []result {
		return append(slices.Repeat([]result{pass}, 40-len(others)), others...)
	}
	require.NoError(t, check("", runs(gap, gap), idleTarget))
	require.ErrorContains(t, check("", runs(gap, gap, gap), idleTarget), "37 of 40")
	require.ErrorContains(t, check("", runs(result{verdict: record.Unavailable}), busyTarget), "1 accused")
	known := result{subject: "etcd", verdict: record.Violation, known: []string{"link"}}
	require.NoError(t, check("", runs(known, known, known), idleTarget))
	require.ErrorContains(t, check("", runs(known, gap, gap), idleTarget), "37 of 39")
	require.ErrorContains(t, check("", []result{known}, idleTarget), "0 of 0")
	require.Contains(t, table("", subjects, runs(known)), "1 known bug (link), 39 pass")
	require.Contains(t, table("", subjects, runs(gap, gap)), "| etcd | 2 inconclusive, 38 pass | 2 coverage |")
	require.Equal(t, record.Harness, parseResult("etcd", nil, nil).verdict)
	require.Equal(t, record.Harness, parseResult("etcd", []byte(`{"verdict": "pass"}`), failed).verdict)
}

// Catches a failure whose seed is not printed, and a verify or a simulation that may fail without consequence.
func TestEveryFailureNamesItsSeed(t *testing.T) {
	results := []result{{verdict: record.Pass, repeat: "coup verify --seed 6"},
		{verdict: record.Inconclusive, repeat: "coup verify --seed 7"}}
	require.Equal(t, "\n* inconclusive: `coup verify --seed 7`\n", repeats(results))
	require.Error(t, check("", append(slices.Repeat(results[:1], 200), results[1]), verifyTarget))

	failed := errors.New("exit status 1")
	text, err := summarizeSweep([]byte(`{"verdict": "violation", "runs": 9, "failed": 1, "reasons": ["seed 5, I4"]}`), 9, failed)
	require.ErrorContains(t, err, "violation")
	require.Contains(t, text, "1 of 9 simulations failed.\n\n* seed 5, I4\n")
	passed := []byte(`{"verdict": "pass", "runs": 9}`)
	_, err = summarizeSweep(passed, 9, nil)
	require.NoError(t, err)
	_, err = summarizeSweep(passed, 10, nil)
	require.ErrorContains(t, err, "9 of 10")
	_, err = summarizeSweep(nil, 9, failed)
	require.ErrorIs(t, err, failed)
}
