package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/raftnode/api"
	"coup/raftnode/client"
	"coup/raftnode/raft"
	"coup/raftnode/replica"
	"coup/raftnode/server"
	"coup/raftnode/store"
)

// startNode starts a single-node cluster and returns its address.
func startNode() (address string, stop func()) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	r, err := replica.New(replica.Config{
		ID: "n1", Voters: []raft.NodeID{"n1"}, Store: store.NewMemory(), Seed: 1,
		Raft: raft.Config{ElectionTicks: 2, HeartbeatTicks: 1}, Tick: 10 * time.Millisecond,
	})
	if err != nil {
		log.Fatal(err)
	}
	metrics := server.NewMetrics()
	loop := server.NewLoop(metrics)
	s := server.New(server.Options{ID: "n1", Loop: loop, Metrics: metrics})
	ticks, stopTicks := server.Every(10 * time.Millisecond)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { loop.Run(ctx, r, ticks) })
	running.Go(func() { s.Serve(l) })
	return l.Addr().String(), func() {
		enough, end := context.WithTimeout(context.Background(), time.Second)
		defer end()
		s.Shutdown(enough)
		cancel()
		running.Wait()
		stopTicks()
	}
}

func Example() {
	address, stop := startNode() // in your program, an address such as 10.0.0.11:4100
	defer stop()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()

	db, err := client.Open(address)
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()
	if _, err := db.Put(ctx, "greeting", "hello"); err != nil {
		log.Fatal(err)
	}
	got, err := db.Get(ctx, "greeting")
	fmt.Println(got.Value, err)
	// Output: hello <nil>
}

// A transaction changes two accounts atomically.
func ExampleDB_Transact() {
	address, stop := startNode()
	defer stop()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	db, err := client.Open(address)
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()

	text := func(s string) *string { return &s }
	db.Put(ctx, "anna", "10")
	db.Put(ctx, "bert", "0")
	move := api.TransactionRequest{
		If:   []api.Condition{{Key: "anna", Value: text("10")}, {Key: "bert", Value: text("0")}},
		Then: []api.Operation{{Put: text("anna"), Value: text("7")}, {Put: text("bert"), Value: text("3")}},
	}
	for range 2 {
		done, err := db.Transact(ctx, move)
		fmt.Println(done.Succeeded, err)
	}
	// Output:
	// true <nil>
	// false <nil>
}

// Read the current keys, then watch every later change without missing any in between.
func ExampleDB_Watch() {
	address, stop := startNode()
	defer stop()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	db, err := client.Open(address)
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()

	jobs := client.Range{Prefix: "jobs/"}
	db.Put(ctx, "jobs/1", "wash")
	now, err := db.Read(ctx, jobs)
	fmt.Println(len(now.Keys), err)
	db.Put(ctx, "jobs/2", "dry")
	db.Delete(ctx, "jobs/1")
	for change, err := range db.Watch(ctx, jobs, now.Revision) {
		fmt.Println(change.Key, change.Value, change.Deleted, err)
		if change.Deleted {
			break
		}
	}
	// Output:
	// 1 <nil>
	// jobs/2 dry false <nil>
	// jobs/1  true <nil>
}

// A lock that is released when its owner's session ends.
func ExampleDB_Live() {
	address, stop := startNode()
	defer stop()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	db, err := client.Open(address)
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()

	me, err := db.Live(ctx, 10*time.Second)
	if err != nil {
		log.Fatal(err)
	}
	_, err = me.Create(ctx, "lock", "me")
	fmt.Println("mine:", err)
	_, err = db.Create(ctx, "lock", "somebody else")
	var refused *client.Error
	fmt.Println("taken:", errors.As(err, &refused) && refused.Type == api.CASMismatch, *refused.Value)
	me.Close(ctx)
	_, err = db.Create(ctx, "lock", "somebody else")
	fmt.Println("free:", err)
	// Output:
	// mine: <nil>
	// taken: true me
	// free: <nil>
}

// Catches a change that is resent as a new command after its response was lost, and one that is abandoned although
// another node could perform it.
func TestDBRepeatsInItsSession(t *testing.T) {
	address, stop := startNode()
	defer stop()
	front, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer front.Close()
	var mute atomic.Bool // requests are forwarded, but responses are dropped
	pass := func(from, to net.Conn, swallow bool) {
		defer from.Close()
		defer to.Close()
		b := make([]byte, 4096)
		for {
			n, err := from.Read(b)
			if err != nil {
				return
			}
			if swallow && mute.Load() {
				continue
			}
			if _, err := to.Write(b[:n]); err != nil {
				return
			}
		}
	}
	go func() {
		for {
			c, err := front.Accept()
			if err != nil {
				return
			}
			to, err := net.Dial("tcp", address)
			if err != nil {
				return
			}
			go pass(c, to, false)
			go pass(to, c, true)
		}
	}()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	waits, err := client.Open(address)
	require.NoError(t, err)
	defer waits.Close()
	_, err = waits.Put(ctx, "other", "v") // from here on, the node is leader and responds at once
	require.NoError(t, err)
	db, err := client.OpenWith(client.Options{Timeout: 2 * time.Second}, front.Addr().String(), address)
	require.NoError(t, err)
	defer db.Close()
	_, err = db.Put(ctx, "other", "v")
	require.NoError(t, err)
	mute.Store(true)
	created, err := db.Create(ctx, "k", "v")
	require.NoError(t, err, "the first attempt has created it, and is no stranger")
	require.True(t, created.Repeated)
	_, err = db.Create(ctx, "k", "v")
	var refused *client.Error
	require.ErrorAs(t, err, &refused)
	require.Equal(t, api.CASMismatch, refused.Type)
	require.Equal(t, created.Revision, refused.Revision)
}
