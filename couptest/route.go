package couptest

import (
	"context"
	"net"
	"net/http"
	"sync"

	"coup/cluster/memory"
	"coup/systems"
)

// A route connects the clients of one simulated run to its nodes.
type route struct {
	to   *memory.Cluster
	http http.Transport
}

// idleConnections lets every client keep its connection to a node. With the default of 2, many requests would dial.
const idleConnections = 64

type routeKey struct{}

func newRoute() *route {
	r := &route{}
	r.http.DialContext = r.dial
	r.http.MaxIdleConnsPerHost = idleConnections
	return r
}

// attach returns a context with which http.DefaultClient and systems.Dial use the route.
func (r *route) attach(ctx context.Context) context.Context {
	return context.WithValue(systems.WithDial(ctx, r.dial), routeKey{}, r)
}

func (r *route) dial(ctx context.Context, network, address string) (net.Conn, error) {
	return r.to.Dial(ctx, network, address)
}

// A router sends each request of http.DefaultTransport over the route in its context, if it has one.
type router struct{}

func (router) RoundTrip(request *http.Request) (*http.Response, error) {
	if r, simulated := request.Context().Value(routeKey{}).(*route); simulated {
		return r.http.RoundTrip(request)
	}
	return nil, http.ErrSkipAltProtocol
}

var routeClients = sync.OnceFunc(func() {
	if transport, standard := http.DefaultTransport.(*http.Transport); standard {
		transport.RegisterProtocol("http", router{})
	}
})
