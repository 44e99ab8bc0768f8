package runner

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/history/membership"
	"coup/nemesis"
)

// Catches a failure that is lost because the run does not record an attempt that it repeats.
func TestASkippedAttemptThatHasFoundSomethingIsNotRepeated(t *testing.T) {
	listing := func(voters ...string) *membership.History {
		return &membership.History{Version: membership.Version, Initial: membership.Config{Voters: []string{"n1", "n2"}},
			Requests: []membership.Request{{Op: membership.List, Node: "n1", Result: membership.OK,
				Consistency: membership.Linearizable, Listed: &membership.Config{Voters: voters}}}}
	}
	require.False(t, showsFailure(nemesis.Event{}))
	require.False(t, showsFailure(nemesis.Event{Membership: listing("n1", "n2")}))
	require.True(t, showsFailure(nemesis.Event{Membership: listing("n1")}))
	require.True(t, showsFailure(nemesis.Event{DroppedChanges: []string{"n1 dropped it"}}))
}
