package etcd

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"coup/history"
	"coup/internal/process"
	"coup/systems"
	"coup/workload"
)

// A watcher is a register client that also watches keys. It keeps one watch open for as long as consecutive watch
// operations use the same key and node.
type watcher struct {
	client
	open   *stream // nil if no watch is open
	others int     // consecutive reads that found a change that the watch has not delivered
}

// reportTime is how long a watch operation waits for events.
const reportTime = 200 * time.Millisecond

// stream is an open watch.
type stream struct {
	key, node string
	next      history.Int // the first revision that has not been delivered
	reports   chan report // closed when the watch ends
	close     context.CancelFunc
}

// report is one message of a watch.
type report struct {
	Result struct {
		Header    header `json:"header"`
		Created   bool   `json:"created"`
		Canceled  bool   `json:"canceled"`
		Reason    string `json:"cancel_reason"`
		Compacted number `json:"compact_revision"`
		Events    []struct {
			Type string `json:"type"`
			Pair pair   `json:"kv"`
		} `json:"events"`
	} `json:"result"`
}

// Close ends the watch.
func (w *watcher) Close() error {
	if w.open != nil {
		w.open.close()
		w.open = nil
	}
	return nil
}

func (w *watcher) do(ctx context.Context, url string, op workload.Op, done *history.Event) error {
	if op.F != history.Watch {
		return w.registers(ctx, url, op, done)
	}
	from, _ := op.Value.(history.Int)
	if w.open == nil || w.open.key != op.Key || w.open.node != op.Node || w.open.next != from {
		_ = w.Close()
		open, err := w.begin(ctx, url, op.Key, op.Node, from)
		if err != nil {
			return err
		}
		w.open = open
	}
	changes, err := w.open.collect()
	if err == nil && len(changes) == 0 && from > 0 {
		err = w.compare(ctx, op, from)
	} else {
		w.others = 0
	}
	if err != nil {
		_ = w.Close()
		return err
	}
	done.Value = history.ListOf(changes...)
	if w.open.next > 0 {
		done.Revision = uint64(w.open.next) - 1
	}
	return nil
}

// compare reads a key for which the watch delivered nothing. If the read finds a change, its event may still be in
// transit, so compare returns an error only when that happens repeatedly.
func (w *watcher) compare(ctx context.Context, op workload.Op, from history.Int) error {
	op.F, op.Value = history.Read, nil
	if now := w.Do(ctx, op); now.Type != history.OK || now.Revision < uint64(from) {
		w.others = 0
	} else if w.others++; w.others > systems.MostTold {
		return systems.LateError(op.Node)
	}
	return nil
}

// begin opens a watch that outlives the operation.
func (w *watcher) begin(ctx context.Context, url, key, node string, from history.Int) (*stream, error) {
	s := &stream{key: key, node: node, next: from, reports: make(chan report, 1024)}
	body, err := json.Marshal(object{"create_request": object{"key": []byte(key), "start_revision": number(from)}})
	if err != nil {
		return nil, err
	}
	lasting, cancel := context.WithCancel(context.WithoutCancel(ctx))
	s.close = cancel
	late := context.AfterFunc(ctx, cancel)
	request, err := http.NewRequestWithContext(lasting, http.MethodPost, url+"/v3/watch", bytes.NewReader(body))
	if err != nil {
		cancel()
		return nil, err
	}
	response, err := w.http.Do(request)
	if err == nil && !late() {
		_ = response.Body.Close()
		err = ctx.Err()
	}
	if err != nil {
		cancel()
		return nil, err
	}
	go func() {
		defer close(s.reports)
		defer response.Body.Close()
		messages := bufio.NewScanner(response.Body) // etcd's gateway sends one message per line
		messages.Buffer(nil, process.MaxResponse)
		for messages.Scan() {
			var r report
			if json.Unmarshal(messages.Bytes(), &r) != nil {
				return
			}
			select {
			case s.reports <- r:
			case <-lasting.Done():
				return
			}
		}
	}()
	return s, nil
}

// collect returns the changes that have been delivered, waiting up to reportTime for the first.
func (s *stream) collect() (changes []history.Value, err error) {
	patience := time.NewTimer(reportTime)
	defer patience.Stop()
	for {
		select {
		case r, open := <-s.reports:
			if !open {
				return nil, fmt.Errorf("the watch has ended")
			}
			received, err := s.changesIn(r)
			if err != nil {
				return nil, err
			}
			if changes = append(changes, received...); len(s.reports) == 0 && len(changes) > 0 {
				return changes, nil
			}
		case <-patience.C:
			return changes, nil
		}
	}
}

// changesIn extracts the changes from one message.
func (s *stream) changesIn(r report) (changes []history.Value, err error) {
	switch {
	case r.Result.Compacted > 0:
		return nil, fmt.Errorf("%s: the oldest available revision is %d", workload.Forgotten, r.Result.Compacted)
	case r.Result.Canceled:
		return nil, fmt.Errorf("the watch was canceled: %s", r.Result.Reason)
	case r.Result.Created && s.next == 0: // the watch covers all later revisions
		s.next = history.Int(r.Result.Header.Revision) + 1
	}
	for _, e := range r.Result.Events {
		value := history.Value(e.Pair.held())
		if e.Type == "DELETE" {
			value = nil
		}
		changes = append(changes, history.ListOf(history.Int(e.Pair.Revision), value))
		s.next = max(s.next, history.Int(e.Pair.Revision)+1)
	}
	return changes, nil
}
