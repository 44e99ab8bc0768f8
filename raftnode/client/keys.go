package client

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"coup/raftnode/api"
)

// A Range selects keys in byte order: those that start with Prefix or, if Prefix is empty, those from From (inclusive)
// to To (exclusive). The zero Range selects all keys.
type Range struct{ Prefix, From, To string }

func (r Range) query() url.Values {
	q := url.Values{}
	for name, value := range map[string]string{"prefix": r.Prefix, "from": r.From, "to": r.To} {
		if value != "" {
			q.Set(name, value)
		}
	}
	return q
}

// Transact executes a transaction atomically; see api.TransactionRequest. A failed condition is not an error: check
// Succeeded in the response.
func (c *Client) Transact(ctx context.Context, node string, t api.TransactionRequest) (api.TransactionAnswer, error) {
	got, err := c.transact(ctx, node, t)
	return got.done, err
}

func (c *Client) transact(ctx context.Context, node string, t api.TransactionRequest) (got success, err error) {
	_, err = c.sendVerified(ctx, node, request{method: http.MethodPost, path: "/txn", body: t, follow: true}, &got.done,
		&got.done.Node)
	return got, err
}

// Transact is like Client.Transact, but runs in the session. Retry resolves a transaction like any other command, but
// does not return its results.
func (s *Session) Transact(ctx context.Context, node string, t api.TransactionRequest) (api.TransactionAnswer, error) {
	got, err := s.first(ctx, node, true, transaction(s.client, t))
	return got.done, err
}

// An attempt sends a session command once.
type attempt = func(ctx context.Context, node string, in place) (success, error)

func transaction(c *Client, t api.TransactionRequest) attempt {
	return func(ctx context.Context, node string, in place) (success, error) {
		t.InSession = in.body()
		return c.transact(ctx, node, t)
	}
}

// conditional returns an attempt that sends a conditional write or delete of one key.
func conditional(c *Client, method, key string, body func(api.InSession) any) attempt {
	return func(ctx context.Context, node string, in place) (got success, err error) {
		if !nameable(key) {
			return got, &Error{Type: api.BadRequest, Message: fmt.Sprintf("%q is not a valid key", key), Definite: true, Node: node}
		}
		_, err = c.sendVerified(ctx, node, request{method: method, path: "/kv/" + url.PathEscape(key), body: body(in.body()),
			follow: true}, &got.Answer, &got.Node)
		return got, err
	}
}

// encode marshals body as JSON without HTML escaping, which would turn each <, > and & into six bytes.
func encode(body any) ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	err := e.Encode(body)
	return bytes.TrimSuffix(b.Bytes(), []byte("\n")), err
}

// Touch extends the session by its TTL.
func (s *Session) Touch(ctx context.Context, node string) error {
	var answer api.SessionAnswer
	_, err := s.client.sendVerified(ctx, node, request{method: http.MethodPut, path: fmt.Sprintf("/sessions/%d", s.id),
		follow: true}, &answer, &answer.Node)
	return err
}

// Keys returns the first page of the keys in a range, using a linearizable read. The page has at most limit keys; 0
// selects the node's default.
func (c *Client) Keys(ctx context.Context, node string, r Range, limit int) (api.KeyList, error) {
	page, _, err := c.keys(ctx, node, r, "", limit)
	return page, err
}

// StaleKeys is like Keys, but reads the named node's local state, which may be out of date. It works without a quorum.
func (c *Client) StaleKeys(ctx context.Context, node string, r Range, limit int) (api.KeyList, error) {
	page, _, err := c.keys(ctx, node, r, "stale", limit)
	return page, err
}

// FollowerKeys is like Keys, but the named node serves the read itself after getting a read index from the leader.
func (c *Client) FollowerKeys(ctx context.Context, node string, r Range, limit int) (api.KeyList, error) {
	page, _, err := c.keys(ctx, node, r, "follower", limit)
	return page, err
}

// keys implements Keys, and also returns the client's name for the node that responded.
func (c *Client) keys(ctx context.Context, node string, r Range, consistency string, limit int) (page api.KeyList,
	last string, err error) {
	query := r.query()
	if consistency != "" {
		query.Set("consistency", consistency)
	}
	if limit > 0 {
		query.Set("limit", strconv.Itoa(limit))
	}
	last, err = c.sendVerified(ctx, node,
		request{method: http.MethodGet, path: "/kv", query: query.Encode(), follow: true}, &page,
		&page.Node)
	return page, last, err
}

// MoreKeys returns the page that follows before, as of the same revision. before.More must be true. Only the node that
// served that page has the listing, so node must be the client's name for that node. The node keeps the listing for 10
// s; after that, the error is of type api.Compacted.
func (c *Client) MoreKeys(ctx context.Context, node string, before api.KeyList,
	limit int) (page api.KeyList, err error) {
	if len(before.Keys) == 0 || !before.More {
		return page, &Error{Type: api.BadRequest, Message: "there is no further page", Definite: true, Node: node}
	}
	query := url.Values{"listing": {strconv.FormatUint(before.Listing, 10)},
		"after": {before.Keys[len(before.Keys)-1].Key}}
	if limit > 0 {
		query.Set("limit", strconv.Itoa(limit))
	}
	_, err = c.sendVerified(ctx, node,
		request{method: http.MethodGet, path: "/kv", query: query.Encode()}, &page, &page.Node)
	return page, err
}

// Changes waits until the named node has applied a change to the range after the given index, which is normally the
// Revision of an earlier read or watch. It follows no redirects. It returns no changes once the node has waited for
// most of its --request-timeout, which should be less than Options.Timeout. If the node no longer has all the changes,
// the error is of type api.Compacted.
func (c *Client) Changes(ctx context.Context, node string, r Range, after uint64) (answer api.Changes, err error) {
	query := r.query()
	query.Set("after", strconv.FormatUint(after, 10))
	_, err = c.sendVerified(ctx, node, request{method: http.MethodGet, path: "/watch", query: query.Encode()}, &answer,
		&answer.Node)
	return answer, err
}
