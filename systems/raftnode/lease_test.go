package raftnode

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/register"
	"coup/cluster"
	"coup/systems"
	"coup/workload"
)

// Catches a run with lease reads whose nodes have no leases, a drift bound that differs from the nodes' own, and an
// option that is ignored.
func TestReadsByLeaseNeedLeases(t *testing.T) {
	for _, c := range []struct {
		reads string
		flags []string
		want  *register.LeaseBound
		ok    bool
	}{
		{workload.Linearizable, nil, nil, true},
		{"", nil, nil, true},
		{workload.Linearizable, []string{"--lease-drift=5"}, &register.LeaseBound{Drift: 5, Patience: 450 * time.Millisecond},
			true},
		{workload.Lease, nil, &register.LeaseBound{Drift: 10, Patience: 450 * time.Millisecond}, true},
		{workload.Mixed, []string{"--lease-drift", "50", "--election-ticks=5", "--tick=100ms"},
			&register.LeaseBound{Drift: 50, Patience: 400 * time.Millisecond}, true},
		{workload.Lease, []string{"--lease-drift=0"}, nil, false},
	} {
		s := systems.Settings{Reads: c.reads, Cluster: cluster.Options{NodeArguments: c.flags,
			Leases: c.reads == workload.Lease || c.reads == workload.Mixed}}
		require.Equal(t, c.want, System{}.LeaseBound(s), c)
		err := System{}.Check(s)
		if c.ok {
			require.NoError(t, err)
			continue
		}
		var refused *systems.OptionError
		require.ErrorAs(t, err, &refused)
		require.Equal(t, "reads", refused.Option)
	}
}

func TestElectionTimeout(t *testing.T) {
	timeout := func(arguments ...string) time.Duration {
		return System{}.ElectionTimeout(systems.Settings{Cluster: cluster.Options{NodeArguments: arguments}})
	}
	require.Equal(t, 500*time.Millisecond, timeout())
	require.Equal(t, 600*time.Millisecond, timeout("--snapshot-every=7", "--tick", "30ms", "--election-ticks=20"))
}
