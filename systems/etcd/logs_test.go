package etcd

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/history"
	"coup/systems"
	"coup/workload"
)

// Catches guard keys that overwrite the keys of a running cluster.
func TestLogsWriteOnlyUnderThePrefixOfTheRun(t *testing.T) {
	const prefix = "coup_0123456789ab-"
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var txn struct {
			Success []struct {
				Put struct{ Key []byte } `json:"request_put"`
			}
		}
		assert.NoError(t, json.NewDecoder(r.Body).Decode(&txn))
		assert.NotEmpty(t, txn.Success)
		assert.Regexp(t, "^"+prefix, string(txn.Success[0].Put.Key))
		fmt.Fprint(w, `{"header": {"revision": "2"}, "succeeded": true}`)
	}))
	defer server.Close()
	c, err := System{}.Connect(systems.Settings{Workload: "log", Cluster: cluster.Options{KeyPrefix: prefix}}, nil)
	require.NoError(t, err)
	defer c.Close()
	op := workload.Op{Key: prefix + "1", Value: history.Int(1)}
	require.NoError(t, c.(*connection).logs(t.Context(), server.URL, op, &history.Event{}))
}
