package file

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"coup/checker/record"
	"coup/cluster"
	"coup/history"
	"coup/systems"
)

// Optional features that a client program may declare in its response to hello.
const (
	requestReady history.F = "ready" // request: is the node serving? The result is ok, or an error
	requestRole  history.F = "role"  // request: the node's role, "leader" or any other word
	scans        history.F = "scan"  // transactions can read all keys with a prefix
)

// observeTimeout is the longest timeout for querying a node's readiness and role.
const observeTimeout = 2 * time.Second

// Observe implements systems.Connection.
func (c *connection) Observe(ctx context.Context, node cluster.Node) record.Observation {
	o := systems.ObservePort(ctx, node)
	withoutTCP := c.transport.mayLackTCP(o.Error == "")
	if o.Error == "" {
		return c.askClient(ctx, node)
	}
	if withoutTCP && c.supports(requestReady) {
		if reported := c.askClient(ctx, node); reported.Error == "" {
			return reported
		}
	}
	return o
}

// A transport learns whether a system serves over TCP. If it does, a closed port means that a node is down, whatever
// the client says: many clients rely on that, and do not contact the node to answer the request ready.
type transport struct {
	mu    sync.Mutex
	tcp   bool      // a node has accepted a connection
	since time.Time // of the first attempt
}

// tcpHeadStart is how long nodes have to open a TCP port before the client is asked whether they serve without one.
const tcpHeadStart = 2 * time.Second

// mayLackTCP records whether a node has accepted a connection, and reports whether the system may serve without TCP.
func (t *transport) mayLackTCP(accepted bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.tcp, t.since = t.tcp || accepted, cmp.Or(t.since, time.Now())
	return !t.tcp && time.Since(t.since) >= tcpHeadStart
}

// askClient observes a node through the requests ready and role, as far as the client program supports them.
func (c *connection) askClient(ctx context.Context, node cluster.Node) record.Observation {
	o := record.Observation{Node: node.ID}
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	for _, about := range []history.F{requestReady, requestRole} {
		if !c.supports(about) {
			continue
		}
		question := request{Op: about, Node: node.ID, URL: node.ClientURL, URLs: node.Further.ByPort(),
			Endpoint: c.endpoint(node.ID), Namespace: c.namespace}
		if about == requestReady {
			question.Joins = node.Joins
			question.Nodes = map[string]string{}
			for _, n := range c.nodes() {
				question.Nodes[n.ID] = n.ClientURL
			}
		} else {
			question.Alone = len(c.nodes()) == 1
		}
		a, err := queryObserver(ctx, c.observer(node.ID), question)
		switch {
		case errors.Is(err, errLate):
			o.Error = fmt.Sprintf("the client program %v (its request %s timed out)", err, about)
		case err != nil:
			o.Error = "the client program " + err.Error()
		case a.Impossible:
			o.Error = history.ErrorImpossible + ": " + cmp.Or(a.Error, "no reason given")
		case a.Result != history.OK:
			o.Error = "not ready: " + a.Error
		case about == requestRole:
			if o.Of, err = partsOf(a.Of); err == nil {
				o.Term, err = termOf(a)
			}
			if err == nil {
				o.Applied, o.State, err = replicaOf(a)
			}
			if err == nil {
				err = decodeLog(a, &o)
			}
			if err != nil {
				o.Error = err.Error()
				return o
			}
			o.Commit = o.Applied // only committed entries are applied
			if id := string(a.Server); id != "null" {
				o.Server = strings.Trim(id, `"`)
			}
			o.Unsaved = o.Term > 0 // most Raft libraries report a term before they sync it
			o.Role, o.Leader = c.role(node.ID, a.Value, o.Of)
		}
		if o.Error != "" {
			return o
		}
	}
	return o
}

// queryObserver sends one request through a node's observer program.
func queryObserver(ctx context.Context, by *pool, question request) (a response, err error) {
	p, err := by.acquire(ctx)
	if err != nil { // it is still starting, or busy with an earlier request
		return a, cmp.Or(by.failed(), err)
	}
	end, _ := ctx.Deadline()
	left := time.Until(end)
	if left <= 0 { // no time is left for the request
		by.back(p, nil)
		return a, errLate
	}
	question.Timeout = left.Seconds() / 2
	a, err = p.roundTrip(ctx, question)
	if by.back(p, err); err != nil && !errors.Is(err, errLate) {
		err = fmt.Errorf("%w%s", err, p.stderrSuffix())
	}
	return a, err
}

// observer returns the pool with a node's observer program. If the program failed to start, observer tries again.
func (c *connection) observer(node string) *pool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.observers[node] == nil || c.observers[node].failed() != nil {
		c.observers[node] = newPool(c.observing, 1)
	}
	return c.observers[node]
}

// supports reports whether the client program declared support for a request.
func (c *connection) supports(about history.F) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Contains(c.declared, about)
}

// partsOf decodes the field "of", which names one shard or a list of shards.
func partsOf(output any) (parts []string, err error) {
	several, _ := output.([]any)
	if one, ok := output.(string); ok {
		several = []any{one}
	}
	for _, part := range several {
		name, ok := part.(string)
		if !ok || name == "" {
			several = nil
			break
		}
		parts = append(parts, name)
	}
	if output != nil && len(several) == 0 {
		return nil, fmt.Errorf("the response to role has of = %v: it must be a string, or a list of strings, naming what the node leads", output)
	}
	return parts, nil
}

// termOf decodes the field "term" of a response to role. It returns 0 if there is none.
func termOf(a response) (term uint64, err error) {
	if len(a.Term) > 0 && json.Unmarshal(a.Term, (*counter)(&term)) != nil {
		return 0, fmt.Errorf("the response to role has term = %.80s: it must be a whole number of 0 or more", a.Term)
	}
	if term > 0 && a.Of != nil {
		return 0, errors.New("the response to role has both of and term: omit term, because coup cannot compare the " +
			"terms of shards")
	}
	return term, nil
}

// role decodes a node's role, and returns it with the node that most recently claimed to be leader. If shards have
// separate leaders, a follower's leader is the leader of one of its shards, or of any shard if it names none.
func (c *connection) role(node string, value json.RawMessage, parts []string) (role, leader string) {
	var word string
	_ = json.Unmarshal(value, &word) // it stays empty for any other type
	if role = "follower"; strings.EqualFold(word, "leader") || string(value) == "true" {
		role = "leader"
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.leaders, func(_, leads string) bool { return leads == node })
	if role == "leader" {
		c.leaders[""] = node
		for _, part := range parts {
			delete(c.leaders, "")
			c.leaders[part] = node
		}
		return role, node
	}
	for _, part := range slices.Sorted(maps.Keys(c.leaders)) {
		if len(parts) == 0 || slices.Contains(parts, part) {
			return role, c.leaders[part]
		}
	}
	return role, ""
}
