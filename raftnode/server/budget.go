package server

import (
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"
)

// A budget limits the memory that a node uses for all clients together. A request counts from when it is read until it
// is answered, and a response counts until it is sent. Bytes are reserved before the memory is allocated, and released
// afterwards.
type budget struct {
	most  int64
	taken atomic.Int64
}

// errSpent rejects a request because the memory budget is exhausted.
var errSpent = errors.New("server: the node's memory limit for clients is reached")

// reserve reserves n bytes. If that would exceed the budget, it reserves nothing and returns false.
func (b *budget) reserve(n int) bool {
	if b.taken.Add(int64(n)) <= b.most {
		return true
	}
	b.taken.Add(int64(-n))
	return false
}

// overdraw reserves n bytes even if that exceeds the budget. Other requests are rejected instead.
func (b *budget) overdraw(n int) { b.taken.Add(int64(n)) }

func (b *budget) give(n int) { b.taken.Add(int64(-n)) }

// A share is the part of the budget that one HTTP request uses. It is released when the handler returns. A nil share
// does no accounting.
type share struct {
	budget *budget
	mu     sync.Mutex
	bytes  int
	over   bool
}

// smallShare is the number of bytes that every request may use, so that an operator can still reach a node whose budget
// is exhausted.
const smallShare = 4 << 10

type shareKey struct{}

// shareOf returns the share of a request's context, or nil.
func shareOf(ctx context.Context) *share {
	s, _ := ctx.Value(shareKey{}).(*share)
	return s
}

// reserve reserves n more bytes. It returns false if the budget is exhausted, or if the handler has already returned
// and could not release them.
func (s *share) reserve(n int) bool {
	if s == nil {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.over:
		return false
	case s.bytes+n <= smallShare:
		s.budget.overdraw(n)
	case !s.budget.reserve(n):
		return false
	}
	s.bytes += n
	return true
}

func (s *share) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.over = true
	s.budget.give(s.bytes)
}

// read is like io.ReadAll, but reserves each buffer from the budget before allocating it. length is the request's
// Content-Length, or negative if unknown.
func (s *share) read(r io.Reader, length int64) ([]byte, error) {
	var content []byte
	for {
		if len(content) == cap(content) {
			size := max(512, 2*cap(content))
			if length >= int64(len(content)) {
				size = int(min(int64(size), length+1)) // one extra byte to detect EOF
			}
			if size = max(size, len(content)+1); !s.reserve(size - cap(content)) {
				return nil, errSpent
			}
			content = append(make([]byte, 0, size), content...)
		}
		n, err := r.Read(content[len(content):cap(content)])
		content = content[:len(content)+n]
		if err == io.EOF {
			return content, nil
		}
		if err != nil {
			return nil, err
		}
	}
}

// counted is an asker for one HTTP request that charges the response to the request's share.
type counted struct {
	single
	share *share
	read  bool
}

func (c counted) answered(o outcome) flusher {
	if !c.share.reserve(len(o.result.Value)) && o.refusable(c.read) {
		o = outcome{err: errSpent}
	}
	return c.single.answered(o)
}
