package server

import (
	"sync"
	"sync/atomic"

	"coup/raftnode/api"
)

// requestShare keeps one client from taking all request slots. A client may have at most this many requests in flight
// for each slot that is still free.
const requestShare = 9

// callers tracks the clients that currently have a request or a stream open.
type callers struct {
	mu sync.Mutex
	of map[string]*caller // by client
}

// A caller counts one client's requests in flight.
type caller struct {
	client   string
	uses     int // number of streams and HTTP requests that refer to it; guarded by callers.mu
	underWay atomic.Int64
}

// join returns a client's caller, creating it if necessary. Every join must be paired with a call to part.
func (c *callers) join(client string) *caller {
	c.mu.Lock()
	defer c.mu.Unlock()
	found := c.of[client]
	if found == nil {
		if c.of == nil {
			c.of = make(map[string]*caller)
		}
		found = &caller{client: client}
		c.of[client] = found
	}
	found.uses++
	return found
}

func (c *callers) part(from *caller) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if from.uses--; from.uses == 0 {
		delete(c.of, from.client)
	}
}

// begin counts a request, and returns an error if it must be rejected. Call end for every request, even a rejected one.
func (s *Server) begin(c *caller) *api.Error {
	all, own, most := s.underWay.Add(1), c.underWay.Add(1), int64(s.o.MaxRequests)
	if all > most {
		return refused(api.Overloaded, "more than %d requests are in flight", most)
	}
	if own > requestShare*(most-all+1) {
		return refused(api.Overloaded, "%s is using nearly all of the %d requests that may be in flight", c.client, most)
	}
	return nil
}

func (s *Server) end(c *caller) {
	s.underWay.Add(-1)
	c.underWay.Add(-1)
}
