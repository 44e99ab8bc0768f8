package nats

import (
	"bufio"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches a client that receives the response to another client's request. Connections to two servers may have the same
// local port, and these two have the same local address.
func TestEachConnectionHasItsOwnInbox(t *testing.T) {
	inboxes := map[string]bool{}
	for range 2 {
		here, there := net.Pipe()
		subscribed := make(chan string, 1)
		go func() {
			defer there.Close()
			fmt.Fprintf(there, "INFO {\"server_id\":\"S\"}\r\n")
			in := bufio.NewReader(there)
			for {
				line, err := in.ReadString('\n')
				if err != nil {
					return
				}
				if subject, found := strings.CutPrefix(line, "SUB "); found {
					subscribed <- subject
				}
				if strings.HasPrefix(line, "PING") {
					fmt.Fprintf(there, "PONG\r\n")
				}
			}
		}()
		l := newLink(here)
		require.NoError(t, l.greet(t.Context(), client))
		inboxes[<-subscribed] = true
		require.NoError(t, l.Close())
	}
	require.Len(t, inboxes, 2)
}

func TestALineOfTheProtocolHasALimit(t *testing.T) {
	l := newLink(nil)
	l.in.Reset(strings.NewReader("PING\r\n" + strings.Repeat("x", 1<<20) + "\r\n"))
	line, err := l.line()
	require.NoError(t, err)
	require.Equal(t, "PING", line)
	_, err = l.line()
	require.ErrorContains(t, err, "exceeds the limit of 64 KiB")
}
