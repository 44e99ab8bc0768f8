package nats

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"sync"

	"coup/cluster"
	"coup/systems"
	"coup/workload"
)

// stream is the name of the stream that holds the data, under subjects that begin with the workload's name. Only
// the retention workload has further streams; see storeOf.
const stream = "COUP"

// mostReplicas is NATS's limit on the number of replicas of a stream.
const mostReplicas = 5

// connection implements systems.Connection.
type connection struct {
	nodes    func() []cluster.Node
	workload string
	replicas int
	// standalone means that there is one server, which runs without Raft.
	standalone bool
	created    sync.Map // the names of the streams that have been created; none is created again if it is lost
	garbage    garbage

	mu    sync.Mutex
	links map[string]*link  // the observer's connections, by node
	names map[string]string // node by Raft server ID
}

// Connect implements systems.System.
func (System) Connect(s systems.Settings, nodes func() []cluster.Node) (systems.Connection, error) {
	return &connection{nodes: nodes, workload: cmp.Or(s.Workload, workload.Default), replicas: len(nodes()),
		standalone: s.Cluster.Nodes == 1, links: map[string]*link{}, names: map[string]string{}}, nil
}

// Client implements systems.Connection.
func (c *connection) Client() workload.Client {
	a := &streamClient{connection: c}
	switch c.workload {
	case "set":
		a.do = a.set
	case retention:
		a.do = a.retained
	case "log":
		a.do = a.log
	default:
		a.do = a.register
	}
	return a
}

// Close implements systems.Connection.
func (c *connection) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, l := range c.links {
		_ = l.Close()
	}
}

// reach connects to a node.
func reach(ctx context.Context, node cluster.Node, user string) (*link, error) {
	at, err := url.Parse(node.ClientURL)
	if err != nil {
		return nil, err
	}
	return dial(ctx, at.Host, user)
}

// A failure is an error response from the JetStream API.
type failure struct {
	Code        int    `json:"err_code"`
	Description string `json:"description"`
}

func (f *failure) Error() string { return fmt.Sprintf("%s (%d)", f.Description, f.Code) }

// The error codes that the clients distinguish.
const (
	streamExists      = 10058 // with another configuration
	streamNotFound    = 10059
	noMessageFound    = 10037
	wrongLastSequence = 10071
	wrongLastConstant = 10164 // the same error in later versions
)

// is reports whether an error is a failure with one of the codes.
func is(err error, codes ...int) bool {
	var refused *failure
	return errors.As(err, &refused) && slices.Contains(codes, refused.Code)
}

// api sends a request to JetStream.
func api(ctx context.Context, l *link, subject string, question, answer any) error {
	body, err := json.Marshal(question)
	if err != nil {
		return err
	}
	return requestJSON(ctx, l, subject, body, answer)
}

// messageID returns a header that keeps an unconditional publish from being stored twice. Without it, JetStream
// guarantees only at-least-once delivery, even to a client that never retries: a server forwards the message to every
// peer that it believes to be the leader, and a delayed copy may arrive after that peer has been elected again.
func messageID() string { return "Nats-Msg-Id: " + rand.Text() }

// publish stores a message and returns its sequence number in the stream.
func publish(ctx context.Context, l *link, subject, body string, headers ...string) (sequence uint64, err error) {
	var written struct {
		Sequence uint64 `json:"seq"`
	}
	if err := requestJSON(ctx, l, subject, []byte(body), &written, headers...); err != nil {
		return 0, err
	}
	if written.Sequence == 0 {
		return 0, errors.New("the acknowledgment has no sequence number")
	}
	return written.Sequence, nil
}

func requestJSON(ctx context.Context, l *link, subject string, body []byte, answer any, headers ...string) error {
	text, err := l.request(ctx, subject, body, headers...)
	if err != nil {
		return err
	}
	var refused struct {
		Error *failure `json:"error"`
	}
	if err := json.Unmarshal(text, &refused); err != nil {
		return fmt.Errorf("the response is not valid JSON: %w", err)
	}
	if refused.Error != nil {
		return refused.Error
	}
	return json.Unmarshal(text, answer)
}

type object = map[string]any

// make creates the stream once, as soon as there is a leader.
func (c *connection) make(ctx context.Context, node cluster.Node, leader string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, made := c.created.Load(stream); made || leader == "" {
		return nil
	}
	l, err := reach(ctx, node, client)
	if err != nil {
		return err
	}
	defer l.Close()
	err = c.createOnce(ctx, l, stream, c.workload)
	if is(err, streamExists) { // this is a later connection to the same data, and updateStream has changed the stream
		c.created.Store(stream, true)
		return nil
	}
	return err
}

// createOnce creates a stream for the subjects that begin with root, unless this connection has done so.
func (c *connection) createOnce(ctx context.Context, l *link, name, root string) error {
	if _, made := c.created.Load(name); made {
		return nil
	}
	config := object{"name": name, "subjects": []string{root + ".>"}, "storage": "file", "retention": "limits",
		"num_replicas": c.replicas, "allow_rollup_hdrs": true}
	if c.workload == retention { // this removes old barriers, and still shows an entry that was stored twice
		config["max_msgs_per_subject"] = 2
	}
	err := api(ctx, l, "$JS.API.STREAM.CREATE."+name, config, &struct{}{})
	if err == nil {
		c.created.Store(name, true)
	}
	return err
}
