package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
)

// After these errors a request had no effect and never will. After any other error its outcome is unknown.
var (
	ErrRefused  = errors.New("refused")
	ErrMismatch = errors.New("the key holds another value")
)

// Status is a node's own view of the cluster.
type Status struct {
	Leads  bool   `json:"leads"`
	Term   uint64 `json:"term"`
	Leader string `json:"leader"` // its address; empty if unknown

	Applied uint64 `json:"applied"`
	Hash    uint32 `json:"hash"` // of the keys, values and commands up to Applied
}

// A Client sends requests to the node at URL. It never repeats one, unless the nodes have declared that safe.
type Client struct {
	HTTP *http.Client
	URL  string // http://HOST:PORT
}

// mayRepeat is what the latest response to any client of this process has said in its idempotentHeader.
var mayRepeat atomic.Bool

// Get returns the value of a key, or "" if the key is absent.
func (c Client) Get(ctx context.Context, key string) (string, error) {
	return c.do(ctx, "GET", "/kv/"+url.PathEscape(key), "")
}

// Put sets a key.
func (c Client) Put(ctx context.Context, key, value string) error {
	_, err := c.do(ctx, "PUT", "/kv/"+url.PathEscape(key), value)
	return err
}

// CompareAndSet sets a key if it holds old, and returns ErrMismatch otherwise.
func (c Client) CompareAndSet(ctx context.Context, key, old, value string) error {
	_, err := c.do(ctx, "POST", "/kv/"+url.PathEscape(key)+"?old="+url.QueryEscape(old), value)
	return err
}

// Delete removes a key.
func (c Client) Delete(ctx context.Context, key string) error {
	_, err := c.do(ctx, "DELETE", "/kv/"+url.PathEscape(key), "")
	return err
}

// Members returns the addresses of the voters. The read is linearizable.
func (c Client) Members(ctx context.Context) ([]string, error) {
	body, err := c.do(ctx, "GET", "/members", "")
	return strings.Fields(body), err
}

// Add makes the running node at an address a voter. It succeeds if the node is one already.
func (c Client) Add(ctx context.Context, address string) error {
	_, err := c.do(ctx, "PUT", "/members/"+address, "")
	return err
}

// Remove removes a member. It succeeds if the node is no member, and refuses to remove the last voter.
func (c Client) Remove(ctx context.Context, address string) error {
	_, err := c.do(ctx, "DELETE", "/members/"+address, "")
	return err
}

// Roles returns the voters and the learners. It fails during a replacement.
func (c Client) Roles(ctx context.Context) (roles Roles, err error) {
	body, err := c.do(ctx, "GET", "/roles", "")
	if err == nil {
		err = json.Unmarshal([]byte(body), &roles)
	}
	return roles, err
}

// Assign makes an absent node a "learner", a learner a "voter", a voter "demoted", or a voter the "leader".
func (c Client) Assign(ctx context.Context, address, role string) error {
	_, err := c.do(ctx, "PUT", "/roles/"+address, role)
	return err
}

// Replace makes the running node at an address a voter and removes others, in one joint change.
func (c Client) Replace(ctx context.Context, address string, removed []string) error {
	_, err := c.do(ctx, "PUT", "/replacements/"+address, strings.Join(removed, " "))
	return err
}

// Status returns the node's role and term.
func (c Client) Status(ctx context.Context) (status Status, err error) {
	body, err := c.do(ctx, "GET", "/status", "")
	if err == nil {
		err = json.Unmarshal([]byte(body), &status)
	}
	return status, err
}

// do sends a request. It follows one redirect to the leader, which only membership changes get.
func (c Client) do(ctx context.Context, method, path, body string) (string, error) {
	status, text, err := c.send(ctx, method, c.URL+path, body)
	if err != nil && ctx.Err() == nil && mayRepeat.Load() {
		if again, response, failed := c.send(ctx, method, c.URL+path, body); failed == nil && again != errUnavailable {
			status, text, err = again, response, nil
		}
	}
	if status == errRedirect {
		status, text, err = c.send(ctx, method, "http://"+net.JoinHostPort(text, clientPort)+path, body)
	}
	if network, ok := errors.AsType[*net.OpError](err); ok && network.Op == "dial" {
		return "", fmt.Errorf("%w: %v", ErrRefused, network.Err)
	}
	switch {
	case err != nil:
		return "", err
	case status == http.StatusOK || status == errNotFound:
		return text, nil
	case status == errMismatch && method == "POST": // a bug may send it for any command
		return "", ErrMismatch
	case status == errUnavailable || status == errRedirect:
		return "", ErrRefused
	}
	return "", status
}

func (c Client) send(ctx context.Context, method, url, body string) (statusError, string, error) {
	request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return 0, "", err
	}
	response, err := c.HTTP.Do(request)
	if err != nil {
		return 0, "", err
	}
	defer response.Body.Close()
	mayRepeat.Store(response.Header.Get(idempotentHeader) != "")
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return 0, "", err
	}
	return statusError(response.StatusCode), string(text), nil
}
