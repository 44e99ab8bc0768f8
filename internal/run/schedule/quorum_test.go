package schedule

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/internal/faultspec"
	"coup/nemesis"
)

func TestADeclaredQuorumAppliesToASingleNode(t *testing.T) {
	const kept = faultspec.QuorumKept
	for effect, want := range map[nemesis.Effect]bool{
		{}: false, {Quorum: kept}: true, {Quorum: kept, Process: faultspec.ProcessKilled}: false,
	} {
		s := Spec{Nodes: 1, Adaptive: true}
		s.Faults = []nemesis.Fault{{Name: "backup", Class: nemesis.ClassOperator, KeepsQuorum: true, Effect: effect}}
		require.Equal(t, want, s.Requirements()[0].KeepsQuorum, effect)
	}
}
