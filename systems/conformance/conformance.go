// Package conformance finds out clients that class their outcomes wrongly. A client that calls an operation failed that
// took effect makes false alarms; one that calls it ok when it did not hides lost writes. Problems puts a client before
// refusals, cut connections, time-outs, late effects, and answers that are none, and compares what it says with what
// the server then holds.
package conformance

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"slices"
	"time"

	"coup/cluster"
	"coup/history"
	"coup/systems"
	"coup/workload"
)

// Kit is a client under test, and what it needs.
type Kit struct {
	// Connect reaches the nodes, as systems.System has it.
	Connect func(nodes func() []cluster.Node) (systems.Connection, error)
	// URL is where one node serves clients that works, and that nobody else changes: http://127.0.0.1:PORT.
	URL string
	// Timeout is how long an operation may last; default 500 ms.
	Timeout time.Duration
	// Workload is what the client does: registers, set or log; default registers.
	Workload string
	// Lookups is how many requests of a cas only read: 1 for a client that reads the key, and then writes it on condition
	// that it is unchanged.
	Lookups int
	// NoCAS says that the client has no compare-and-set, which is then not tried.
	NoCAS bool
}

// changes are the operations that change something.
func (k Kit) changes() []history.F {
	switch k.Workload {
	case "set":
		return []history.F{history.Add}
	case "log":
		return []history.F{history.Append}
	}
	if k.NoCAS {
		return []history.F{history.Write}
	}
	return []history.F{history.Write, history.CAS}
}

// node is the name of the only node.
const node = "n1"

// Problems are the ways in which the client's word was wrong, as sentences. An error means that the kit could not find
// out.
func (k Kit) Problems(ctx context.Context) (problems []string, err error) {
	if k.Timeout <= 0 {
		k.Timeout = 500 * time.Millisecond
	}
	at, err := url.Parse(k.URL)
	if err != nil {
		return nil, err
	}
	for number, c := range []struct {
		what   string
		manner manner
		takes  bool // the request takes effect
	}{
		{"an answer that came", pass, true},
		{"a connection that was cut before the server had the request", cut, false},
		{"a connection that was cut after the request had taken effect", unheard, true},
		{"an answer that never came", unended, true},
		{"a request that took effect long after the client had given up", detained, true},
		{"half an answer", half, true},
		{"an answer that another program might give", foreign, true},
	} {
		for _, f := range k.changes() {
			key := fmt.Sprintf("conformance%d%s", number, f)
			found, err := k.try(ctx, at.Host, key, f, c.manner, c.takes)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", c.what, err)
			}
			if found != "" {
				problems = append(problems, fmt.Sprintf("After %s, the client called a %s %s.", c.what, f, found))
			}
		}
	}
	misread, err := k.misread(ctx, at.Host)
	if err != nil {
		return nil, err
	}
	problems = append(problems, misread...)
	refused, err := k.refusals(ctx, at.Host)
	return append(problems, refused...), err
}

// misread has a client read while answers are cut short, or are none.
func (k Kit) misread(ctx context.Context, server string) (problems []string, err error) {
	p, err := newProxy(server)
	if err != nil {
		return nil, err
	}
	defer p.close()
	for what, m := range map[string]manner{"half an answer": half, "an answer that another program might give": foreign} {
		c, err := k.ask(p.Addr().String())
		if err != nil {
			return nil, err
		}
		defer c.Close()
		key := fmt.Sprintf("conformance-read%d", m)
		p.behave(pass)
		if e := c.do(ctx, k.changes()[0], key, history.Int(2)); e.Type != history.OK {
			return nil, fmt.Errorf("a %s without any trouble ended as %s: %s", e.F, e.Type, e.Error)
		}
		p.behave(m)
		if e := c.do(ctx, history.Read, key, nil); e.Type == history.OK && !changed(e.Value) {
			problems = append(problems, fmt.Sprintf("After %s, the client called a read ok that found %v, where 2 was.", what,
				e.Value))
		}
	}
	return problems, nil
}

// changed reports whether an object holds 2, or has it as an element.
func changed(found history.Value) bool {
	if list, ok := found.(history.List); ok {
		return slices.Contains(list.Elements(), history.Value(history.Int(2)))
	}
	return found == history.Value(history.Int(2))
}

// asker is a client that reaches the server at an address.
type asker struct {
	systems.Connection
	client  workload.Client
	timeout time.Duration
	process int
}

func (k Kit) ask(address string) (*asker, error) {
	all := []cluster.Node{{ID: node, ClientURL: "http://" + address}}
	c, err := k.Connect(func() []cluster.Node { return all })
	if err != nil {
		return nil, err
	}
	return &asker{Connection: c, client: c.Client(), timeout: k.Timeout}, nil
}

func (a *asker) do(ctx context.Context, f history.F, key string, value history.Value) history.Event {
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	a.process++
	return a.client.Do(ctx, workload.Op{Process: a.process, F: f, Key: key, Value: value, Node: node})
}

// try has a client write 1, and then 2 while the proxy behaves in some manner. What it returns is what the client
// wrongly said.
func (k Kit) try(ctx context.Context, server, key string, f history.F, m manner, takes bool) (wrong string, err error) {
	p, err := newProxy(server)
	if err != nil {
		return "", err
	}
	defer p.close()
	tested, err := k.ask(p.Addr().String())
	if err != nil {
		return "", err
	}
	defer tested.Close()
	judge, err := k.ask(server)
	if err != nil {
		return "", err
	}
	defer judge.Close()
	if e := tested.do(ctx, k.changes()[0], key, history.Int(1)); e.Type != history.OK {
		return "", fmt.Errorf("a %s without any trouble ended as %s: %s", e.F, e.Type, e.Error)
	}
	value, lookups := history.Value(history.Int(2)), 0
	if f == history.CAS {
		value, lookups = history.Pair{1, 2}, k.Lookups
	}
	p.behaveAfter(lookups, m)
	said := tested.do(ctx, f, key, value)
	p.behave(pass)
	p.release()
	held, err := k.await(ctx, judge, key, takes)
	if err != nil {
		return "", err
	}
	switch changed := changed(held); {
	case takes && !changed:
		return "", fmt.Errorf("the server still holds %v, and should hold 2", held)
	case changed && said.Type == history.Fail:
		return fmt.Sprintf("fail (%s), and it took effect", said.Error), nil
	case !changed && said.Type == history.OK:
		return "ok, and it took no effect", nil
	case m == pass && said.Type != history.OK:
		return fmt.Sprintf("%s (%s), and it was answered with success", said.Type, said.Error), nil
	}
	return "", nil
}

// await reads a key until it holds 2, or for a while.
func (k Kit) await(ctx context.Context, judge *asker, key string, wanted bool) (history.Value, error) {
	for deadline := time.Now().Add(10 * k.Timeout); ; {
		e := judge.do(ctx, history.Read, key, nil)
		if e.Type == history.OK && (!wanted || changed(e.Value)) || time.Now().After(deadline) {
			if e.Type != history.OK {
				return nil, fmt.Errorf("a read without any trouble ended as %s: %s", e.Type, e.Error)
			}
			return e.Value, nil
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// refusals puts a client before what a server refuses, a server that is not there, and a key that holds what it did not
// expect.
func (k Kit) refusals(ctx context.Context, server string) (problems []string, err error) {
	c, err := k.ask(server)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	const key = "conformance-refusals"
	if e := c.do(ctx, history.Read, key, nil); e.Type != history.OK || e.Value != nil &&
		e.Value != history.Value(history.ListOf()) {
		problems = append(problems,
			fmt.Sprintf("A read of a key that nobody wrote ended as %s with %v: it should be ok, and find nothing.", e.Type,
				e.Value))
	}
	if k.changes()[0] == history.Write {
		if e := c.do(ctx, history.Write, key, history.Int(5)); e.Type != history.OK {
			return nil, fmt.Errorf("a write without any trouble ended as %s: %s", e.Type, e.Error)
		}
		if !k.NoCAS {
			if e := c.do(ctx, history.CAS, key, history.Pair{4, 6}); e.Type != history.Fail {
				problems = append(problems, fmt.Sprintf("A cas that expected 4 where 5 was ended as %s: it should fail.", e.Type))
			}
		}
		if e := c.do(ctx, history.Read, key, nil); e.Value != history.Value(history.Int(5)) {
			problems = append(problems, fmt.Sprintf("A read found %v where 5 was.", e.Value))
		}
	}
	l, err := net.Listen("tcp", "127.0.0.1:0") // an address where nobody listens any more
	if err != nil {
		return nil, err
	}
	_ = l.Close()
	nobody, err := k.ask(l.Addr().String())
	if err != nil {
		return nil, err
	}
	defer nobody.Close()
	for f, value := range map[history.F]history.Value{k.changes()[0]: history.Int(7), history.Read: nil} {
		if e := nobody.do(ctx, f, key, value); e.Type != history.Fail {
			problems = append(problems,
				fmt.Sprintf("A %s that no server was there for ended as %s: it should fail, or the run proves less.", f, e.Type))
		}
	}
	return problems, nil
}
