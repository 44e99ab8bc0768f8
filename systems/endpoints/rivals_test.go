package endpoints

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/workload"
)

// Catches a failover that goes unnoticed because a proxy leaves the open connections at the former primary.
func TestANewConnectionShowsARivalPrimary(t *testing.T) {
	f := newFakeRedis(t, "run_id:old")
	_, c, err := f.start(t, Environment{}, workload.Default)
	require.NoError(t, err)
	d := c.(*connection).Connection.(*direct)
	lookAt := func(server string) {
		info := "role:master\nrun_id:" + server
		f.replies.Store("INFO", fmt.Sprintf("$%d\r\n%s", len(info), info))
	}
	node := d.system.targets[0].asNode()
	require.Equal(t, "run ID old", c.Observe(t.Context(), node).Server)
	d.sight(d.system.targets[0])
	require.Empty(t, c.Observe(t.Context(), node).Rival)

	lookAt("new")
	d.sight(d.system.targets[0])
	lookAt("old")
	require.Equal(t, "run ID new", c.Observe(t.Context(), node).Rival)

	lookAt("third") // as behind a pooler, which moves open connections too
	require.Empty(t, c.Observe(t.Context(), node).Rival)
}
