package bus

import (
	"context"
	"net"
	"testing"

	"golang.org/x/net/nettest"
)

// The connection that gRPC uses conforms to net.Conn.
func TestConnection(t *testing.T) {
	nettest.TestConn(t, func() (dialled, accepted net.Conn, stop func(), err error) {
		l, err := Listen(context.Background(), "127.0.0.1:0")
		if err != nil {
			return nil, nil, nil, err
		}
		defer l.Close()
		if dialled, err = dial(context.Background(), l.Addr().String()); err != nil {
			return nil, nil, nil, err
		}
		accepted, err = l.Accept()
		return dialled, accepted, func() { dialled.Close(); accepted.Close() }, err
	})
}
