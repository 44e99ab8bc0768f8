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

// A product is a system to benchmark, together with its client API.
type product struct {
	systems.System
	label     string // name in tables
	binary    string
	arguments []string // node flags in addition to the system's usual ones
	shared    int      // number of connections that the clients share; 0 for one per client
	// connect returns a new connection to one node. The node need not be up yet.
	connect func(cluster.Node) (connection, error)
}

// The systems under comparison.
var (
	ours    = raftnode.System{}
	peer, _ = etcd.New("etcd") // its latest version
)

// sharedConnections is the number of connections that the clients share if the protocol multiplexes requests, as gRPC
// does.
const sharedConnections = 16

// connections returns the number of connections for the given number of clients.
func (p product) connections(clients int) int {
	if p.shared == 0 {
		return clients
	}
	return min(p.shared, clients)
}

// A connection sends requests to one node. Any number of clients may share it. Canceling ctx cancels a request.
type connection interface {
	write(ctx context.Context, key, value string) error
	// read performs a linearizable read. A missing key is an error.
	read(ctx context.Context, key string) (string, error)
	standing(ctx context.Context) (standing, error)
	Close() error
}

// standing is a node's self-reported status. The format of the node names depends on the product.
type standing struct {
	self, leader string
	applied      uint64
}

// products returns the selected products. If k is not nil, it returns only raftnode products, each in a plaintext and a
// secured variant.
func (o options) products(k *keys) (chosen []product) {
	for _, by := range [][2]string{{"raftnode", "grpc"}, {"HTTP", "http"}} {
		if !slices.Contains(o.only, by[0]) {
			continue
		}
		chosen = append(chosen, o.raftnodeOver(by[0], by[1], nil))
		if k != nil {
			chosen = append(chosen, o.raftnodeOver(by[0], by[1], k))
		}
	}
	if slices.Contains(o.only, "etcd") && k == nil {
		// coup's fault tests make etcd take snapshots far more often than it normally does, so override that setting.
		chosen = append(chosen, product{System: peer, label: "etcd", binary: o.etcd,
			arguments: []string{"--snapshot-count=10000"}, shared: sharedConnections, connect: toEtcd})
	}
	return chosen
}

// raftnodeOver returns raftnode as a product that uses the given API, "grpc" or "http". If k is nil, it uses no TLS and
// no access control.
func (o options) raftnodeOver(label, scheme string, k *keys) product {
	p, settings := product{System: ours, label: label, binary: o.raftnode}, client.Options{Timeout: -1}
	if scheme == "grpc" { // an HTTP/1.1 connection carries only one request at a time
		p.shared = sharedConnections
	}
	if k != nil {
		p.label, p.arguments = label+"+TLS", k.flags()
		scheme, settings.TLS, settings.Token = scheme+"s", k.client, k.token
	}
	if o.profiles != "" {
		p.arguments = append(p.arguments, "--pprof", fmt.Sprintf("0.0.0.0:%d", profilerPort))
	}
	p.connect = func(n cluster.Node) (connection, error) {
		c, err := client.New(map[string]string{n.ID: at(n, scheme)}, settings)
		return raftnodeConnection{c, n.ID}, err
	}
	return p
}

// at returns a node's client URL with the given scheme.
func at(n cluster.Node, scheme string) string {
	return scheme + strings.TrimPrefix(n.ClientURL, "http")
}

// A raftnodeConnection knows only one node, so that no request is redirected to another.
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
