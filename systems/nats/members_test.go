package nats

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
)

// Several servers may handle one removal, so an error from one of them does not show that it had no effect.
func TestARejectedRemovalHasAnUnknownOutcome(t *testing.T) {
	url := serve(t, map[string]string{
		"$SYS.REQ.SERVER.S.RAFTZ": `{"data":{"SYS":{"_meta_":{"id":"aa","peers":{"bb":{"name":"n2"}}}}}}`,
		"$JS.API.SERVER.REMOVE":   `{"error":{"err_code":10044,"description":"server is not a member of the cluster"}}`,
	})
	admin := System{}.Administer([]cluster.Node{{ID: "n1", ClientURL: url}})
	defer admin.Close()
	err := admin.Remove(t.Context(), "n1", "n2")
	require.ErrorContains(t, err, "not a member of the cluster")
	require.NotErrorAs(t, err, new(*cluster.RefusedError))
	require.ErrorAs(t, admin.Remove(t.Context(), "n1", "n3"), new(*cluster.RefusedError), "it was never sent")
}
