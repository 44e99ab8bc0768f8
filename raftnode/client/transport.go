package client

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync"
	"time"

	"coup/raftnode/api"
)

// A transport sends an HTTP request at most once. After a failure, it knows whether any part of the request may have
// left this process.
type transport struct {
	http  *http.Transport
	token string
}

// authorize adds the bearer token to r, but only if r uses TLS.
func (t *transport) authorize(r *http.Request) {
	if t.token != "" && r.URL.Scheme == "https" {
		r.Header.Set("Authorization", "Bearer "+t.token)
	}
}

// unsentError wraps a failure before the first byte of a request was written.
type unsentError struct{ err error }

func (e *unsentError) Error() string { return "nothing was sent: " + e.err.Error() }
func (e *unsentError) Unwrap() error { return e.err }

// idleConnection is how long an idle connection is kept. It is well below the node's limit of 2 minutes, because a
// request sent on a connection that the node is closing has an unknown outcome.
const idleConnection = 30 * time.Second

func newTransport(o Options) *transport {
	return &transport{token: o.Token, http: &http.Transport{
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			c, err := o.Dial(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return &conn{Conn: c}, nil
		},
		DialTLSContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			c, err := o.Dial(ctx, network, address)
			if err != nil {
				return nil, err
			}
			if c, err = secure(ctx, c, o); err != nil {
				return nil, err
			}
			return &conn{Conn: c}, nil
		},
		DisableCompression:  true,
		MaxIdleConnsPerHost: o.MaxIdleConnections,
		IdleConnTimeout:     idleConnection,
	}}
}

// once is a request body that net/http cannot rewind. Otherwise net/http would silently resend an idempotent request
// when a reused connection breaks.
type once struct{ io.Reader }

func (once) Close() error { return nil }

// roundTrip sends one request and reads the whole response. An *unsentError guarantees that no byte of the request was
// written, or will be.
func (t *transport) roundTrip(ctx context.Context, id, method, url, query string, body []byte) (status int,
	content []byte, err error) {
	var used usedConn
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: used.got})
	if query != "" {
		url += "?" + query
	}
	request, err := http.NewRequestWithContext(ctx, method, url, once{bytes.NewReader(body)})
	if err != nil {
		return 0, nil, &unsentError{err}
	}
	request.Header.Set(api.RequestIDHeader, id)
	t.authorize(request)
	if body != nil {
		request.ContentLength = int64(len(body))
		request.Header.Set("Content-Type", "application/json")
	}
	// RoundTrip, unlike a Client, follows no redirect.
	response, err := t.http.RoundTrip(request)
	if err != nil {
		if used.untouched() {
			return 0, nil, &unsentError{err}
		}
		return 0, nil, err
	}
	defer response.Body.Close()
	content, err = readAll(response.Body)
	if err != nil {
		return 0, nil, fmt.Errorf("reading the response: %w", err)
	}
	return response.StatusCode, content, nil
}

// usedConn records the connection assigned to a request, and its write count at that time.
type usedConn struct {
	mu     sync.Mutex
	conn   *conn
	writes uint64
	lost   bool // the request used several connections or an unknown one, so it may have been sent
}

func (u *usedConn) got(info httptrace.GotConnInfo) {
	u.mu.Lock()
	defer u.mu.Unlock()
	c, ours := info.Conn.(*conn)
	if !ours || u.conn != nil {
		u.lost = true
		return
	}
	u.conn, u.writes = c, c.begun()
}

// untouched reports whether no part of the request was written. If so, it seals the connection so that none will be.
func (u *usedConn) untouched() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.lost {
		return false
	}
	return u.conn == nil || u.conn.seal(u.writes)
}

// conn counts the writes started on a connection.
type conn struct {
	net.Conn
	mu     sync.Mutex
	writes uint64
	sealed bool
}

func (c *conn) Write(p []byte) (int, error) {
	c.mu.Lock()
	if c.sealed {
		c.mu.Unlock()
		return 0, net.ErrClosed
	}
	c.writes++
	c.mu.Unlock()
	return c.Conn.Write(p)
}

func (c *conn) begun() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.writes
}

// seal blocks all further writes if the write count still equals writes, and reports whether it did.
func (c *conn) seal(writes uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.writes != writes {
		return false
	}
	c.sealed = true
	return true
}
