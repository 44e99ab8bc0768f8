package etcd

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"sync"

	"coup/cluster"
	"coup/history"
	"coup/internal/process"
	"coup/systems"
	"coup/workload"
)

// A connection talks to etcd through its HTTP gateway. Requests are never duplicated, because net/http retries a POST
// only if none of it was written.
type connection struct {
	http     *http.Client
	nodes    func() []cluster.Node
	workload string
	// keyPrefix begins every key of a run on nodes that were already running.
	keyPrefix string

	mu       sync.Mutex
	members  map[string]string  // node by member ID, as each node reported
	ballots  map[string]ballot  // by node
	replicas map[string]replica // by node
	guarded  bool               // the guard keys have been created; see logs
}

// Connect implements systems.System.
func (System) Connect(s systems.Settings, nodes func() []cluster.Node) (systems.Connection, error) {
	return &connection{
		http:  &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 256}},
		nodes: nodes, workload: s.Workload, members: map[string]string{}, ballots: map[string]ballot{},
		replicas: map[string]replica{}, keyPrefix: s.Cluster.KeyPrefix,
	}, nil
}

// Close implements systems.Connection.
func (c *connection) Close() { c.http.CloseIdleConnections() }

// Client implements systems.Connection.
func (c *connection) Client() workload.Client {
	switch c.workload {
	case "set":
		return client{c, c.lists}
	case "log":
		return client{c, c.logs}
	case "lock":
		return client{c, (&locks{connection: c, leases: map[history.Value]number{}}).do}
	case "append", "bank":
		return client{c, c.transact}
	case "mvcc":
		return client{c, c.revisions}
	case "watch":
		w := &watcher{}
		w.client = client{c, w.do}
		return w
	}
	return client{c, c.registers}
}

// FloodClient implements systems.Flooder.
func (c *connection) FloodClient() workload.Client { return client{c, c.registers} }

// A client performs the operations of one process. do executes an operation and stores its result in done.
type client struct {
	*connection
	do func(ctx context.Context, url string, op workload.Op, done *history.Event) error
}

// Do implements workload.Client.
func (c client) Do(ctx context.Context, op workload.Op) history.Event {
	done := op.Invocation(0)
	url, err := c.url(op.Node)
	if err == nil {
		err = c.do(ctx, url, op, &done)
	}
	if hadNoEffect(err) {
		err = systems.Failed(err)
	}
	systems.End(&done, err)
	return done
}

// A refusal is an error response from etcd.
type refusal struct {
	Code    int    `json:"code"` // gRPC status code
	Message string `json:"message"`
	status  int    // HTTP status code
}

func (r *refusal) Error() string { return fmt.Sprintf("HTTP status %d: %.200s", r.status, r.Message) }

// transportError wraps a transport error, and describes it with systems.Reason.
type transportError struct{ error }

func (u *transportError) Error() string { return systems.Reason(u.error) }
func (u *transportError) Unwrap() error { return u.error }

// invalidArgument is the gRPC status code of a malformed request.
const invalidArgument = 3

// post posts payload as JSON and decodes the response into reply.
func (c *connection) post(ctx context.Context, url, route string, payload, reply any) error {
	body, err := json.Marshal(payload)
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url+route, bytes.NewReader(body))
	if err != nil {
		return err
	}
	return c.send(request, reply)
}

func (c *connection) send(request *http.Request, reply any) error {
	response, err := c.http.Do(request)
	if err != nil {
		return &transportError{err}
	}
	defer response.Body.Close()
	text, err := process.ReadResponse(response.Body)
	if err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		refused := &refusal{status: response.StatusCode}
		if json.Unmarshal(text, refused) != nil {
			refused.Message = string(text)
		}
		return refused
	}
	return json.Unmarshal(text, reply)
}

// hadNoEffect reports whether an error proves that a change has not taken effect and never will.
func hadNoEffect(err error) bool {
	var refused *refusal
	return systems.Harmless(err) || systems.Unsent(err) || errors.As(err, &refused) && refused.Code == invalidArgument
}

// url returns the client URL of a node.
func (c *connection) url(node string) (string, error) {
	n, err := systems.Find(c.nodes(), node)
	return n.ClientURL, err
}

// number is a 64-bit integer, which the gateway encodes as a JSON string.
type number uint64

// MarshalJSON implements json.Marshaler.
func (n number) MarshalJSON() ([]byte, error) {
	return strconv.AppendQuote(nil, strconv.FormatUint(uint64(n), 10)), nil
}

// UnmarshalJSON implements json.Unmarshaler.
func (n *number) UnmarshalJSON(text []byte) error {
	value, err := strconv.ParseUint(string(bytes.Trim(text, `"`)), 10, 64)
	*n = number(value)
	return err
}
