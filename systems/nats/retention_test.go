package nats

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/history"
	"coup/systems"
	"coup/workload"
)

// Catches a log that is read or purged in the wrong stream, and sequence numbers of different streams that are
// reported as revisions of one store, which the checker would find in disorder.
func TestEachLogUsesItsStream(t *testing.T) {
	for _, c := range []struct {
		nodes             int
		key, stream, root string
		store             uint64
	}{
		{1, "k1", "COUP", "retention", 5},
		{1, "k2", "COUP-k2", "retention-k2", 0},
		{1, "k402", "COUP", "retention", 5},
		{3, "k2", "COUP", "retention", 5},
	} {
		const api = "$JS.API.STREAM."
		entry := c.root + "." + c.key + ".7"
		nodes := []cluster.Node{{ID: "n1", ClientURL: serve(t, map[string]string{
			api + "CREATE." + c.stream:       `{}`,
			entry:                            `{"seq":5}`,
			c.root + ".barrier":              `{"seq":5}`,
			api + "INFO." + c.stream:         `{"state":{"last_seq":5,"subjects":{"` + entry + `":1}}}`,
			api + "MSG.GET." + c.stream:      `{"message":{"seq":4,"data":"Nw=="}}`,
			api + "PURGE." + c.stream + " 6": `{}`, // just past the barrier
		})}}
		settings := systems.Settings{Workload: retention, Cluster: cluster.Options{Nodes: c.nodes}}
		connection, err := System{}.Connect(settings, func() []cluster.Node { return nodes })
		require.NoError(t, err)
		defer connection.Close()
		do := func(f history.F, value history.Value) history.Event {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute) // the server ignores a wrong request
			defer cancel()
			done := connection.Client().Do(ctx, workload.Op{F: f, Key: c.key, Node: "n1", Value: value})
			require.Equal(t, history.OK, done.Type, "%s in %+v: %s", f, c, done.Error)
			return done
		}
		require.Equal(t, c.store, do(history.Publish, history.Int(7)).StoreRevision)
		read := do(history.Read, nil)
		require.Equal(t, history.ListOf(history.ListOf(history.Int(4), history.Int(7))), read.Value)
		require.Equal(t, []uint64{5, c.store}, []uint64{read.Revision, read.StoreRevision})
		do(history.Purge, nil)
	}
}
