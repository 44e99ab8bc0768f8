package failure

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/nemesis"
)

func TestAPartitionOfAPodNamesWhatItBlocked(t *testing.T) {
	f := fault{cause: Partition}
	f.Targets, f.ControlPlane = []string{"n1"}, &nemesis.ControlPlaneProof{}
	require.Contains(t, f.action(&symptom{}), "n1 was partitioned from the control plane")
	f.Links = []cluster.Link{{From: "n1", To: "n2"}}
	require.Contains(t, f.action(&symptom{}), "n1 was partitioned from other nodes and from the control plane")
}
