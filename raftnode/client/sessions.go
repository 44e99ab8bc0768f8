package client

import (
	"context"
	"fmt"
	"net/http"

	"coup/raftnode/api"
)

// Sessions returns all open sessions according to the leader, with their clients, keys and list items.
func (c *Client) Sessions(ctx context.Context, node string) (all []api.OpenSession, err error) {
	ctx, cancel := c.bound(ctx)
	defer cancel()
	for after := uint64(0); ; {
		var page api.Sessions
		if _, err := c.sendVerified(ctx, node, request{method: http.MethodGet, path: "/sessions", query: fmt.Sprint("after=", after),
			follow: true}, &page, &page.Node); err != nil {
			return nil, err
		}
		all = append(all, page.Sessions...)
		if !page.More || len(page.Sessions) == 0 {
			return all, nil
		}
		after = page.Sessions[len(page.Sessions)-1].Session
	}
}

// Touch extends up to 1000 sessions by their TTL, and returns those that had already ended. An error of type
// api.NoRoute means that some member does not support this request; call Session.Touch for each session instead.
func (c *Client) Touch(ctx context.Context, node string, sessions ...uint64) (ended []uint64, err error) {
	var answer api.TouchAnswer
	_, err = c.sendVerified(ctx, node, request{method: http.MethodPut, path: "/sessions", body: api.TouchRequest{Sessions: sessions},
		follow: true}, &answer, &answer.Node)
	return answer.Ended, err
}

// EndSession ends any client's session, which deletes its attached keys and removes its list items.
func (c *Client) EndSession(ctx context.Context, node string, session uint64) error {
	return (&Session{client: c, id: session}).Close(ctx, node)
}
