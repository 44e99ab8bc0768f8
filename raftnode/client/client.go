// Package client is the Go client for a raftnode cluster.
//
// Most programs should use a [DB], which finds the leader and retries safely. A [Client] is the lower-level interface:
// you name the node for each request, and the client sends the request at most once. It tries another node only after a
// definite rejection from a node that is not the leader. Every [Error] reports whether it is definite, meaning that the
// request had no effect and never will.
//
// The scheme of a node's URL selects the protocol for key and session requests. With http://HOST:PORT, each concurrent
// request needs its own connection. With grpc://HOST:PORT, or grpcs:// for TLS, all of a client's requests to the node
// share one stream and are batched into frames, which is much cheaper for both sides. All other requests use HTTP on
// the same port, or HTTPS if the scheme is https:// or grpcs://.
package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"coup/raftnode/api"
	"coup/raftnode/api/apipb"
)

// Options configures a Client. The zero value is ready to use.
type Options struct {
	// Timeout limits one operation, including its redirects. Zero means 5 s. If it is negative, only the caller's
	// context limits the operation.
	Timeout time.Duration
	// DialTimeout limits one connection attempt. Zero means 1 s.
	DialTimeout time.Duration
	// Dial connects to a node, and must respect its context. If it is nil, the client dials TCP.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// MaxRedirects is the maximum number of leader redirects that one operation follows. Zero means 3, and a negative
	// value means none.
	MaxRedirects int
	// MaxIdleConnections is the number of idle HTTP connections kept for each node. Zero means 256.
	MaxIdleConnections int
	// FollowURLs allows redirects to a leader that the client was not configured with, using the URL in the rejection.
	// Set it only if clients reach the nodes at the addresses that the nodes use for each other.
	FollowURLs bool
	// ByID declares that the client's node names are the nodes' IDs. If a different node responds to a membership query
	// or an admin command, the request fails with BadReply.
	ByID bool
	// TLS is required for the schemes https and grpcs. As on the peer bus, a node authenticates with a certificate
	// whose DNS name is its ID.
	TLS *tls.Config
	// Token, if not empty, is sent as a bearer token over https and grpcs. Nodes map tokens to roles.
	Token string
	// AnyNode skips the name check for https: any server certificate from a trusted authority is accepted. Use it if
	// you know the nodes' addresses but not their IDs.
	AnyNode bool
	// ForceChanges allows a membership change even if the responsive voters would not be a majority afterwards. The
	// cluster is then unavailable until enough other voters respond.
	ForceChanges bool
}

// DefaultRedirects is the default for Options.MaxRedirects.
const DefaultRedirects = 3

// A Client sends requests to the nodes of one cluster. It is safe for concurrent use.
type Client struct {
	aliases sync.Map // see Alias

	options   Options
	transport *transport
	name      string        // prefix of HTTP request IDs
	requests  atomic.Uint64 // number of HTTP requests so far

	mu     sync.RWMutex
	nodes  map[string]*url.URL
	hinted map[string]bool  // nodes whose URLs were learned from other nodes
	links  map[string]*link // gRPC streams, by node and URL

	turns turns // the order in which a DB tries the nodes
}

// A Result is a node's response to a successful operation.
type Result struct {
	Value    string // the key's value after the operation
	Found    bool   // for a read, whether the key exists; true for a write or CAS, false for a delete
	Revision uint64 // index of the entry that wrote Value or deleted the key; 0 if the key never existed
	Index    uint64 // the node's applied index when it responded
	Term     uint64 // the node's term when it responded
	Node     string // the node that responded
	// Repeated is true if an earlier attempt in the same session took effect, and this is its response.
	Repeated bool
	Lease    bool // the read was served from the leader's lease
}

// New returns a client for the given nodes. The map gives, for each node ID, the URL at which this client reaches the
// node.
func New(nodes map[string]string, o Options) (*Client, error) {
	o.Timeout = cmp.Or(o.Timeout, 5*time.Second)
	o.DialTimeout = cmp.Or(o.DialTimeout, time.Second)
	if o.Dial == nil {
		o.Dial = (&net.Dialer{Timeout: o.DialTimeout}).DialContext
	}
	o.MaxRedirects = cmp.Or(o.MaxRedirects, DefaultRedirects)
	o.MaxIdleConnections = cmp.Or(o.MaxIdleConnections, 256)
	c := &Client{nodes: make(map[string]*url.URL), hinted: make(map[string]bool), links: make(map[string]*link),
		options: o, transport: newTransport(o), name: newSender()}
	for id, raw := range nodes {
		if err := c.Learn(id, raw); err != nil {
			return nil, err
		}
	}
	return c, nil
}

// Learn adds a node to the client, or replaces the URL of a known node.
func (c *Client) Learn(node, raw string) error { return c.learn(node, raw, false) }

// Alias makes the client follow a redirect to name by contacting the known node that it calls node.
func (c *Client) Alias(name, node string) { c.aliases.Store(name, node) }

func (c *Client) learn(node, raw string, hinted bool) error {
	u, err := url.Parse(raw)
	if err != nil {
		return fmt.Errorf("client: node %s: %w", node, err)
	}
	if !slices.Contains(schemes, u.Scheme) || u.Host == "" || strings.Trim(u.Path, "/") != "" {
		return fmt.Errorf("client: node %s: %q is not of the form http://HOST:PORT, https://, grpc:// or grpcs://", node, raw)
	}
	if secured(u) && c.options.TLS == nil {
		return fmt.Errorf("client: node %s: %s needs Options.TLS", node, raw)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if now := c.nodes[node]; hinted && now != nil && now.Host == u.Host {
		return nil // keep the scheme (HTTP or gRPC) that is already in use
	}
	c.nodes[node] = &url.URL{Scheme: u.Scheme, Host: u.Host}
	c.hinted[node] = hinted
	return nil
}

// secured reports whether the URL's scheme uses TLS.
func secured(u *url.URL) bool { return u.Scheme == "https" || u.Scheme == "grpcs" }

// Nodes returns the sorted IDs of all nodes that the client knows.
func (c *Client) Nodes() []string {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return slices.Sorted(maps.Keys(c.nodes))
}

var schemes = []string{"http", "https", "grpc", "grpcs"}

func (c *Client) at(node string) (base *url.URL, known bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	base, known = c.nodes[node]
	return base, known
}

// host returns a node's HOST:PORT, or "" if the node is unknown.
func (c *Client) host(node string) string {
	if base, known := c.at(node); known {
		return base.Host
	}
	return ""
}

// Close closes idle connections. It does not interrupt operations in progress.
func (c *Client) Close() {
	c.transport.http.CloseIdleConnections()
	c.mu.RLock()
	defer c.mu.RUnlock()
	for _, l := range c.links {
		l.closeIdle()
	}
}

// Read performs a linearizable read. If the key is absent, it returns no error and Found is false.
func (c *Client) Read(ctx context.Context, node, key string) (Result, error) {
	return c.read(ctx, node, key, apipb.Consistency_LINEARIZABLE)
}

// LeaseRead reads from the leader's lease if the nodes run with --lease-drift, and otherwise behaves like Read. A lease
// read is linearizable only while clock drift stays within that bound.
func (c *Client) LeaseRead(ctx context.Context, node, key string) (Result, error) {
	return c.read(ctx, node, key, apipb.Consistency_LEASE)
}

// FollowerRead performs a linearizable read that the named node serves itself, even if it is not the leader.
func (c *Client) FollowerRead(ctx context.Context, node, key string) (Result, error) {
	return c.read(ctx, node, key, apipb.Consistency_FOLLOWER)
}

// Stale reads the named node's local state, which may be arbitrarily out of date.
func (c *Client) Stale(ctx context.Context, node, key string) (Result, error) {
	return c.read(ctx, node, key, apipb.Consistency_STALE)
}

func (c *Client) read(ctx context.Context, node, key string, how apipb.Consistency) (Result, error) {
	answer, err := c.operate(ctx, node, &apipb.Request{Op: apipb.Op_READ, Key: key, Consistency: how})
	if err != nil {
		if refused, is := errors.AsType[*Error](err); is {
			if absent, ok := refused.Absent(); ok {
				return absent, nil
			}
		}
	}
	return result(answer.Answer, true, err)
}

// Write sets key to value.
func (c *Client) Write(ctx context.Context, node, key, value string) (Result, error) {
	answer, err := c.operate(ctx, node, write(key, value, place{}))
	return result(answer.Answer, true, err)
}

// CAS sets key to value if its current value is expect. Otherwise it returns an error of type api.CASMismatch, or
// api.KeyNotFound if the key is absent.
func (c *Client) CAS(ctx context.Context, node, key, expect, value string) (Result, error) {
	answer, err := c.operate(ctx, node, cas(key, expect, value, place{}))
	return result(answer.Answer, true, err)
}

// Delete removes key. When it is absent the error is of type api.KeyNotFound.
func (c *Client) Delete(ctx context.Context, node, key string) (Result, error) {
	answer, err := c.operate(ctx, node, remove(key, place{}))
	return result(answer.Answer, false, err)
}

// Status returns the named node's status. It follows no redirects.
func (c *Client) Status(ctx context.Context, node string) (api.Status, error) {
	ctx, cancel := c.bound(ctx)
	defer cancel()
	var s api.Status
	if err := c.exchange(ctx, node, request{method: http.MethodGet, path: "/raft/status"}, false, &s); err != nil {
		return api.Status{}, err
	}
	if s.ID == "" {
		return api.Status{}, &Error{Type: BadReply, Message: "the status has no node ID", Definite: true, Node: node}
	}
	return s, nil
}

// follow calls attempt for node, and follows redirects to the leader for as long as the rejections are definite. It
// returns the last node that it tried.
func (c *Client) follow(node string, attempt func(node string) *Error) (last string, err *Error) {
	for hops := 0; ; hops++ {
		err := attempt(node)
		if err == nil {
			c.turns.heard(c.host(node))
			return node, nil
		}
		leader := err.Elsewhere()
		if known, aliased := c.aliases.Load(leader); aliased {
			leader = known.(string)
		}
		if hops >= c.options.MaxRedirects || leader == "" || !c.knows(leader, err.LeaderURL) ||
			c.turns.isSilent(c.host(leader)) {
			return node, err
		}
		node = leader
	}
}

// knows reports whether the client can follow a redirect to node. If FollowURLs is set, it records url for a node that
// is unknown, or known only from earlier hints, since such a node may have moved.
func (c *Client) knows(node, url string) bool {
	c.mu.RLock()
	_, known := c.nodes[node]
	told := known && !c.hinted[node]
	c.mu.RUnlock()
	if told || url == "" || !c.options.FollowURLs {
		return known
	}
	return c.learn(node, url, true) == nil || known
}

func (c *Client) bound(ctx context.Context) (context.Context, context.CancelFunc) {
	if c.options.Timeout < 0 {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, c.options.Timeout)
}

// maxReply limits the size of a response, in bytes. No node sends this much.
const maxReply = 32 << 20

// exchange sends one HTTP request, without retries, and decodes the response into reply. effect is true if the request
// can change state.
func (c *Client) exchange(ctx context.Context, node string, r request, effect bool, reply any) *Error {
	var body []byte
	if r.body != nil {
		var err error
		if body, err = encode(r.body); err != nil {
			return &Error{Type: api.BadRequest, Message: err.Error(), Definite: true, Node: node, Err: err}
		}
	}
	ctx, at, refused := c.locate(ctx, node, r.path)
	if refused != nil {
		return refused
	}
	number := c.requests.Add(1)
	status, content, err := c.transport.roundTrip(ctx, requestID(c.name, number), r.method, at, r.query, body)
	if err != nil {
		return Failed(node, effect, err).of(c.name, number)
	}
	if status != http.StatusOK {
		return refusal(node, effect, status, content).of(c.name, number)
	}
	if err := json.Unmarshal(content, reply); err != nil {
		return (&Error{Type: BadReply, Message: "cannot decode a successful response: " + err.Error(), Definite: !effect,
			Node: node, Status: status, Err: err}).of(c.name, number)
	}
	return nil
}

// locate returns the context and the URL for a request to path on node.
func (c *Client) locate(ctx context.Context, node, path string) (context.Context, string, *Error) {
	base, ok := c.at(node)
	switch {
	case !ok:
		return ctx, "", &Error{Type: UnknownNode, Message: "no such node", Definite: true, Node: node}
	case secured(base):
		return context.WithValue(ctx, nodeKey{}, node), "https://" + base.Host + path, nil
	}
	return ctx, "http://" + base.Host + path, nil
}

func readAll(r io.Reader) ([]byte, error) {
	content, err := io.ReadAll(io.LimitReader(r, maxReply+1))
	if err == nil && len(content) > maxReply {
		err = fmt.Errorf("the response exceeds %d bytes", maxReply)
	}
	return content, err
}

func result(a api.Answer, found bool, err error) (Result, error) {
	if err != nil {
		return Result{}, err
	}
	return Answered(a, found), nil
}

// Answered converts a successful response to a Result. Pass false as found for a deletion.
func Answered(a api.Answer, found bool) Result {
	return Result{Value: a.Value, Found: found, Revision: a.Revision, Index: a.Index, Term: a.Term, Node: string(a.Node),
		Repeated: a.Repeated, Lease: a.Lease}
}

// Absent converts an api.KeyNotFound error to the Result of reading an absent key. For any other error, ok is false.
func (e *Error) Absent() (r Result, ok bool) {
	if e.Type != api.KeyNotFound {
		return Result{}, false
	}
	return Result{Revision: e.Revision, Index: e.Index, Term: e.Term, Node: e.Node, Lease: e.Lease}, true
}
