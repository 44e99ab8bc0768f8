package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"coup/checker/record"
	"coup/cluster"
	"coup/history"
	"coup/systems"
	"coup/workload"
)

// system implements systems.System for the store, with the bug that lie names.
type system struct {
	lie      string
	upgraded bool // the nodes run the next release
}

var (
	_ systems.System     = system{}
	_ cluster.Upgradable = system{}
)

// Name implements cluster.Software.
func (system) Name() string { return "liars" }

// Traits implements cluster.Software.
func (s system) Traits() cluster.Traits {
	t := cluster.Traits{Leader: reportsLeader(s.lie), Scans: true}
	if s.lie == "recovers-slowly" {
		t.Start = 4 * slowRecovery // the slow start is declared, so it is not unavailability
	}
	return withLimits(s.lie, t)
}

// reportsLeader reports whether the nodes name their leader. If they do not, a fault that is meant for the leader may
// hit any node, and no fault waits for a leader.
func reportsLeader(lie string) bool { return lie != "no-failover" && lie != "recovers-slowly" }

// Program implements systems.System. The nodes run this same binary.
func (system) Program(_ context.Context, given string) (string, error) {
	if given != "" {
		return systems.ResolveProgram(given)
	}
	return os.Executable()
}

// Upgrade implements cluster.Upgradable. Whatever its name, the next release is this binary with the flag -upgraded.
func (s system) Upgrade(ctx context.Context, _ string) (cluster.Program, error) {
	s.upgraded = true
	binary, err := s.Program(ctx, "")
	return cluster.Program{Software: s, Binary: binary}, err
}

// Process implements cluster.Software.
func (s system) Process(l cluster.Launch) (cluster.Process, error) {
	if l.Begins != cluster.Bootstrap && !hasMembershipAPI(s.lie) {
		return cluster.Process{}, errors.New("the store does not support adding nodes")
	}
	var peers []string
	for _, p := range l.Peers {
		peers = append(peers, fmt.Sprintf("http://%s:%d", p.Address, cluster.ClientPort))
	}
	var stop cluster.Stop
	if s.lie == "ignores-stop" {
		stop.Within = time.Second
	}
	return cluster.Process{Stop: stop, Arguments: append([]string{"node", "-id", l.ID, "-peers", strings.Join(peers, ","),
		"-data", l.Data, "-lie", s.lie, fmt.Sprintf("-upgraded=%t", s.upgraded)}, l.NodeArguments...)}, nil
}

// Workloads implements systems.WorkloadLister.
func (system) Workloads() []string { return strings.Fields(every) }

// Check implements systems.System.
func (s system) Check(o systems.Settings) error {
	return cmp.Or(systems.CheckWorkload(s.Name(), o, s.Workloads()...), systems.RejectRaftnodeOptions(s.Name(), o))
}

// ExitPatterns implements systems.System.
func (system) ExitPatterns() systems.ExitPatterns { return systems.CommonExitPatterns() }

// Connect implements systems.System.
func (s system) Connect(o systems.Settings, nodes func() []cluster.Node) (systems.Connection, error) {
	return connection{cmp.Or(o.Workload, workload.Default), s.lie, nodes}, nil
}

// A connection talks to the nodes over HTTP. Each request is an entry, and each response is its completion event.
type connection struct {
	workload string
	lie      string
	nodes    func() []cluster.Node
}

func (c connection) Client() workload.Client { return c }
func (c connection) Close()                  {}

// Observe implements systems.Connection.
func (c connection) Observe(ctx context.Context, n cluster.Node) record.Observation {
	o := systems.ObservePort(ctx, n)
	if all := c.nodes(); o.Error == "" && len(all) > 0 && reportsLeader(c.lie) {
		o.Leader = all[0].ID
		o.Role = roles[min(slices.Index(all, n), 1)]
	}
	if o.Error == "" && weakStoreOf(c.lie).behavior == failingOver {
		done, _ := sendRequest(ctx, n.ClientURL, entry{Event: history.Event{Type: history.Invoke, F: history.Read}})
		if o.Term, o.Server = done.Term, serverOf(done.Term); done.Type != history.OK {
			o = record.Observation{Node: o.Node, Error: done.Error}
		}
	}
	return o
}

// roles are the roles of the first node and of the other nodes.
var roles = [...]string{"leader", "follower"}

// Do implements workload.Client.
func (c connection) Do(ctx context.Context, op workload.Op) history.Event {
	if strings.HasPrefix(c.lie, "limits-values") {
		var fits bool
		if op, fits = asNumbers(op); !fits {
			done := op.Invocation(0)
			done.Type, done.Error = history.Fail, "value too large"
			return done
		}
	}
	if c.lie == sharesAToken && !canReadToken() {
		done := op.Invocation(0)
		done.Type, done.Error = history.Fail, "no token"
		return done
	}
	time.Sleep(latency(c.lie, op))
	for _, n := range c.nodes() {
		if n.ID == asks(c.lie, op.Node) {
			done, _ := sendRequest(ctx, n.ClientURL, entry{Workload: c.workload, Event: op.Invocation(0)})
			return done
		}
	}
	done := op.Invocation(0)
	done.Type, done.Error = history.Fail, "the node has left"
	return done
}

// asks returns the node to which the client sends a request that is meant for the named node.
func asks(lie, named string) string {
	if lie == "asks-n1" {
		return "n1"
	}
	return named
}

// asker opens a new connection for each request, because an idle connection may have died with its node.
var asker = &http.Client{Transport: &http.Transport{DisableKeepAlives: true,
	DialContext: (&net.Dialer{Timeout: 300 * time.Millisecond}).DialContext}}

// sendRequest sends a request to a node. If reached is false, the connection failed and nothing was sent.
func sendRequest(ctx context.Context, url string, e entry) (done history.Event, reached bool) {
	done = e.Event
	body, err := json.Marshal(e)
	if err != nil {
		done.Type, done.Error = history.Fail, err.Error()
		return done, true
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		done.Type, done.Error = history.Fail, err.Error()
		return done, true
	}
	response, err := asker.Do(request)
	if dial := (*net.OpError)(nil); errors.As(err, &dial) && dial.Op == "dial" {
		done.Type, done.Error = history.Fail, "unreachable"
		return done, false
	}
	if err == nil {
		defer response.Body.Close()
		if body, err = io.ReadAll(response.Body); err == nil {
			err = json.Unmarshal(body, &done)
		}
	}
	if err != nil {
		done = e.Event
		done.Type, done.Error = history.Info, systems.Reason(err)
	}
	return done, true
}
