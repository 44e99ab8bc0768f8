package couptest_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"strconv"
	"sync"
	"testing"
	"time"

	"coup/couptest"
	"coup/history"
	"coup/host"
	"coup/workload"
)

// startStore starts a key-value store that keeps each key in a file.
func startStore(h host.Host) (stop func(), err error) {
	listener, err := h.Listen("tcp", ":4100")
	if err != nil {
		return nil, err
	}
	var mu sync.Mutex
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		value, err := io.ReadAll(r.Body)
		if err != nil {
			panic(http.ErrAbortHandler)
		}
		mu.Lock()
		defer mu.Unlock()
		if key := r.URL.Path[1:]; r.Method == http.MethodPut {
			err = save(h.Disk(), key, value)
		} else {
			err = load(h.Disk(), key, w)
		}
		if err != nil {
			h.Fail(err)
		}
	})}
	go server.Serve(listener)
	return func() { server.Close() }, nil
}

// save replaces a file atomically and durably. Remove the Sync of the directory, and the test fails.
func save(disk host.Disk, key string, value []byte) error {
	file, err := disk.OpenFile("new", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return err
	}
	_, err = file.Write(value)
	if err := errors.Join(err, file.Sync(), file.Close()); err != nil {
		return err
	}
	dir, err := disk.OpenFile(".", os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(disk.Rename("new", key), dir.Sync(), dir.Close())
}

func load(disk host.Disk, key string, to io.Writer) error {
	file, err := disk.OpenFile(key, os.O_RDONLY, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer file.Close()
	value, err := io.ReadAll(file)
	to.Write(value)
	return err
}

// perform performs one operation of the workload on the node at url.
func perform(ctx context.Context, url string, op workload.Op) (history.Value, error) {
	method, body := http.MethodGet, []byte(nil)
	if op.F == history.Write {
		method, body = http.MethodPut, fmt.Append(nil, op.Value)
	}
	request, err := http.NewRequestWithContext(ctx, method, url+"/"+op.Key, bytes.NewReader(body))
	if err != nil {
		return nil, couptest.Failed(err)
	}
	response, err := http.DefaultClient.Do(request)
	if e, ok := errors.AsType[*net.OpError](err); ok && e.Op == "dial" {
		return nil, couptest.Failed(err) // the request was never sent
	} else if err != nil {
		return nil, err // the write may or may not have happened
	}
	defer response.Body.Close()
	if body, err = io.ReadAll(response.Body); err != nil || len(body) == 0 {
		return nil, err
	}
	value, err := strconv.ParseInt(string(body), 10, 64)
	return history.Int(value), err
}

// testStore cuts the store's power again and again, and checks that reads and writes stay linearizable.
func testStore(t *testing.T) {
	server := &couptest.Server{SystemName: "store", Ask: perform, Operations: []string{"read", "write"}}
	plan := couptest.Plan{System: server, Nodes: 1, Faults: "kill-all", Seed: 1, Budget: time.Millisecond}
	couptest.Simulate(t, plan, startStore)
}

// This is a complete simulated test of a store with one node. In your package, name testStore TestStore.
func ExampleSimulate() {
	_ = testStore
}
