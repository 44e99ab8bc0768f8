package etcd

import (
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/history"
	"coup/systems"
	"coup/workload"
)

// Catches a response that is classified with the wrong outcome, which causes false alarms and hides real anomalies.
func TestClientClassesAnswers(t *testing.T) {
	read := workload.Op{F: history.Read, Key: "k", Node: "n1"}
	write := workload.Op{F: history.Write, Key: "k", Node: "n1", Value: history.Int(8)}
	cas := workload.Op{F: history.CAS, Key: "k", Node: "n1", Value: history.Pair{7, 8}}
	for name, c := range map[string]struct {
		op       workload.Op
		status   int // 0 closes the connection
		reply    string
		want     history.Type
		value    history.Value
		held     history.Value
		revision uint64
	}{
		"read": {read, 200, `{"header":{"revision":"9"},"kvs":[{"value":"Nw==","mod_revision":"5"}]}`,
			history.OK, history.Int(7), nil, 5},
		"read of nothing": {read, 200, `{"header":{"revision":"9"}}`, history.OK, nil, nil, 0},
		"read of rubbish": {read, 200, `{"kvs":[{"value":"eA==","mod_revision":"5"}]}`, history.OK,
			history.Int(-1), nil, 5},
		"read without a reply": {read, 0, ``, history.Fail, nil, nil, 0},
		"write":                {write, 200, `{"header":{"revision":"9"}}`, history.OK, history.Int(8), nil, 9},
		"leader changed": {write, 503, `{"code":14,"message":"etcdserver: leader changed"}`, history.Info,
			history.Int(8), nil, 0},
		"write that hangs up": {write, 0, ``, history.Info, history.Int(8), nil, 0},
		"half a reply":        {write, 200, `{"header":`, history.Info, history.Int(8), nil, 0},
		"nonsense was asked": {write, 400, `{"code":3,"message":"etcdserver: key is not provided"}`, history.Fail,
			history.Int(8), nil, 0},
		"cas": {cas, 200, `{"header":{"revision":"9"},"succeeded":true}`, history.OK,
			history.Pair{7, 8}, nil, 9},
		"cas that mismatches": {cas, 200,
			`{"header":{"revision":"9"},"responses":[{"response_range":{"kvs":[{"value":"NQ==","mod_revision":"4"}]}}]}`,
			history.Fail, history.Pair{7, 8}, history.Int(5), 4},
		"cas of nothing": {cas, 200, `{"header":{"revision":"9"},"responses":[{"response_range":{}}]}`, history.Fail,
			history.Pair{7, 8}, history.Absent{}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			var asked atomic.Int32
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				if asked.Add(1); c.status == 0 {
					panic(http.ErrAbortHandler)
				}
				w.WriteHeader(c.status)
				_, _ = io.WriteString(w, c.reply)
			}))
			defer server.Close()
			nodes := func() []cluster.Node { return []cluster.Node{{ID: "n1", ClientURL: server.URL}} }
			connection, err := System{}.Connect(systems.Settings{}, nodes)
			require.NoError(t, err)
			defer connection.Close()
			e := connection.Client().Do(t.Context(), c.op)
			require.Equal(t, c.want, e.Type, e.Error)
			require.Equal(t, c.value, e.Value)
			require.Equal(t, c.held, e.Held)
			require.Equal(t, c.revision, e.Revision)
			require.EqualValues(t, 1, asked.Load(), "nothing is sent again")
		})
	}
}

// Catches writes that were never sent but are recorded with an unknown outcome. Too many of those make a history
// impossible to check.
func TestARefusedConnectionDidNothing(t *testing.T) {
	server := httptest.NewServer(nil)
	url := server.URL
	server.Close()
	connection, err := System{}.Connect(systems.Settings{},
		func() []cluster.Node { return []cluster.Node{{ID: "n1", ClientURL: url}} })
	require.NoError(t, err)
	e := connection.Client().Do(t.Context(), workload.Op{F: history.Write, Key: "k", Node: "n1", Value: history.Int(8)})
	require.Equal(t, history.Fail, e.Type, e.Error)
}

func TestVersions(t *testing.T) {
	s, err := New("etcd")
	require.NoError(t, err)
	require.Equal(t, "etcd@"+Latest, s.Name())
	_, err = New("etcd@v3.5.2")
	require.NoError(t, err)
	for _, bad := range []string{"etcd@", "etcd@3.5", "etcd@v3.5.2 x", "etcd@../v3.5.2", "etcd@latest"} {
		_, err := New(bad)
		require.Error(t, err, bad)
	}
}

// Catches a cluster that is reported as unavailable while its members wait for each other at startup, which can take 35
// s with five members.
func TestMoreMembersTakeLongerToStart(t *testing.T) {
	s, err := New("etcd")
	require.NoError(t, err)
	require.Greater(t, s.Traits().Restart(5), 35*time.Second)
	require.Zero(t, s.Traits().Restart(1))
}
