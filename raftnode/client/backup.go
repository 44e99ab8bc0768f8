package client

import (
	"context"
	"io"
	"net/http"

	"coup/raftnode/api"
)

// Backup streams a backup of the cluster from the named node to w. The backup includes every write acknowledged before
// the call, unless stale is true, in which case the node sends its current local state. A nil error means only that the
// node finished sending; use package backup to verify that the backup is complete.
func (c *Client) Backup(ctx context.Context, node string, stale bool, w io.Writer) error {
	ctx, at, refused := c.locate(ctx, node, "/raft/backup")
	if refused != nil {
		return refused
	}
	if stale {
		at += "?consistency=stale"
	}
	number := c.requests.Add(1)
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, at, nil)
	if err != nil {
		return Failed(node, false, NotSent(err))
	}
	request.Header.Set(api.RequestIDHeader, requestID(c.name, number))
	c.transport.authorize(request)
	response, err := c.transport.http.RoundTrip(request)
	if err != nil {
		return Failed(node, false, NotSent(err)).of(c.name, number)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		content, err := readAll(response.Body)
		if err != nil {
			return Failed(node, false, err).of(c.name, number)
		}
		return refusal(node, false, response.StatusCode, content).of(c.name, number)
	}
	if _, err := io.Copy(w, response.Body); err != nil {
		return Failed(node, false, err).of(c.name, number)
	}
	return nil
}
