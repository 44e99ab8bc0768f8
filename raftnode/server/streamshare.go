package server

import (
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// errReplaced closes a stream that is evicted to make room for another client's stream.
var errReplaced = status.Error(codes.ResourceExhausted,
	fmt.Sprintf("%d streams are open, so this one was closed to make room for another client", maxExchanges))

// replace evicts a stream so that client can open one, and reports whether it did. It prefers an idle stream of the
// client that has the most idle streams. If no stream is idle, it takes one from the client that has the most streams,
// provided that the new client would still have fewer.
func (s *Server) replace(client string) bool {
	type streams struct {
		all, unused int
		one, quiet  *exchange
	}
	var most, idlest *streams
	clients := make(map[string]*streams)
	for key := range s.open.Range {
		e := key.(*exchange)
		if e.replaced.Load() {
			continue
		}
		from := clientOf(e.shown, e.from)
		of := clients[from]
		if of == nil {
			of = &streams{}
			clients[from] = of
		}
		of.one = e
		if of.all++; most == nil || of.all > most.all {
			most = of
		}
		if e.idle() {
			of.quiet = e
			if of.unused++; idlest == nil || of.unused > idlest.unused {
				idlest = of
			}
		}
	}
	own := 0
	if of := clients[client]; of != nil {
		own = of.all
	}
	var found *exchange
	switch {
	case idlest != nil:
		found = idlest.quiet
	case most != nil && most.all > own+1:
		found = most.one
	}
	if found == nil || !found.replaced.CompareAndSwap(false, true) {
		return false
	}
	close(found.leave)
	return true
}
