package relay

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMain(m *testing.M) {
	if os.Getenv("COUP_TEST_RELAY") != "" {
		if err := Serve(context.Background(), nil); err != nil {
			os.Exit(1)
		}
		os.Exit(0)
	}
	os.Exit(m.Run())
}

type pipes struct {
	io.Reader
	io.WriteCloser
}

// Catches connections that are mixed up, truncated, or outlive the relay.
func TestRelayCarriesConnections(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		text, _ := io.ReadAll(r.Body)
		_, _ = w.Write(text)
	}))
	defer server.Close()
	address, err := url.Parse(server.URL)
	require.NoError(t, err)
	port, err := strconv.ParseUint(address.Port(), 10, 16)
	require.NoError(t, err)

	far := exec.Command("/proc/self/exe")
	far.Env = append(os.Environ(), "COUP_TEST_RELAY=yes")
	in, err := far.StdinPipe()
	require.NoError(t, err)
	out, err := far.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, far.Start())
	tunnel, err := NewTunnel(pipes{out, in})
	require.NoError(t, err)

	near, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer near.Close()
	go func() {
		for {
			conn, err := near.Accept()
			if err != nil {
				return
			}
			go func() { _ = tunnel.Carry(conn, uint16(port)) }()
		}
	}()
	var group sync.WaitGroup
	for i := range 20 {
		group.Go(func() {
			text := strings.Repeat(strconv.Itoa(i), 100_000)
			answer, err := http.Post("http://"+near.Addr().String(), "", strings.NewReader(text))
			if err != nil {
				t.Error(err)
				return
			}
			defer answer.Body.Close()
			got, err := io.ReadAll(answer.Body)
			if err != nil || string(got) != text {
				t.Errorf("%d of %d bytes came back: %v", len(got), len(text), err)
			}
		})
	}
	group.Wait()
	require.False(t, tunnel.IsClosed())
	require.NoError(t, tunnel.Close())
	require.NoError(t, far.Wait(), "the relay ends with the tunnel")
}
