package whole

import (
	"context"
	"fmt"
	"strings"
	"time"

	"coup/raftnode/raft"
)

// catchesUpWithin is how long a follower may take to receive lackedBytes. A link carries them in a quarter of that
// time.
const (
	mostBytes       = 1_000_000 // size of the largest value
	lackedBytes     = 12 << 20
	catchesUpWithin = 24 * time.Second
)

// carries checks that a follower that lags far behind catches up over a slow link while the leader stays in place. In
// half of the runs it needs a snapshot. No other fault is active.
func (w *world) carries() {
	leader := w.leader()
	if w.bulkBytes == 0 || leader == "" {
		return
	}
	w.net.Rate.Store(2 << 20)
	ctx, lacks := context.Background(), w.ids[0]
	if lacks == leader {
		lacks = w.ids[1]
	}
	w.cut(true, string(lacks), "n1", "n2", "n3")
	var last uint64
	for written := 0; written < lackedBytes; written += 500_000 {
		if done, err := w.clients[1].Write(ctx, string(leader), fmt.Sprint("bulk", written),
			strings.Repeat("x", 500_000)); err == nil {
			last = done.Revision
		}
	}
	if w.bulkBytes == mostBytes {
		_, _ = w.clients[1].TakeSnapshot(ctx, string(leader)) // refused if it has just taken one
		_, _ = w.clients[1].Truncate(ctx, string(leader))
	}
	w.cut(false, string(lacks), "n1", "n2", "n3")
	for until := time.Now().Add(catchesUpWithin); !w.has(lacks, last); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(until) {
			w.fail("%s lacks %d MB, and has not got them within %v although all is well", lacks,
				lackedBytes>>20, catchesUpWithin)
			return
		}
	}
	if now := w.leader(); now != leader {
		w.fail("%q leads in place of %q, which had much to send", now, leader)
	}
}

// has reports whether a node has applied an entry.
func (w *world) has(id raft.NodeID, index uint64) bool {
	ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
	defer cancel()
	s, err := w.clients[0].Status(ctx, string(id))
	return err == nil && s.Applied >= index
}
