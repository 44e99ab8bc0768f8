package plan

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
)

// withoutDisks is a cluster that cannot lose power.
type withoutDisks struct {
	cluster.Cluster
	cluster.Running
	why error
}

func (c withoutDisks) ByMachine(cluster.Part) error { return c.why }

func TestAPlanSaysWhyItHasNoPowerLoss(t *testing.T) {
	for why, outOfReach := range map[error]bool{
		errors.New("coup is not root"):                        false,
		fmt.Errorf("%w: set data", cluster.ErrDataOutOfReach): true,
	} {
		r := request(t, "none")
		r.Cluster = withoutDisks{r.Cluster, r.Cluster.(cluster.Running), why}
		p, err := Make(r)
		require.NoError(t, err)
		require.False(t, p.Options.LoseUnsynced)
		require.Equal(t, why.Error(), p.Options.PowerLossObstacle)
		require.Equal(t, outOfReach, p.Options.DataOutOfReach)

		r.Options.LoseUnsynced = false
		p, err = Make(r)
		require.NoError(t, err)
		require.Empty(t, p.Options.PowerLossObstacle)
		require.False(t, p.Options.DataOutOfReach)
	}
}
