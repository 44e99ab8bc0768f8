package server

import (
	"bytes"
	"context"
	"net/http"
	"time"

	"coup/raftnode/api"
	"coup/raftnode/backup"
	"coup/raftnode/replica"
)

// backupChunk is how many bytes of state a backup reads in one turn of the loop.
const backupChunk = 256 << 10

// backup streams the state, including every write acknowledged before the request. If it fails midway, it aborts the
// connection, and the reader detects the truncation.
func (s *Server) backup(w http.ResponseWriter, r *http.Request) (any, *api.Error) {
	q, refusal := consistent(r)
	if refusal != nil {
		return nil, refusal
	}
	if q.stale {
		q.order = func(_ Replica, done func(replica.Result, error)) { done(replica.Result{}, nil) }
	} else if q.how == replica.Linearizable {
		q.how = replica.Follower // any node can serve a backup
	}
	var b *replica.Backup
	ctx, cancel := context.WithTimeout(r.Context(), s.o.RequestTimeout)
	_, err := s.loop.do(ctx, q)
	if err == nil {
		err = s.onLoop(ctx, func(r Replica) (err error) {
			b, err = r.Backup()
			return err
		})
	}
	cancel()
	if err != nil {
		return s.endOrder("backup", err, nil)
	}
	defer func() {
		ctx, cancel := context.WithTimeout(context.Background(), s.o.RequestTimeout)
		defer cancel()
		if err := s.onLoop(ctx, func(Replica) error { return b.Close() }); err != nil {
			s.o.Logger.Warn("could not close a backup", "error", err)
		}
	}()
	w.Header().Set("Content-Type", "application/gzip")
	if err := s.stream(w, r, b); err != nil {
		s.o.Metrics.requests.WithLabelValues("backup", "failed").Inc()
		s.o.Logger.Warn("a backup was interrupted", "error", err)
		panic(http.ErrAbortHandler)
	}
	s.o.Metrics.requests.WithLabelValues("backup", "ok").Inc()
	if s.o.BackedUp != nil {
		s.o.BackedUp()
	}
	return nil, nil
}

func (s *Server) stream(w http.ResponseWriter, r *http.Request, b *replica.Backup) error {
	out, err := backup.NewWriter(w, backup.Header{Base: b.Base, Node: string(s.o.ID)})
	if err != nil {
		return err
	}
	connection := http.NewResponseController(w)
	for done := false; !done; {
		var data []byte
		ctx, cancel := context.WithTimeout(r.Context(), s.o.RequestTimeout)
		err := s.onLoop(ctx, func(Replica) error {
			piece, last, err := b.Next(backupChunk)
			data, done = bytes.Clone(piece), last
			return err
		})
		cancel()
		if err != nil {
			return err
		}
		// Extend the deadline for each chunk, because a large state takes longer than the write timeout.
		if err := connection.SetWriteDeadline(time.Now().Add(s.o.RequestTimeout + 10*time.Second)); err != nil {
			return err
		}
		if len(data) > 0 {
			if err := out.Chunk(data); err != nil {
				return err
			}
		}
	}
	return out.Close()
}

// onLoop calls do on the loop's goroutine, and waits for it.
func (s *Server) onLoop(ctx context.Context, do func(Replica) error) error {
	_, err := s.loop.do(ctx,
		&request{order: func(r Replica, done func(replica.Result, error)) { done(replica.Result{}, do(r)) }})
	return err
}
