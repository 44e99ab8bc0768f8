package hashicorp

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/history"
	"coup/systems"
	"coup/workload"
)

// Catches a response that is classified with the wrong outcome, and a client that retries a request that may have been
// received.
func TestClientClassifiesResponses(t *testing.T) {
	read := workload.Op{F: history.Read, Key: "k", Node: "n1"}
	write := workload.Op{F: history.Write, Key: "k", Node: "n1", Value: history.Int(8)}
	cas := workload.Op{F: history.CAS, Key: "k", Node: "n1", Value: history.Pair{7, 8}}
	for name, c := range map[string]struct {
		op     workload.Op
		status int // 0 closes the connection
		answer string
		want   history.Type
		value  history.Value
		held   history.Value
	}{
		"read":                {read, 200, `{"value":"7","revision":5}`, history.OK, history.Int(7), nil},
		"read of nothing":     {read, 200, `null`, history.OK, nil, nil},
		"read of rubbish":     {read, 200, `{"value":"x","revision":5}`, history.OK, history.Int(-1), nil},
		"write":               {write, 200, `{"value":"8","revision":5}`, history.OK, history.Int(8), nil},
		"leadership lost":     {write, 500, `leadership lost`, history.Info, history.Int(8), nil},
		"never enqueued":      {write, 503, `timed out`, history.Fail, history.Int(8), nil},
		"hangs up":            {write, 0, ``, history.Info, history.Int(8), nil},
		"cas":                 {cas, 200, `{"value":"8","revision":5}`, history.OK, history.Pair{7, 8}, nil},
		"cas that mismatches": {cas, 409, `{"value":"5","revision":5}`, history.Fail, history.Pair{7, 8}, history.Int(5)},
		"cas of nothing":      {cas, 409, `null`, history.Fail, history.Pair{7, 8}, history.Absent{}},
	} {
		t.Run(name, func(t *testing.T) {
			var asked atomic.Int32
			leader := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				if asked.Add(1); c.status == 0 {
					panic(http.ErrAbortHandler)
				}
				w.WriteHeader(c.status)
				_, _ = io.WriteString(w, c.answer)
			}))
			defer leader.Close()
			follower := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.WriteHeader(http.StatusMisdirectedRequest)
				fmt.Fprintln(w, "n2")
			}))
			defer follower.Close()
			connection, err := System{}.Connect(systems.Settings{}, func() []cluster.Node {
				return []cluster.Node{{ID: "n1", ClientURL: follower.URL}, {ID: "n2", ClientURL: leader.URL}}
			})
			require.NoError(t, err)
			defer connection.Close()
			e := connection.Client().Do(t.Context(), c.op)
			require.Equal(t, c.want, e.Type, e.Error)
			require.Equal(t, c.value, e.Value)
			require.Equal(t, c.held, e.Held)
			require.Equal(t, "n2", e.Node)
			require.EqualValues(t, 1, asked.Load())
		})
	}
}

// Catches replicas that seem to diverge, because the library counts the first command as applied before it is, and
// one that escapes the comparison because it never applies any.
func TestAStateWithoutAnyCommandFollowsTheFirstEntry(t *testing.T) {
	for position, status := range map[uint64]string{
		1: `{"applied": 3, "state": "0000000000000000", "state_at": 0}`,
		3: `{"applied": 4, "state": "68e9474d7937c54d", "state_at": 3}`,
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = io.WriteString(w, status)
		}))
		defer server.Close()
		node := cluster.Node{ID: "n1", ClientURL: server.URL}
		connection, err := System{}.Connect(systems.Settings{}, func() []cluster.Node { return []cluster.Node{node} })
		require.NoError(t, err)
		defer connection.Close()
		observed := connection.Observe(t.Context(), node)
		require.Empty(t, observed.Error)
		require.Equal(t, position, observed.HashPosition())
	}
}

// The built program has no version of its own, so run.json must get the library's from the system.
func TestTheProductIsTheLibrary(t *testing.T) {
	system, err := New("hashicorp@v1.6.0")
	require.NoError(t, err)
	version, _ := systems.Packaged(system).Product(t.Context())
	require.Equal(t, "v1.6.0", version)
}
