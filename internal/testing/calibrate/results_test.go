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
	require.Contains(t, table("", runs(known)), "1 known bug (link), 39 pass")
	require.Contains(t, table("", runs(gap, gap)), "| etcd | 2 inconclusive, 38 pass | 2 coverage |")
	require.Equal(t, record.Harness, parseResult("etcd", nil, nil).verdict)
	require.Equal(t, record.Harness, parseResult("etcd", []byte(`{"verdict": "pass"}`), failed).verdict)
}
