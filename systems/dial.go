package systems

import (
	"context"
	"net"
)

type dialKey struct{}

// WithDial returns a context that makes [Dial] use the given function instead of the real network.
func WithDial(ctx context.Context, dial func(ctx context.Context, network, address string) (net.Conn, error),
) context.Context {
	return context.WithValue(ctx, dialKey{}, dial)
}

// Dial connects a client to a node. A client that uses Dial with the context that it was given works with both real and
// simulated nodes.
func Dial(ctx context.Context, network, address string) (net.Conn, error) {
	if dial, other := ctx.Value(dialKey{}).(func(context.Context, string, string) (net.Conn, error)); other {
		return dial(ctx, network, address)
	}
	return new(net.Dialer).DialContext(ctx, network, address)
}
