package raftstate

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/internal/checkertest"
	"coup/checker/record"
)

func TestOnlyMembersMustCatchUp(t *testing.T) {
	e := checkertest.ReportingRun()
	e.Observations = append(e.Observations,
		record.Observation{Node: "n4", Role: "follower", Asked: e.Timeline.Final, Time: e.Timeline.Final})
	require.Empty(t, Indexes(e, Options{Members: []string{"n1", "n2", "n3"}}).Broken, "n4 is a spare")
	require.Len(t, Indexes(e, Options{Members: []string{"n1", "n2", "n3", "n4"}}).Broken, 1)
}
