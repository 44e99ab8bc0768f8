package main

import (
	"context"
	"fmt"
	"sync"
	"time"

	"coup/internal/process"
)

const (
	attemptBound  = 100 * time.Millisecond // timeout of one write attempt
	attemptPause  = 5 * time.Millisecond   // delay after a failed attempt
	failoverBound = time.Minute
)

// failover kills the leader and returns the time until the first write succeeds. One client per surviving node retries
// until then. Afterward, failover restarts the killed node.
func (c *running) failover(ctx context.Context) (took time.Duration, err error) {
	leader, err := c.leader(ctx)
	if err != nil {
		return 0, err
	}
	var left []connection
	for _, n := range c.Nodes() {
		if n == leader {
			continue
		}
		to, err := c.product.connect(n)
		if err != nil {
			return 0, err
		}
		defer to.Close()
		left = append(left, to)
		// Connect in advance, so that connection setup is not measured.
		if _, err := to.standing(ctx); err != nil {
			return 0, err
		}
	}
	begun := time.Now()
	if err := c.Kill(ctx, leader.ID); err != nil {
		return 0, err
	}
	if took, err = firstWrite(ctx, left, begun); err != nil {
		return 0, fmt.Errorf("%s after its leader was killed: %w", c.product.label, err)
	}
	return took, c.Restart(ctx, leader.ID)
}

func firstWrite(ctx context.Context, connections []connection, begun time.Time) (took time.Duration, err error) {
	ctx, stop := context.WithTimeout(ctx, failoverBound)
	defer stop()
	var once sync.Once
	var clients sync.WaitGroup
	for _, connection := range connections {
		clients.Go(func() {
			for ctx.Err() == nil {
				bounded, cancel := context.WithTimeout(ctx, attemptBound)
				err := connection.write(bounded, "failover", "x")
				cancel()
				if err == nil {
					once.Do(func() { took = time.Since(begun) })
					stop()
					return
				}
				_ = process.Sleep(ctx, attemptPause)
			}
		})
	}
	clients.Wait()
	if took == 0 {
		return 0, fmt.Errorf("no write succeeded: %w", context.Cause(ctx))
	}
	return took, nil
}
