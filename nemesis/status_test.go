package nemesis

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
)

// rolesOnly is a cluster whose nodes report only whether they lead, so the leader is unknown until it is queried.
type rolesOnly struct {
	cluster.Cluster
	elected time.Time // when n2 becomes the leader
	leader  string
}

func (*rolesOnly) Nodes() []cluster.Node { return []cluster.Node{{ID: "n1"}, {ID: "n2"}} }

func (r *rolesOnly) Ask(_ context.Context, node string) (Standing, error) {
	if node == "n2" && time.Now().After(r.elected) {
		r.leader = node
	}
	return Standing{Leader: r.leader}, nil
}

func (r *rolesOnly) Leaders(ctx context.Context) []string {
	status, _ := r.Ask(ctx, "n2")
	return Without([]string{status.Leader}, "")
}

func TestWaitingForAFollowerNoticesALeaderThatIsElectedLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &rolesOnly{elected: time.Now().Add(time.Second)}
		require.NoError(t, (&Scene{Cluster: c, View: c}).AwaitCaughtUp(t.Context(), "n1"))
		require.Less(t, time.Since(c.elected), time.Second)
	})
}
