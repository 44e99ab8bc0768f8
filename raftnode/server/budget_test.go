package server

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"coup/raftnode/api"
	"coup/raftnode/api/apipb"
	"coup/raftnode/fsm"
)

// Many clients stay within the per-stream limits but never read. Together they must not exceed the node's budget, and
// they are disconnected when others need it. Catches memory that grows with the number of streams, and a budget that is
// never released.
func TestManySlowClientsCostNoMemory(t *testing.T) {
	const most, value, each = 8 << 20, 900 << 10, 10
	big := answered
	big.Value = strings.Repeat("v", value)
	r := &scripted{decide: func(c fsm.Command) outcome {
		if c.Key == "small" {
			return outcome{result: answered}
		}
		return outcome{result: big}
	}}
	s, open := listening(t, r, func(o *Options) { o.MaxClientBytes = most })
	asks := func(key string, n int) *apipb.Requests {
		frame := &apipb.Requests{}
		for i := range n {
			frame.Requests = append(frame.Requests, apipb.Request{Id: uint64(i), Op: apipb.Op_READ, Key: key})
		}
		return frame
	}
	const clients = 20
	slow := make([]conversation, clients)
	for i := range slow {
		slow[i] = open()
		require.NoError(t, slow[i].Send(asks("big", each)))
		// Allow for gRPC's own copy of each frame that it is sending.
		require.Less(t, s.budget.taken.Load(), int64(most+clients*(value+value/2)))
	}
	eventually(t, func() bool { return s.budget.taken.Load() > most/2 })
	modest := open()
	eventually(t, func() bool {
		require.NoError(t, modest.Send(asks("small", 1)))
		a := gather(t, modest, 1)[0]
		if a.Refusal != nil {
			require.Equal(t, api.Overloaded, a.Refusal.Type)
			require.True(t, a.Refusal.Definite)
		}
		return a.Refusal == nil
	})
	cut := 0
	for _, stream := range slow {
		for n := 0; n < each; {
			frame, err := stream.Recv()
			if err != nil {
				require.Contains(t, []codes.Code{codes.Unavailable, codes.ResourceExhausted}, status.Code(err))
				cut++
				break
			}
			n += len(frame.Answers)
		}
	}
	require.NotZero(t, cut)
	eventually(t, func() bool { return s.budget.taken.Load() == 0 })
}

// An unfinished request body counts toward the budget only with the bytes received so far. Catches a node that
// allocates for every body, and one that counts the announced length.
func TestUnfinishedBodiesCostNoMemory(t *testing.T) {
	const most, length = 4 << 20, 1 << 20
	s, _ := listening(t, &scripted{decide: func(fsm.Command) outcome { return outcome{result: answered} }},
		func(o *Options) { o.MaxClientBytes = most })
	server := httptest.NewServer(s.Handler())
	defer server.Close()
	begin := func(sent int) net.Conn {
		c, err := net.Dial("tcp", server.Listener.Addr().String())
		require.NoError(t, err)
		t.Cleanup(func() { c.Close() })
		fmt.Fprintf(c, "PUT /kv/k HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n%s", length, strings.Repeat("x", sent))
		return c
	}
	var idle []net.Conn
	for range 100 {
		idle = append(idle, begin(0))
	}
	eventually(t, func() bool { return s.underWay.Load() == 100 })
	require.Less(t, s.budget.taken.Load(), int64(100*smallShare+1))
	for _, c := range idle {
		c.Close()
	}
	eventually(t, func() bool { return s.budget.taken.Load() == 0 })

	var all []net.Conn
	for range 20 {
		all = append(all, begin(length-1))
		require.LessOrEqual(t, s.budget.taken.Load(), int64(most+20*smallShare))
	}
	eventually(t, func() bool { return s.underWay.Load() <= most/length })
	small, err := http.Post(server.URL+"/raft/transfer", "application/json", strings.NewReader(`{}`))
	require.NoError(t, err)
	small.Body.Close()
	require.Equal(t, http.StatusBadRequest, small.StatusCode, "the operator is heard")
	for _, c := range all[len(all)-1:] {
		answer, err := io.ReadAll(c)
		require.NoError(t, err)
		require.Contains(t, string(answer), "503 ")
		require.Contains(t, string(answer), `"type":"overloaded"`)
		require.Contains(t, string(answer), `"definite":true`)
	}
	for _, c := range all {
		c.Close()
	}
	eventually(t, func() bool { return s.budget.taken.Load() == 0 })
}

// HTTP responses count toward the budget before they are sent. A write always gets its response, even without room.
func TestAnswersByHTTPAreCounted(t *testing.T) {
	big := answered
	big.Value = strings.Repeat("v", 1<<20)
	s, _ := listening(t, &scripted{decide: func(fsm.Command) outcome { return outcome{result: big} }},
		func(o *Options) { o.MaxClientBytes = 1 << 19 })
	for _, c := range []struct {
		method, body string
		status       int
	}{{http.MethodGet, "", http.StatusServiceUnavailable}, {http.MethodPut, `{"value":"v"}`, http.StatusOK}} {
		w := httptest.NewRecorder()
		s.Handler().ServeHTTP(w, httptest.NewRequest(c.method, "/kv/k", strings.NewReader(c.body)))
		require.Equal(t, c.status, w.Code)
		require.Zero(t, s.budget.taken.Load())
	}
}
