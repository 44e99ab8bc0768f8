// Command master shows how the instances of a program can use raftnode to elect a master. Start any number of
// instances, on any machines:
//
//	go run ./examples/master --nodes n1=http://10.0.0.11:4100,n2=http://10.0.0.12:4100,n3=http://10.0.0.13:4100
//	standby
//	master, fencing token 1234
//
// Each instance appends itself to a shared list, within a session that it keeps alive. The first instance in the list
// is the master until its session ends. When an instance dies, its session expires after --ttl, and the next instance
// takes over.
//
// By their own clocks, two instances are never master at the same time. An instance steps down once half of --ttl has
// passed since it sent its last successful keep-alive, and the cluster keeps the session for longer than that. However,
// a process can be suspended just before it acts as master. So send the fencing token with every request that the
// master makes to another service, and make that service reject a token that is lower than one it has already seen.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"coup/raftnode/api"
	"coup/raftnode/client"
)

func main() {
	nodes := flag.String("nodes", "n1=http://127.0.0.1:4100", "the cluster, ID=URL,...")
	list := flag.String("list", "masters", "name of the list that all instances join")
	name, _ := os.Hostname()
	flag.StringVar(&name, "name", name, "value that identifies this instance in the list")
	ttl := flag.Duration("ttl", 10*time.Second, "time after which a dead instance is replaced; at least 4s")
	flag.Parse()
	urls := make(map[string]string)
	for node := range strings.SplitSeq(*nodes, ",") {
		id, url, _ := strings.Cut(node, "=")
		urls[id] = url
	}
	c, err := client.New(urls, client.Options{})
	if err != nil {
		log.Fatal(err)
	}
	if *ttl < 4*time.Second {
		log.Fatal("--ttl is less than 4s: the cluster checks its sessions only once a second")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	(&candidate{client: c, list: *list, name: name, ttl: *ttl, notify: func(token uint64) {
		if token == 0 {
			fmt.Println("standby")
			return
		}
		fmt.Println("master, fencing token", token)
	}}).run(ctx)
}

// A candidate is one instance that takes part in the election.
type candidate struct {
	client     *client.Client
	list, name string
	ttl        time.Duration
	notify     func(token uint64) // called with the fencing token on becoming master, and with 0 on standby
}

// run takes part in the election until ctx is done. It opens a new session whenever one is lost.
func (c *candidate) run(ctx context.Context) {
	c.notify(0)
	for ctx.Err() == nil {
		if err := c.campaign(ctx); err != nil && ctx.Err() == nil {
			log.Print(err)
		}
	}
}

// campaign opens a session and stays in the list until the session may have expired.
func (c *candidate) campaign(ctx context.Context) error {
	var session *client.Session
	sure := time.Now().Add(c.ttl / 2) // the session is certain to be open until this time
	if err := c.tryNodes(ctx, sure, func(ctx context.Context, node string) (err error) {
		session, err = c.client.OpenSession(ctx, node, c.ttl)
		return err
	}); err != nil {
		return fmt.Errorf("opening a session: %w", err)
	}
	defer func() { // close the session, so that the next instance need not wait for it to expire
		c.tryNodes(context.WithoutCancel(ctx), time.Now().Add(time.Second), session.Close)
	}()
	master := false
	defer func() {
		if master {
			c.notify(0)
		}
	}()
	var seen uint64
	for {
		// Enlisting again does not change the list, but keeps the session alive.
		var item client.Result
		asked := time.Now()
		if err := c.tryNodes(ctx, sure, func(ctx context.Context, node string) (err error) {
			asked = time.Now()
			item, err = session.Enlist(ctx, node, c.list, c.name)
			if doubt, ok := errors.AsType[*client.Error](err); ok {
				session.Abandon(doubt.Sequence)
			}
			return err
		}); err != nil {
			return fmt.Errorf("keeping the session: %w", err)
		}
		sure = asked.Add(c.ttl / 2)
		// A stale response from any node is safe: an instance that was first stays first until its session ends.
		c.tryNodes(ctx, asked.Add(c.ttl/4), func(ctx context.Context, node string) error {
			list, err := c.client.Watch(ctx, node, c.list, seen)
			if err != nil {
				return err
			}
			seen = max(seen, list.Changed)
			if !master && len(list.Items) > 0 && list.Items[0].Index == item.Revision && time.Now().Before(sure) {
				master = true
				c.notify(item.Revision)
			}
			return nil
		})
	}
}

// tryNodes sends a request to each node in turn, until it succeeds, the session has expired, or the deadline passes.
func (c *candidate) tryNodes(ctx context.Context, until time.Time,
	question func(ctx context.Context, node string) error) error {
	ctx, cancel := context.WithDeadline(ctx, until)
	defer cancel()
	for {
		for _, node := range c.client.Nodes() {
			attempt, cancel := context.WithTimeout(ctx, c.ttl/4)
			err := question(attempt, node)
			cancel()
			var refused *client.Error
			if err == nil || ctx.Err() != nil || errors.As(err, &refused) && refused.Type == api.SessionExpired {
				return err
			}
		}
		select {
		case <-ctx.Done():
		case <-time.After(c.ttl / 100):
		}
	}
}
