package etcd

import (
	"context"
	"fmt"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"coup/history"
	"coup/internal/process"
	"coup/systems"
	"coup/workload"
)

// The field numbers of etcd's messages, by message.
const (
	requestCreate, requestProgress                      = 1, 3
	createKey, createStart, createID                    = 1, 3, 7
	responseHeader, responseID, responseCreated         = 1, 2, 3
	responseCanceled, responseCompacted, responseEvents = 4, 5, 11
	headerRevision                                      = 3
	eventIsDelete, eventPair                            = 1, 2
	pairRevision, pairValue                             = 3, 5
)

// allWatches is the watch ID of the response to a progress request.
const allWatches = -1

// streamWindow is the smallest flow control window, in bytes. A stream that is not read then soon blocks the server.
const streamWindow = 64 << 10

// watchStream executes a history.WatchStream. It uses gRPC, because the HTTP gateway accepts no further request once it
// has begun to respond.
func watchStream(ctx context.Context, url string, op workload.Op, done *history.Event) error {
	request, valid := history.ParseStreamRequest(op.Value)
	if !valid {
		return fmt.Errorf("unsupported operation %s with value %v", op.F, op.Value)
	}
	conn, err := grpc.NewClient("passthrough:///"+strings.TrimPrefix(url, "http://"), grpc.WithNoProxy(),
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithStaticStreamWindowSize(streamWindow))
	if err != nil {
		return err
	}
	defer conn.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s, err := conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, "/etcdserverpb.Watch/Watch",
		grpc.ForceCodec(rawCodec{}), grpc.MaxCallRecvMsgSize(process.MaxResponse))
	for i := 0; err == nil && i < len(request.Starts); i++ {
		create := appendInt(appendBytes(nil, createKey, []byte(op.Key)), createStart, request.Starts[i])
		err = s.SendMsg(appendBytes(nil, requestCreate, appendInt(create, createID, int64(i+1))))
	}
	if err != nil {
		return fmt.Errorf("unreachable: %w", err)
	}
	defer time.AfterFunc(request.Pause+request.Duration, cancel).Stop()
	select {
	case <-time.After(request.Pause):
	case <-ctx.Done():
	}
	w := newWatches(len(request.Starts))
	for err == nil {
		var response []byte
		if err = s.RecvMsg(&response); err == nil {
			w.add(decodeFields(response))
		}
		if err == nil && request.Progress && w.created == len(request.Starts) {
			request.Progress, err = false, s.SendMsg(appendBytes(nil, requestProgress, nil))
		}
	}
	if w.created == 0 {
		return fmt.Errorf("no watch was created: %w", err)
	}
	done.Value = w.result() // what arrived is valid, however the stream ended
	return nil
}

// watches collects the messages of the watches on one stream. The ID of a watch is its index plus one.
type watches struct {
	messages [][]history.Value
	open     []bool
	created  int
}

func newWatches(n int) *watches {
	return &watches{messages: make([][]history.Value, n), open: make([]bool, n)}
}

func (w *watches) add(response fields) {
	id, created := response.ints[responseID], response.ints[responseCreated] != 0
	if id == allWatches && !created {
		revision := history.Int(decodeFields(response.first(responseHeader)).ints[headerRevision])
		for i, open := range w.open {
			if open {
				w.messages[i] = append(w.messages[i], history.ListOf(history.MessageProgress, revision))
			}
		}
	}
	i := id - 1
	if i < 0 || i >= int64(len(w.open)) {
		return
	}
	if w.open[i] = response.ints[responseCanceled] == 0; created {
		w.created++
	}
	for _, encoded := range response.bytes[responseEvents] {
		event := decodeFields(encoded)
		pair := decodeFields(event.first(eventPair))
		var value history.Value
		if event.ints[eventIsDelete] == 0 {
			value = systems.Number(string(pair.first(pairValue)))
		}
		w.messages[i] = append(w.messages[i], history.ListOf(history.Int(pair.ints[pairRevision]), value))
	}
	if floor := response.ints[responseCompacted]; floor > 0 {
		w.messages[i] = append(w.messages[i], history.ListOf(history.MessageCompacted, history.Int(floor)))
	}
}

func (w *watches) result() history.List {
	lists := make([]history.Value, len(w.messages))
	for i, messages := range w.messages {
		lists[i] = history.ListOf(messages...)
	}
	return history.ListOf(lists...)
}
