package systems_test

//lint:file-ignore SA1019 This file tests that deprecated names keep working.

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/systems"
	"coup/workload"
)

// ownSigns overrides a method of an embedded Server.
type ownSigns struct{ *systems.Server }

func (ownSigns) Signs() systems.Signs { return systems.Signs{Begins: "overridden"} }

func TestDeprecatedNamesKeepWorking(t *testing.T) {
	require.Equal(t, "old", (&systems.Server{Called: "old"}).Name())
	require.Equal(t, "new", (&systems.Server{Called: "old", SystemName: "new"}).Name())

	require.Equal(t, "overridden", systems.ExitPatternsOf(ownSigns{&systems.Server{}}).Begins)

	require.True(t, cluster.Traits{Orders: true}.AdminAPI())
	require.False(t, cluster.Traits{Orders: true}.WithAdminAPI(false).Orders)
	require.True(t, cluster.Traits{}.WithAdminAPI(true).Orders)

	require.True(t, workload.Op{Here: true}.FollowerRead())
	require.False(t, workload.Op{}.FollowerRead())
	require.True(t, workload.Op{}.WithFollowerRead(true).Here)
}
