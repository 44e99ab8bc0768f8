package file

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"coup/history"
	"coup/systems"
	"coup/workload"
)

// A request is one line of JSON sent to the client program.
type request struct {
	Op    history.F `json:"op"`
	Key   string    `json:"key"`
	Value any       `json:"value"` // null for a read; [expected, new] for a cas
	Node  string    `json:"node"`
	URL   string    `json:"url"` // the node's client URL: http://HOST:PORT
	// Workload is set if the operation is one that this workload defines for itself.
	Workload string `json:"workload,omitempty"`
	// URLs holds the URLs of the node's additional ports, by port number.
	URLs map[string]string `json:"urls,omitempty"`
	// Nodes holds the URLs of all nodes by name. It is set for ready, because the program may have to form the cluster.
	Nodes   map[string]string `json:"nodes,omitempty"`
	Timeout float64           `json:"timeout"` // seconds
	// Joins is set for ready if the program must not form a cluster at this node. See cluster.Node.
	Joins bool `json:"joins,omitempty"`
	// Alone is set for role if there is only one node. A program that needs no more can do without ready, which would
	// double the requests of each status poll.
	Alone bool `json:"alone,omitempty"`
	// Member is the node that a membership request changes. Such a request also has Nodes.
	Member *memberField `json:"member,omitempty"`
	// Add and Remove are the voters that replace-voters changes.
	Add    []memberField `json:"add,omitzero"`
	Remove []memberField `json:"remove,omitzero"`
	// Namespace is set if the nodes may have other data than the run's.
	Namespace string `json:"namespace,omitempty"`
	// Endpoint is set if the node is an endpoint.
	Endpoint *Endpoint `json:"endpoint,omitempty"`
	// Reconnect asks the program to close the connections that it has kept, before it sends the request.
	Reconnect bool `json:"reconnect,omitempty"`
	// Client is set if the process serves several clients. The response must repeat it.
	Client int `json:"client,omitempty"`
}

// A response is the client program's one-line response to a request.
type response struct {
	Result   history.Type    `json:"result"`
	Value    json.RawMessage `json:"value"`
	Error    string          `json:"error"`
	Revision counter         `json:"revision"`
	Store    counter         `json:"store_revision"`
	Node     any             `json:"node"` // the node that responded, if it is not the one addressed
	// Mismatch means that a cas failed because the register held an unexpected value, or that an acquire failed because
	// another client holds the lock.
	Mismatch bool `json:"mismatch"`
	// Impossible means that no correct system could have given the response that Error describes.
	Impossible bool `json:"impossible"`
	// Of, in the response to role, names the shard or list of shards that the node leads or follows. It is omitted if
	// one node leads all data.
	Of any `json:"of"`
	// Term, in the response to role, is the node's term. It is optional.
	Term json.RawMessage `json:"term"`
	// Applied and StateHash, in the response to role, are the index of the last entry that the node has applied, and a
	// hash of its state at that index. Both are optional.
	Applied   json.RawMessage `json:"applied"`
	StateHash json.RawMessage `json:"state_hash"`
	// FirstIndex, LastIndex and LastTerm, in the response to role, describe the node's log. All are optional.
	FirstIndex json.RawMessage `json:"first_index"`
	LastIndex  json.RawMessage `json:"last_index"`
	LastTerm   json.RawMessage `json:"last_term"`
	// Server, in the response to role, identifies the server behind the node. It is optional.
	Server json.RawMessage `json:"server"`
	// Learners, in the response to list-members, are the members without a vote. Value holds the voters.
	Learners json.RawMessage `json:"learners"`
	// Knows, in the response to hello, declares the operations and optional requests that the program supports.
	Knows []history.F `json:"knows"`
	// Concurrent, in the response to hello, is true if the process can serve several clients at once.
	Concurrent any `json:"concurrent"`
	// Client is that of the request. It is not decoded, because a program may use the name for something else.
	Client json.RawMessage `json:"client"`
}

// A counter is a revision or a term. Like a value, it may be quoted, as in the responses of etcd's JSON gateway.
type counter uint64

// UnmarshalJSON implements json.Unmarshaler.
func (c *counter) UnmarshalJSON(data []byte) error {
	value, err := history.DecodeValue(data)
	var n uint64
	switch value := value.(type) {
	case nil:
	case history.Text:
		n, err = strconv.ParseUint(string(value), 10, 64)
	default:
		n, err = strconv.ParseUint(fmt.Sprint(value), 10, 64)
	}
	if *c = counter(n); err != nil {
		return fmt.Errorf("%w, not %.80s", errCounter, data)
	}
	return nil
}

var errCounter = errors.New("a revision must be a whole number of 0 or more")

// responseMargin is the part of an operation's timeout that is reserved for the client program to report that it got no
// response.
const responseMargin = 200 * time.Millisecond

// maxResponse is the largest response that a client program may send, in bytes.
const maxResponse = 16 << 20

// A client passes the operations of one process to a client program.
type client struct {
	connection *connection
	failure    error
}

var _ workload.Fallible = (*client)(nil)

// Failure implements workload.Fallible.
func (c *client) Failure() error { return c.failure }

// Do implements workload.Client. If the program does not respond in time, the outcome is unknown.
func (c *client) Do(ctx context.Context, op workload.Op) history.Event {
	done := op.Invocation(0)
	done.Type = history.Fail
	node, err := systems.Find(c.connection.nodes(), op.Node)
	if err != nil {
		done.Error = err.Error()
		return done
	}
	if node.ClientURL == "" {
		done.Error = "the node is down"
		return done
	}
	p, err := c.connection.acquire(ctx)
	if err != nil { // no request was sent
		c.failure, done.Error = c.connection.failed(), "no client program was free"
		return done
	}
	timeout := time.Minute
	if end, bounded := ctx.Deadline(); bounded {
		timeout = time.Until(end) - responseMargin
		timeout = max(timeout, time.Until(end)/2)
	}
	c.connection.values.Argument(op.Value)
	var value any = op.Value
	if change, ok := op.Value.(history.Change); ok {
		value = []history.Value{change.Old, change.New}
	}
	former := p.generation
	p.generation = c.connection.generation.Load()
	a, err := p.roundTrip(ctx, request{
		Op: history.F(op.F.String()), Workload: op.F.Workload(), Key: op.Key, Value: value, Node: op.Node,
		URL: node.ClientURL, URLs: node.Further.ByPort(), Timeout: timeout.Seconds(),
		Endpoint: c.connection.endpoint(op.Node), Namespace: c.connection.namespace, Reconnect: p.generation != former,
	})
	if err == nil {
		err = a.fill(&done)
	}
	if done.Node != op.Node { // the client may know the responding node only by its own name
		for _, n := range c.connection.nodes() {
			if n.Name != "" && n.Name == done.Node {
				done.Node = n.ID
			}
		}
	}
	if c.connection.back(p, err); err == nil {
		c.connection.values.Result(&done)
		return done
	}
	if !errors.Is(err, errLate) {
		c.failure = fmt.Errorf("the client program %w%s", err, p.stderrSuffix())
	}
	done = op.Invocation(0)
	done.Type, done.Error = history.Info, err.Error()
	return done
}

// fill completes an event from a response. It returns an error if the response is invalid.
func (a response) fill(done *history.Event) error {
	switch a.Result {
	case history.OK, history.Fail, history.Info:
	default:
		return fmt.Errorf("returned the result %q: it must be ok, fail or info", a.Result)
	}
	done.Type, done.Error, done.Revision, done.StoreRevision = a.Result, a.Error, uint64(a.Revision), uint64(a.Store)
	if other, named := a.Node.(string); named {
		done.Node = cmp.Or(other, done.Node)
	}
	if a.Result != history.OK && a.Error == "" {
		done.Error = "no reason given"
	}
	if a.Result == history.Info && !done.F.Changes() {
		done.Type = history.Fail // a read-only operation cannot have had an effect
	}
	if a.Impossible {
		done.Error = history.ErrorImpossible + ": " + cmp.Or(a.Error, "no reason given")
	} else if a.Mismatch {
		why, can := map[history.F]string{history.CAS: history.ErrorMismatch, history.Acquire: history.ErrorHeld}[done.F]
		if !can || a.Result != history.Fail {
			return fmt.Errorf("set mismatch on a %s with the result %s: only a failed cas or acquire may set it", done.F,
				a.Result)
		}
		done.Error = strings.TrimSuffix(why+": "+a.Error, ": ")
	}
	if a.Result != history.OK || !done.F.HasResult() {
		return nil
	}
	value, err := history.DecodeValue(a.Value)
	if err != nil {
		return fmt.Errorf("returned the value %.80s: it must be null, an integer, a string or a list of these", a.Value)
	}
	done.Value = value
	return nil
}
