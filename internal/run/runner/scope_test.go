package runner

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/reconfig"
	"coup/systems"
)

func TestASystemIsToldWhichMembershipRequestsItLacks(t *testing.T) {
	change := func(context.Context, cluster.Node, cluster.Node) error { return nil }
	system := &systems.Server{Membership: &systems.Membership{AddLearner: change, Promote: change, Move: change}}
	adviceWith := func(name string) map[string]string {
		fault, _ := catalogue.Find(name)
		var scope record.Scope
		Setup{System: system, Faults: []nemesis.Fault{fault}}.adviseOnMembership(&scope)
		return scope.NoteKinds
	}
	const advice = "Add those of these membership requests that your system has: `Demote`, `Replace`, `Transfer`."
	require.Equal(t, map[string]string{advice: record.NoteAdvice}, adviceWith(reconfig.ConcurrentReconfig))
	require.Empty(t, adviceWith("kill-leader"))
}
