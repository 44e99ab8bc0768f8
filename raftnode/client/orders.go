package client

import (
	"context"
	"fmt"
	"net/http"

	"coup/raftnode/api"
	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
)

// Configuration returns the membership according to the named node's log, which may be out of date.
func (c *Client) Configuration(ctx context.Context, node string) (answer api.Configuration, err error) {
	_, err = c.sendVerified(ctx, node, request{method: http.MethodGet, path: "/raft/config"}, &answer, &answer.Node)
	return answer, err
}

// Members returns the membership according to the leader's log, after a quorum has confirmed its leadership. The
// configuration may not be committed yet.
func (c *Client) Members(ctx context.Context, node string) (answer api.Configuration, err error) {
	_, err = c.sendVerified(ctx, node, request{method: http.MethodGet, path: "/raft/config", query: "consistency=linearizable",
		follow: true}, &answer, &answer.Node)
	return answer, err
}

// Change applies membership changes atomically, and returns when they are complete. A node that is added as a voter is
// promoted once it has caught up, which may be after Change returns. The errors specific to Change are all definite:
// api.NotReady, api.ChangeInFlight, api.Lagging, api.ChangeRefused and api.Transferring.
func (c *Client) Change(ctx context.Context, node string,
	changes ...confchange.Change) (answer api.ChangeAnswer, err error) {
	order := request{method: http.MethodPost, path: "/raft/members", body: api.ChangeRequest{Changes: changes},
		follow: true}
	if c.options.ForceChanges {
		order.query = "force=true"
	}
	_, err = c.sendVerified(ctx, node, order, &answer, &answer.Node)
	return answer, err
}

// Transfer transfers leadership to a voter, and returns once another node is the leader. The errors specific to
// Transfer are api.TransferRefused and api.Transferring, which are definite, and api.TransferFailed, which is not.
func (c *Client) Transfer(ctx context.Context, node, to string) (answer api.LeadershipAnswer, err error) {
	_, err = c.sendVerified(ctx, node, request{method: http.MethodPost, path: "/raft/transfer",
		body: api.TransferRequest{To: raft.NodeID(to)}, follow: true}, &answer, &answer.Node)
	return answer, err
}

// StepDown makes the named node give up leadership. It follows no redirects.
func (c *Client) StepDown(ctx context.Context, node string) (answer api.LeadershipAnswer, err error) {
	_, err = c.sendVerified(ctx, node, request{method: http.MethodPost, path: "/raft/step-down"}, &answer, &answer.Node)
	return answer, err
}

// TakeSnapshot makes the named node take a snapshot and truncate its log, and returns when the snapshot is on disk. It
// follows no redirects. If there is nothing to snapshot, the error is of type api.SnapshotCurrent.
func (c *Client) TakeSnapshot(ctx context.Context, node string) (answer api.SnapshotAnswer, err error) {
	_, err = c.sendVerified(ctx, node, request{method: http.MethodPost, path: "/raft/snapshot"}, &answer, &answer.Node)
	return answer, err
}

// Truncate makes the named node discard all log entries that its latest snapshot covers, and returns when that is done.
// It follows no redirects. If there is nothing to discard, the error is of type api.NothingToTruncate.
func (c *Client) Truncate(ctx context.Context, node string) (answer api.SnapshotAnswer, err error) {
	_, err = c.sendVerified(ctx, node, request{method: http.MethodPost, path: "/raft/truncate"}, &answer, &answer.Node)
	return answer, err
}

// A request is always sent over HTTP, even if the node's key operations use gRPC.
type request struct {
	method, path, query string
	body                any  // nil if there is no body
	follow              bool // follow redirects to the leader
}

// send sends a request and decodes the response into reply. It returns the last node that it tried.
func (c *Client) send(ctx context.Context, node string, r request, reply any) (last string, err error) {
	ctx, cancel := c.bound(ctx)
	defer cancel()
	attempt := func(node string) *Error { return c.exchange(ctx, node, r, r.method != http.MethodGet, reply) }
	var refused *Error
	if r.follow {
		node, refused = c.follow(node, attempt)
	} else {
		refused = attempt(node)
	}
	if refused != nil {
		return node, refused
	}
	return node, nil
}

// sendVerified is like send, but also verifies which node responded. by points to the field of reply that holds the
// node's ID.
func (c *Client) sendVerified(ctx context.Context, node string, r request, reply any, by *raft.NodeID) (last string,
	err error) {
	if last, err = c.send(ctx, node, r, reply); err != nil {
		return last, err
	}
	return last, c.whole(last, *by, r.method != http.MethodGet)
}

// whole returns a BadReply error if a response names no node or, with Options.ByID, names the wrong one.
func (c *Client) whole(asked string, by raft.NodeID, effect bool) error {
	switch {
	case by == "":
		return &Error{Type: BadReply, Message: "the response has no node ID", Definite: !effect, Node: asked}
	case c.options.ByID && string(by) != asked:
		return &Error{Type: BadReply, Message: fmt.Sprintf("expected node %s at its address, but found %s", asked, by),
			Definite: !effect, Node: asked}
	}
	return nil
}
