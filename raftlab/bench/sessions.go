package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"coup/internal/process"
	"coup/raftnode/client"
)

const (
	pace        = time.Second // interval between a session's writes
	sessionLife = time.Minute // idle timeout of a session
)

// sessionsAtWork measures raftnode with many sessions that each write once a second.
func (m *measurer) sessionsAtWork(ctx context.Context) error {
	var measured measurement
	failed := 0
	p := m.raftnodeOver("raftnode", "grpc", nil)
	err := m.with(ctx, p, m.largest(), func(c *running) error {
		leader, err := c.leader(ctx)
		if err != nil {
			return err
		}
		clients := make([]*client.Client, p.connections(m.sessions))
		for i := range clients {
			if clients[i], err = client.New(c.urls("grpc"), client.Options{Timeout: operationBound}); err != nil {
				return err
			}
			defer clients[i].Close()
		}
		begun := time.Now()
		sessions := make([]*client.Session, m.sessions)
		err = spread(ctx, preloaders, m.sessions, func(_ context.Context, n int) (err error) {
			sessions[n], err = clients[n%len(clients)].OpenSession(ctx, leader.ID, sessionLife)
			return err
		})
		if err != nil {
			return fmt.Errorf("opening sessions: %w", err)
		}
		printProgress("%d sessions opened in %v", m.sessions, time.Since(begun))
		profiled := m.profile(ctx, c, cell{m.largest(), m.sessions, "session"})
		measured, err = c.measure(ctx, func(all *measurement) error {
			var why error
			if failed, why = m.load.paced(ctx, sessions, leader.ID, all); why != nil {
				printProgress("%d writes failed, for example with: %v", failed, why)
			}
			return ctx.Err()
		})
		return errors.Join(err, profiled())
	})
	if err != nil {
		return err
	}
	return m.printResults("sessions", fmt.Sprintf(`%d nodes hold %d sessions. Each session writes %d bytes once per second, for %v. Latency is
measured from the scheduled time of a write. %s.
`, m.largest(), m.sessions, m.load.valueSize, m.load.duration, m.machine), [][]string{
		{"sessions", "writes/s", "failed", "p50 ms", "p99 ms", "CPU µs/write", "largest RSS MB"},
		{fmt.Sprint(m.sessions), whole(measured.perSecond()), fmt.Sprint(failed), hundredths(measured.quantile(50)),
			hundredths(measured.quantile(99)),
			whole(measured.cpuEach()), megabytes(float64(measured.rss))},
	})
}

// paced makes each session write once per pace. It returns the number of failed writes and the last error.
func (l load) paced(ctx context.Context, sessions []*client.Session, leader string, measured *measurement) (failed int,
	why error) {
	var mu sync.Mutex // guards the results
	value := strings.Repeat("x", l.valueSize)
	begun := time.Now()
	var all sync.WaitGroup
	for i, s := range sessions {
		all.Go(func() {
			due := begun.Add(pace * time.Duration(i) / time.Duration(len(sessions)))
			for ; due.Sub(begun) < l.duration && process.Sleep(ctx, time.Until(due)) == nil; due = due.Add(pace) {
				_, err := s.Write(ctx, leader, key(i), value)
				took := time.Since(due)
				mu.Lock()
				if err == nil {
					err = measured.latency.RecordValue(max(1, took.Microseconds()))
				}
				if err != nil {
					failed, why = failed+1, err
				}
				mu.Unlock()
				var refused *client.Error
				if errors.As(err, &refused) {
					s.Abandon(refused.Sequence)
				}
			}
		})
	}
	all.Wait()
	return failed, why
}
