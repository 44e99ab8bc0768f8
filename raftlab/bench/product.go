package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"coup/cluster"
	"coup/raftnode/client"
	"coup/systems"
	"coup/systems/etcd"
	"coup/systems/raftnode"
)

// product is a system that can be measured, and how its clients ask.
type product struct {
	systems.System
	label     string // in tables
	binary    string
	arguments []string // of each node, beside those that it has in every run
	shared    int      // connections of all clients; 0 for one each
	// connect is a connection of its own to one node. Nothing need be there yet.
	connect func(cluster.Node) (connection, error)
}

// The systems.
var (
	ours    = raftnode.System{}
	peer, _ = etcd.New("etcd") // its latest version
)

// sharedConnections is how many all clients have where one carries many requests at a time, as by gRPC.
const sharedConnections = 16

// connections is how many so many clients have.
func (p product) connections(clients int) int {
	if p.shared == 0 {
		return clients
	}
	return min(p.shared, clients)
}

// connection asks one node, for any number of clients. What is asked ends with ctx.
type connection interface {
	write(ctx context.Context, key, value string) error
	// read is linearizable. A key that is absent is an error.
	read(ctx context.Context, key string) (string, error)
	standing(ctx context.Context) (standing, error)
	Close() error
}

// standing is what a node says of itself. How nodes are named in it is the product's own affair.
type standing struct {
	self, leader string
	applied      uint64
}

// products are those that were asked for. With keys each is raftnode, and comes in the clear and secured.
func (o options) products(k *keys) (chosen []product) {
	for _, by := range [][2]string{{"raftnode", "grpc"}, {"HTTP", "http"}} {
		if !slices.Contains(o.only, by[0]) {
			continue
		}
		chosen = append(chosen, o.asked(by[0], by[1], nil))
		if k != nil {
			chosen = append(chosen, o.asked(by[0], by[1], k))
		}
	}
	if slices.Contains(o.only, "etcd") && k == nil {
		// In runs with faults it takes snapshots far more often than by itself.
		chosen = append(chosen, product{System: peer, label: "etcd", binary: o.etcd,
			arguments: []string{"--snapshot-count=10000"}, shared: sharedConnections, connect: toEtcd})
	}
	return chosen
}

// asked is the node of this repository, by one of its APIs: grpc or http. Without keys it is in the clear, and whoever
// comes may do everything.
func (o options) asked(label, scheme string, k *keys) product {
	p, settings := product{System: ours, label: label, binary: o.raftnode}, client.Options{Timeout: -1}
	if scheme == "grpc" { // by HTTP/1.1 a connection has one request at a time
		p.shared = sharedConnections
	}
	if k != nil {
		p.label, p.arguments = label+"+TLS", k.flags()
		scheme, settings.TLS, settings.Token = scheme+"s", k.client, k.token
	}
	if o.profiles != "" {
		p.arguments = append(p.arguments, "--pprof", fmt.Sprintf(":%d", profilerPort))
	}
	p.connect = func(n cluster.Node) (connection, error) {
		c, err := client.New(map[string]string{n.ID: at(n, scheme)}, settings)
		return raftnodeConnection{c, n.ID}, err
	}
	return p
}

// at is where a node is asked by an API.
func at(n cluster.Node, scheme string) string {
	return scheme + strings.TrimPrefix(n.ClientURL, "http")
}

// raftnodeConnection knows one node only, so that no request moves on to another.
type raftnodeConnection struct {
	client *client.Client
	node   string
}

func (c raftnodeConnection) write(ctx context.Context, key, value string) error {
	_, err := c.client.Write(ctx, c.node, key, value)
	return err
}

func (c raftnodeConnection) read(ctx context.Context, key string) (string, error) {
	result, err := c.client.Read(ctx, c.node, key)
	if err == nil && !result.Found {
		err = fmt.Errorf("%s is absent", key)
	}
	return result.Value, err
}

func (c raftnodeConnection) standing(ctx context.Context) (standing, error) {
	s, err := c.client.Status(ctx, c.node)
	return standing{self: string(s.ID), leader: string(s.Leader), applied: s.Applied}, err
}

func (c raftnodeConnection) Close() error {
	c.client.Close()
	return nil
}

type etcdConnection struct{ *clientv3.Client }

func toEtcd(n cluster.Node) (connection, error) {
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{n.ClientURL}, Logger: zap.NewNop()})
	return etcdConnection{c}, err
}

func (c etcdConnection) write(ctx context.Context, key, value string) error {
	_, err := c.Put(ctx, key, value)
	return err
}

func (c etcdConnection) read(ctx context.Context, key string) (string, error) {
	r, err := c.Get(ctx, key)
	if err != nil {
		return "", err
	}
	if len(r.Kvs) != 1 {
		return "", fmt.Errorf("%s is absent", key)
	}
	return string(r.Kvs[0].Value), nil
}

func (c etcdConnection) standing(ctx context.Context) (standing, error) {
	s, err := c.Status(ctx, c.Endpoints()[0])
	if err != nil {
		return standing{}, err
	}
	return standing{fmt.Sprint(s.Header.MemberId), fmt.Sprint(s.Leader), s.RaftAppliedIndex}, nil
}
