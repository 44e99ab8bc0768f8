package client

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// An operator replaces the only node again and again, each time after the DB's first refresh. The DB must learn each
// successor from its ordinary use, well before an idle DB would refresh.
func TestDBFollowsReplacements(t *testing.T) {
	var config atomic.Pointer[string]
	serve := func(id string) *httptest.Server {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/raft/config" {
				fmt.Fprintf(w, `{"node":%q,%s}`, id, *config.Load())
				return
			}
			fmt.Fprintf(w, `{"key":"k","value":%q,"revision":1,"index":1,"term":1,"node":%q}`, id, id)
		}))
		t.Cleanup(s.Close)
		return s
	}
	old := serve("n1")
	db, err := Open(old.URL)
	require.NoError(t, err)
	defer db.Close()
	// The second time, the old node has already been removed and knows no leader.
	for i, leader := range []string{"n1", "", "n3"} {
		id := fmt.Sprint("n", i+2)
		next := serve(id)
		config.Store(new(fmt.Sprintf(`"voters":[%q],"leader":%q,"client_urls":{%q:%q}`, id, leader, id, next.URL)))
		require.Eventually(t, func() bool {
			_, err := db.Get(t.Context(), "k")
			return err == nil && slices.Contains(db.all(), id)
		}, learnEvery-time.Second, 20*time.Millisecond, id)
		old.Close()
		got, err := db.Get(t.Context(), "k")
		require.NoError(t, err)
		require.Equal(t, id, got.Value)
		old = next
	}
	require.NotContains(t, db.all(), "n2", "the leader's list replaces the known members")
}
