package client

import (
	"context"
	"fmt"
	"net/http"
	"net/url"

	"coup/raftnode/api"
)

// List performs a linearizable read of an ephemeral list. A list that no session has joined is returned as empty.
func (c *Client) List(ctx context.Context, node, list string) (api.List, error) {
	return c.list(ctx, node, list, request{follow: true})
}

// Watch waits until the named node has applied a change to the list after the given index, which is normally the
// Changed field of an earlier read or watch. It follows no redirects. It returns the unchanged list once the node has
// waited for its --request-timeout, which should be less than Options.Timeout. The result may be stale; use List for a
// linearizable read.
func (c *Client) Watch(ctx context.Context, node, list string, after uint64) (api.List, error) {
	return c.list(ctx, node, list, request{query: fmt.Sprintf("after=%d", after)})
}

func (c *Client) list(ctx context.Context, node, list string, r request) (answer api.List, err error) {
	if r.path, err = listPath(node, list); err != nil {
		return answer, err
	}
	r.method = http.MethodGet
	_, err = c.sendVerified(ctx, node, r, &answer, &answer.Node)
	return answer, err
}

// Enlist appends the session's item to a list, where it stays while the session is open. The result's Revision is the
// item's index, which can serve as a fencing token. If the session already has an item in the list, Enlist updates the
// value and keeps the index and position. If the session has reached its item limit, the error is of type
// api.SessionFull.
func (s *Session) Enlist(ctx context.Context, node, list, value string) (Result, error) {
	return s.settle(ctx, node, true, func(ctx context.Context, node string, in place) (success, error) {
		return s.client.relist(ctx, node, http.MethodPut, list, api.WriteRequest{Value: &value, InSession: in.body()})
	})
}

// Delist removes the session's item from a list. If there is none, the error is of type api.KeyNotFound.
func (s *Session) Delist(ctx context.Context, node, list string) (Result, error) {
	return s.settle(ctx, node, false, func(ctx context.Context, node string, in place) (success, error) {
		return s.client.relist(ctx, node, http.MethodDelete, list, api.DeleteRequest{InSession: in.body()})
	})
}

// relist sends a request that adds, updates or removes a list item.
func (c *Client) relist(ctx context.Context, node, method, list string, body any) (got success, err error) {
	path, err := listPath(node, list)
	if err != nil {
		return got, err
	}
	last, err := c.send(ctx, node, request{method: method, path: path, body: body, follow: true}, &got.Answer)
	if err == nil && (got.Node == "" || got.Key != list) {
		err = &Error{Type: BadReply, Message: "the response has no node ID, or does not match the request", Node: last}
	}
	if err != nil {
		return success{}, err
	}
	return got, nil
}

// listPath returns the URL path of a list.
func listPath(node, list string) (string, error) {
	if !nameable(list) {
		return "", &Error{Type: api.BadRequest, Message: fmt.Sprintf("%q is not a valid list name", list), Definite: true, Node: node}
	}
	return "/lists/" + url.PathEscape(list), nil
}
