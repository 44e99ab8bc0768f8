package client

import (
	"container/list"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"coup/raftnode/api"
)

// mostTouches limits concurrent keep-alive requests when the cluster requires one request per session.
const mostTouches = 64

// keepers holds a DB's keepers, one per session TTL.
type keepers struct {
	mu sync.Mutex // guards the map, the keepers and their sessions
	of map[time.Duration]*keeper
}

// A keeper sends keep-alives ("touches") for all sessions with the same TTL. It touches each session once per quarter
// of the TTL, batches many sessions into one request, and spreads the requests over that period. Only one request is in
// flight at a time, so a slow cluster receives fewer of them.
type keeper struct {
	db    *DB
	ttl   time.Duration
	lives list.List // of *Live, least recently touched first
	end   context.CancelFunc
}

// keep starts sending keep-alives for l, and continues until the session ends.
func (d *DB) keep(l *Live) {
	d.keepers.mu.Lock()
	defer d.keepers.mu.Unlock()
	k := d.keepers.of[l.ttl]
	if k == nil {
		ctx, end := context.WithCancel(context.Background())
		k = &keeper{db: d, ttl: l.ttl, end: end}
		if d.keepers.of == nil {
			d.keepers.of = make(map[time.Duration]*keeper)
		}
		d.keepers.of[l.ttl] = k
		go k.run(ctx)
	}
	l.keeper, l.place = k, k.lives.PushBack(l)
	l.over = time.AfterFunc(time.Until(l.touched.Add(l.ttl)), l.leave)
}

// leave stops the keep-alives for a session that has ended or may have ended, and closes its Lost channel.
func (l *Live) leave() {
	all := &l.db.keepers
	all.mu.Lock()
	defer all.mu.Unlock()
	if l.place == nil {
		return
	}
	l.over.Stop()
	l.keeper.lives.Remove(l.place)
	l.place = nil
	close(l.lost)
	if l.keeper.lives.Len() == 0 {
		delete(all.of, l.ttl)
		l.keeper.end()
	}
}

// heard records that a keep-alive sent at the given time succeeded.
func (l *Live) heard(sent time.Time) {
	l.db.keepers.mu.Lock()
	defer l.db.keepers.mu.Unlock()
	if l.place != nil {
		l.touched = sent
		l.over.Reset(time.Until(sent.Add(l.ttl)))
		l.keeper.lives.MoveToBack(l.place)
	}
}

func (k *keeper) run(ctx context.Context) {
	for wait := k.pause(); ; {
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return
		}
		if wait = k.pause(); k.touch(ctx) != nil {
			wait = k.ttl / 12
		}
	}
}

// pause returns how long to wait before the next request. It returns 0 if a session is overdue.
func (k *keeper) pause() time.Duration {
	k.db.keepers.mu.Lock()
	defer k.db.keepers.mu.Unlock()
	first := k.lives.Front()
	if first == nil {
		return 0
	}
	requests := (k.lives.Len() + api.MostTouched - 1) / api.MostTouched
	every := k.ttl / 4 / time.Duration(requests)
	late := time.Until(first.Value.(*Live).touched.Add(k.ttl / 3))
	return max(0, min(every*3/4+rand.N(every/2+1), late))
}

// touch sends one keep-alive request for the least recently touched sessions.
func (k *keeper) touch(ctx context.Context) error {
	var lives []*Live
	k.db.keepers.mu.Lock()
	for e := k.lives.Front(); e != nil && len(lives) < api.MostTouched; e = e.Next() {
		lives = append(lives, e.Value.(*Live))
	}
	k.db.keepers.mu.Unlock()
	if len(lives) == 0 {
		return nil
	}
	ids := make([]uint64, len(lives))
	for i, l := range lives {
		ids[i] = l.ID()
	}
	ctx, cancel := context.WithDeadline(ctx, lives[len(lives)-1].touched.Add(k.ttl))
	defer cancel()
	var sent time.Time
	var ended []uint64
	err := k.db.try(ctx, func(ctx context.Context, node string) (err error) {
		sent = time.Now()
		ended, err = k.db.client.Touch(ctx, node, ids...)
		return err
	})
	if refused, ok := errors.AsType[*Error](err); ok && refused.Type == api.NoRoute {
		k.touchEach(ctx, lives)
		return nil
	}
	if err != nil {
		return err
	}
	for _, l := range lives {
		if slices.Contains(ended, l.ID()) {
			l.leave()
		} else {
			l.heard(sent)
		}
	}
	return nil
}

// touchEach sends one request per session. It is the fallback when some member does not support batched keep-alives.
func (k *keeper) touchEach(ctx context.Context, lives []*Live) {
	var all sync.WaitGroup
	places := make(chan struct{}, mostTouches)
	for _, l := range lives {
		places <- struct{}{}
		all.Go(func() {
			defer func() { <-places }()
			var sent time.Time
			err := k.db.try(ctx, func(ctx context.Context, node string) error {
				sent = time.Now()
				return l.session.Touch(ctx, node)
			})
			if err == nil {
				l.heard(sent)
			} else if refused, ok := errors.AsType[*Error](err); ok && refused.Type == api.SessionExpired {
				l.leave()
			}
		})
	}
	all.Wait()
}
