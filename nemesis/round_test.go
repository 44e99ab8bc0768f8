package nemesis

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/cluster/crashpoint"
)

func drawSteps(t *testing.T, list string) (all []Step) {
	faults, err := Parse(list)
	require.NoError(t, err)
	for i, f := range faults {
		if f.Combines() {
			faults[i] = combinationOptions{concurrent: true, removes: true}.fault()
		}
	}
	for seed := range uint64(20) {
		all = append(all, DrawRound(seed, faults, 5, cluster.Traits{Leader: true}, false).steps()...)
	}
	return all
}

func TestARoundDependsOnlyOnItsSeed(t *testing.T) {
	require.Equal(t, drawSteps(t, Default), drawSteps(t, Default))
}

// A bug in the recovery of a node that has missed a snapshot needs this step.
func TestANodeThatLagsFarBehindMayRestartBeforeItReturns(t *testing.T) {
	require.True(t, slices.ContainsFunc(drawSteps(t, Default), func(s Step) bool {
		return s.Kind == StepPartition && s.Restart && s.Writes > 500
	}))
}

func TestNoActorDoesWhatTheUserHasExcluded(t *testing.T) {
	kills := func(s Step) bool { return s.Kind == StepKill || len(s.Crashes) > 0 }
	for excluded, does := range map[string]func(Step) bool{
		"kill":        kills,
		"kill-all":    func(s Step) bool { return s.Kind == StepKill && s.Rank > 2 },
		"kill-leader": func(s Step) bool { return kills(s) && s.Rank <= 0 },
		"crash-point": func(s Step) bool { return len(s.Crashes) > 0 },
		"fail-fsync":  func(s Step) bool { return len(s.Crashes) > 0 && s.Crashes[0].Mode == crashpoint.Fail },
		"network":     func(s Step) bool { return s.Kind == StepPartition || s.Kind == StepDepose || s.Kind == StepHold },
		"membership":  func(s Step) bool { return s.Kind == StepRemove },
	} {
		require.True(t, slices.ContainsFunc(drawSteps(t, Default), does), excluded)
		require.False(t, slices.ContainsFunc(drawSteps(t, "default,-"+excluded), does), excluded)
	}
}
