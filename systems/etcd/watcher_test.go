package etcd

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/internal/process"
)

// Catches a watch that buffers a message of any size, and one that rejects a large but permitted message.
func TestAWatchEndsAtAnOversizedMessage(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		for _, padding := range []int{1 << 20, process.MaxResponse} {
			_, _ = fmt.Fprintln(w, `{"result":{"created":true}}`, strings.Repeat(" ", padding))
		}
	}))
	defer server.Close()
	w := watcher{connection: &connection{http: server.Client()}}
	s, err := w.begin(t.Context(), server.URL, "k", "n1", 1)
	require.NoError(t, err)
	defer s.close()
	delivered := 0
	for range s.reports {
		delivered++
	}
	require.Equal(t, 1, delivered)
	_, err = s.collect()
	require.ErrorContains(t, err, "the watch has ended")
}
