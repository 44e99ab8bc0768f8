package raftstate

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
)

// Catches a node that is blamed for losing state that it may forget in a restart.
func TestARestartedNodeMayKnowLess(t *testing.T) {
	evidence, options := reportingRun(), Options{Members: []string{"n1", "n2", "n3"}}
	back := record.Observation{Asked: 10 * time.Second, Time: 10*time.Second + 1, Node: "n2", Role: "follower", Term: 1,
		Vote: "n1", Commit: 1, Applied: 1}
	evidence.Observations = append(evidence.Observations[:3:3],
		append([]record.Observation{back}, evidence.Observations[3:]...)...)
	require.NotEmpty(t, Indexes(evidence, options).Broken)
	evidence.Faults = []record.Fault{{Name: "kill-leader", Attempt: record.Installed, Targets: []string{"n2"},
		Begun: 8 * time.Second,
		From:  8 * time.Second, To: 9 * time.Second, Cleared: 9 * time.Second}}
	require.Empty(t, Indexes(evidence, options).Broken)
}

// Catches a member that is blamed for lagging while the fault that wiped it was still being healed.
func TestHealingMayTakeLongerThanTheWorkload(t *testing.T) {
	evidence, options := reportingRun(), Options{Members: []string{"n1", "n2", "n3"}}
	quiet := evidence.Timeline.Quiet
	evidence.Observations = append(evidence.Observations, record.Observation{Asked: quiet + 1, Time: quiet + 2, Node: "n3",
		Role: "follower", Term: 1, Commit: 1, Applied: 1, Wiped: 1})
	require.NotEmpty(t, Indexes(evidence, options).Broken)
	evidence.Faults = []record.Fault{{Name: "replace", Attempt: record.Installed, Healing: record.Healed,
		Targets: []string{"n3"}, Begun: 1,
		From: 2, To: quiet, Cleared: quiet + 3}}
	require.Empty(t, Indexes(evidence, options).Broken)
}
