package nemesis

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
)

func TestASideMayListAddresses(t *testing.T) {
	side, err := sideOf("192.0.2.2", []cluster.Node{{ID: "n1", Address: "192.0.2.1"}, {ID: "n2", Address: "192.0.2.2"}})
	require.NoError(t, err)
	require.Equal(t, []string{"n2"}, side)
}
