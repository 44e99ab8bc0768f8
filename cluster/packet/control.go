package packet

import (
	"context"
	"net/http"
	"net/netip"
	"time"

	"coup/cluster"
	"coup/cluster/rpc"
)

// PathVariable names the environment variable that holds the URL prefix under which Serve responds, such as "/secret".
// The default is the root. With a unique prefix, a request that reaches the wrong agent fails.
const PathVariable = "COUP_AGENT_PATH"

// Handler returns an HTTP handler that serves a Client's calls with e.
func Handler(e Endpoint) http.Handler {
	mux := http.NewServeMux()
	rpc.Serve(mux, struct{ Endpoint }{e})
	if t, can := e.(Trapper); can {
		rpc.Serve(mux, struct{ Trapper }{t})
	}
	if g, can := e.(guarder); can {
		rpc.Serve(mux, struct{ guarder }{g})
	}
	return mux
}

// A Client is an Endpoint that forwards each call to the agent at URL.
type Client struct {
	URL  string
	HTTP *http.Client
}

var _ interface {
	Endpoint
	Trapper
} = (*Client)(nil)

func (c *Client) agent() rpc.Agent { return rpc.Agent{Name: "packet agent", URL: c.URL, HTTP: c.HTTP} }

// List implements [Endpoint].
func (c *Client) List(ctx context.Context) ([]Dropped, error) {
	return rpc.Call[[]Dropped](ctx, c.agent(), "List")
}

// Features implements [Endpoint].
func (c *Client) Features(ctx context.Context) ([]cluster.Capability, error) {
	return rpc.Call[[]cluster.Capability](ctx, c.agent(), "Features")
}

// Interfaces implements [Endpoint].
func (c *Client) Interfaces(ctx context.Context) (map[string][]netip.Prefix, error) {
	return rpc.Call[map[string][]netip.Prefix](ctx, c.agent(), "Interfaces")
}

// Disturb implements [Endpoint].
func (c *Client) Disturb(ctx context.Context, peers []Peer, d cluster.Degradation) error {
	return c.agent().Order(ctx, "Disturb", peers, d)
}

// Calm implements [Endpoint].
func (c *Client) Calm(ctx context.Context, peers []Peer, kind cluster.Disturbance) error {
	return c.agent().Order(ctx, "Calm", peers, kind)
}

// Send implements [Endpoint].
func (c *Client) Send(ctx context.Context, to netip.Addr, nonces []uint64) error {
	return c.agent().Order(ctx, "Send", to, nonces)
}

// Received implements [Endpoint].
func (c *Client) Received(ctx context.Context, nonces []uint64, wait time.Duration) (Arrived, error) {
	return rpc.Call[Arrived](ctx, c.agent(), "Received", nonces, wait)
}

// Damaged implements [Endpoint].
func (c *Client) Damaged(ctx context.Context) (int, error) {
	return rpc.Call[int](ctx, c.agent(), "Damaged")
}

// Connect implements [Endpoint].
func (c *Client) Connect(ctx context.Context, to netip.Addr) error {
	return c.agent().Order(ctx, "Connect", to)
}

// Talk implements [Endpoint].
func (c *Client) Talk(ctx context.Context, to netip.Addr, fresh bool) (cluster.Passage, error) {
	return rpc.Call[cluster.Passage](ctx, c.agent(), "Talk", to, fresh)
}

// SetTraps implements [Trapper].
func (c *Client) SetTraps(ctx context.Context, traps []Trap) error {
	return c.agent().Order(ctx, "SetTraps", traps)
}

// Catches implements [Trapper].
func (c *Client) Catches(ctx context.Context) ([]cluster.Catch, error) {
	return rpc.Call[[]cluster.Catch](ctx, c.agent(), "Catches")
}

// Release implements [Trapper].
func (c *Client) Release(ctx context.Context) ([]cluster.Catch, error) {
	return rpc.Call[[]cluster.Catch](ctx, c.agent(), "Release")
}
