package judge

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/cluster"
	"coup/nemesis"
)

func TestAFaultKeepsTheLinksOfItsStagesAndItsQuorumTest(t *testing.T) {
	first, last := cluster.Link{From: "n1", To: "n2"}, cluster.Link{From: "n1", To: "n3"}
	quorum := &nemesis.QuorumProof{Voters: []string{"n1", "n2", "n3"}, Connected: []string{"n2", "n3"}}
	faults, err := JoinFaults([]nemesis.Event{
		{Phase: nemesis.Install, Links: []cluster.Link{last}, Quorum: quorum},
		{Phase: nemesis.Heal, Links: []cluster.Link{first, last}},
	})
	require.NoError(t, err)
	require.Equal(t, []record.Link{record.Link(first)}, faults[0].CutAtTimes)
	require.Equal(t, quorum.Voters, faults[0].QuorumVoters)
	require.Equal(t, quorum.Connected, faults[0].QuorumConnected)
}
