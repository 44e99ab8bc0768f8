package server

import (
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Catches a client that locks out others by opening streams, whether it uses them or not, and one that loses an active
// stream to a client that has more streams.
func TestNoClientTakesAllStreams(t *testing.T) {
	s, open := listening(t, &scripted{}, nil)
	streams := func(host string, n int, busy bool) (made []*exchange) {
		for i := range n {
			e := newExchange(s)
			if e.from = fmt.Sprintf("%s:%d", host, 1000+i); busy {
				e.waiting = 1
			}
			s.open.Store(e, nil)
			s.exchanges.Add(1)
			made = append(made, e)
		}
		return made
	}
	left := func(all []*exchange) (n int) {
		for _, e := range all {
			if e.replaced.Load() {
				n++
			}
		}
		return n
	}
	modest, unused, busy := streams("10.0.0.1", 3, false), streams("10.0.0.2", 5, false), streams("10.0.0.3", 6, true)
	for range 2 {
		require.True(t, s.replace("10.0.0.4"))
	}
	require.Equal(t, 2, left(unused), "of the client with most that it does not use")
	for _, e := range append(modest, unused...) {
		s.open.Delete(e)
	}
	require.False(t, s.replace("10.0.0.3"), "it would end one of its own")
	require.True(t, s.replace("10.0.0.4"))
	require.Equal(t, 1, left(busy))

	// The same over gRPC: the stream ends with an error that gives the reason.
	for _, e := range busy {
		s.open.Delete(e)
	}
	s.exchanges.Store(maxExchanges - 1)
	first := open()
	require.Eventually(t, func() bool { return s.exchanges.Load() == maxExchanges }, 10*time.Second, time.Millisecond)
	second := open()
	_, err := first.Recv()
	require.Equal(t, codes.ResourceExhausted, status.Code(err), "%v", err)
	require.NoError(t, second.CloseSend())
	_, err = second.Recv()
	require.Equal(t, io.EOF, err, "it has its place")
}
