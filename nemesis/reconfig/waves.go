package reconfig

import (
	"context"
	"sync"
	"time"

	"coup/history/membership"
	"coup/nemesis"
)

// A wave is a set of concurrent requests.
type wave struct {
	requests []request
	leader   string
	others   []string      // the followers that get all requests but the first
	delay    time.Duration // before the first request
	spacing  time.Duration // between two requests
}

// startListing records a listing of a node from a client of its own, after a delay.
func (r *reconfiguration) startListing(ctx context.Context, clients *sync.WaitGroup, node string,
	delay time.Duration) {
	clients.Go(func() {
		nemesis.Pause(ctx, delay)
		listing, _ := r.list(ctx, node)
		r.record(listing)
	})
}

// startWave sends each request from a client of its own. A client that a follower refuses tries the leader next, as an
// operator would.
func (r *reconfiguration) startWave(ctx context.Context, clients *sync.WaitGroup, w wave) {
	for i, changes := range w.requests {
		r.clients++
		client := r.clients
		node := w.leader
		if i > 0 && len(w.others) > 0 {
			node = w.others[(i-1)%len(w.others)]
		}
		clients.Go(func() {
			nemesis.Pause(ctx, w.delay+time.Duration(i)*w.spacing)
			err := r.send(ctx, client, node, changes...)
			if node != w.leader && ResultOf(err) == membership.Refused {
				_ = r.send(ctx, client, w.leader, changes...) // the history has the outcome
			}
		})
	}
}
