package judge

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster/crashpoint"
	"coup/nemesis"
	"coup/nemesis/crashfault"
)

// Catches a power loss that the checkers do not learn of, because the node was not the one that reached the point.
func TestAFaultListsAllItsPowerLosses(t *testing.T) {
	for scope, others := range map[crashpoint.Scope]bool{"": false, crashpoint.Majority: true} {
		e := nemesis.Event{Fault: crashfault.SearchName, Phase: nemesis.Install,
			TriggerKills: []string{"n1"},
			CrashPoint:   &nemesis.CrashPoint{Node: "n2", Scope: scope, Hit: &crashpoint.Hit{Point: "fsync log"}}}
		f := Installed(e)
		require.Equal(t, e.TriggerKills, f.TriggerKills)
		require.Equal(t, others, f.CrashHits[0].Others)
	}
}
