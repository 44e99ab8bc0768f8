// Package conformance tests whether a client classifies the outcomes of its operations correctly.
//
// A client that reports Fail for an operation that took effect causes false positives, and one that reports OK for an
// operation that did not hides lost writes. [Kit.Problems] exposes a client to refusals, dropped connections, timeouts,
// delayed requests and malformed responses. It then compares the outcomes that the client reported with the server's
// state.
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

// A Kit describes a client to test and the server to test it against.
type Kit struct {
	// Connect connects to the given nodes, like systems.System.Connect.
	Connect func(nodes func() []cluster.Node) (systems.Connection, error)
	// URL is the client URL of one healthy node, in the form http://127.0.0.1:PORT. Nothing else may write to the node
	// during the test.
	URL string
	// Timeout is the timeout of each operation. The default is 500 ms.
	Timeout time.Duration
	// Workload is "registers" (the default), "set" or "log".
	Workload string
	// Lookups is the number of read-only requests that a cas sends before it writes. It is 1 for a client that reads
	// the key and then writes it on the condition that it is unchanged.
	Lookups int
	// NoCAS skips the compare-and-set tests, for a client that does not support that operation.
	NoCAS bool
}

// changes returns the workload's mutating operations.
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

// Problems runs the tests and returns one sentence for each outcome that the client reported incorrectly. An error
// means that the tests could not be completed.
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
		manner proxyMode
		takes  bool // the request takes effect
	}{
		{"a normal response", pass, true},
		{"a connection loss before the server received the request", cut, false},
		{"a connection loss once the request had taken effect", unheard, true},
		{"a response that never arrived", unended, true},
		{"a request that took effect long after the client had given up", detained, true},
		{"a truncated response", half, true},
		{"a response from an unrelated program", foreign, true},
	} {
		for _, f := range k.changes() {
			key := fmt.Sprintf("conformance%d%s", number, f)
			found, err := k.try(ctx, at.Host, key, f, c.manner, c.takes)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", c.what, err)
			}
			if found != "" {
				problems = append(problems, fmt.Sprintf("After %s, the client reported a %s as %s.", c.what, f, found))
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

// misread tests reads whose responses are truncated or come from a different program.
func (k Kit) misread(ctx context.Context, server string) (problems []string, err error) {
	p, err := newProxy(server)
	if err != nil {
		return nil, err
	}
	defer p.close()
	for what, m := range map[string]proxyMode{"a truncated response": half, "a response from an unrelated program": foreign} {
		c, err := k.connect(p.Addr().String())
		if err != nil {
			return nil, err
		}
		defer c.Close()
		key := fmt.Sprintf("conformance-read%d", m)
		p.setMode(pass)
		if e := c.do(ctx, k.changes()[0], key, history.Int(2)); e.Type != history.OK {
			return nil, fmt.Errorf("a %s with no fault injected completed as %s: %s", e.F, e.Type, e.Error)
		}
		p.setMode(m)
		if e := c.do(ctx, history.Read, key, nil); e.Type == history.OK && !changed(e.Value) {
			problems = append(problems, fmt.Sprintf("After %s, the client reported a read as ok with the value %v, but the key held 2.", what,
				e.Value))
		}
	}
	return problems, nil
}

// changed reports whether found is 2, or is a list that contains 2.
func changed(found history.Value) bool {
	if list, ok := found.(history.List); ok {
		return slices.Contains(list.Elements(), history.Value(history.Int(2)))
	}
	return found == history.Value(history.Int(2))
}

// A session is a client that is connected to one address.
type session struct {
	systems.Connection
	client  workload.Client
	timeout time.Duration
	process int
}

func (k Kit) connect(address string) (*session, error) {
	all := []cluster.Node{{ID: node, ClientURL: "http://" + address}}
	c, err := k.Connect(func() []cluster.Node { return all })
	if err != nil {
		return nil, err
	}
	return &session{Connection: c, client: c.Client(), timeout: k.Timeout}, nil
}

func (a *session) do(ctx context.Context, f history.F, key string, value history.Value) history.Event {
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	a.process++
	return a.client.Do(ctx, workload.Op{Process: a.process, F: f, Key: key, Value: value, Node: node})
}

// try makes the client write 1, and then write 2 while the proxy is in mode m. It returns a description of the
// client's mistake, or "" if the reported outcome was correct.
func (k Kit) try(ctx context.Context,
	server, key string, f history.F, m proxyMode, takes bool) (wrong string, err error) {
	p, err := newProxy(server)
	if err != nil {
		return "", err
	}
	defer p.close()
	tested, err := k.connect(p.Addr().String())
	if err != nil {
		return "", err
	}
	defer tested.Close()
	check, err := k.connect(server)
	if err != nil {
		return "", err
	}
	defer check.Close()
	if e := tested.do(ctx, k.changes()[0], key, history.Int(1)); e.Type != history.OK {
		return "", fmt.Errorf("a %s with no fault injected completed as %s: %s", e.F, e.Type, e.Error)
	}
	value, lookups := history.Value(history.Int(2)), 0
	if f == history.CAS {
		value, lookups = history.Pair{1, 2}, k.Lookups
	}
	p.setModeAfter(lookups, m)
	completion := tested.do(ctx, f, key, value)
	p.setMode(pass)
	p.release()
	held, err := k.await(ctx, check, key, takes)
	if err != nil {
		return "", err
	}
	switch changed := changed(held); {
	case takes && !changed:
		return "", fmt.Errorf("the server still holds %v, but should hold 2", held)
	case changed && completion.Type == history.Fail:
		return fmt.Sprintf("fail (%s), but it took effect", completion.Error), nil
	case !changed && completion.Type == history.OK:
		return "ok, but it had no effect", nil
	case m == pass && completion.Type != history.OK:
		return fmt.Sprintf("%s (%s), but the server reported success", completion.Type, completion.Error), nil
	}
	return "", nil
}

// await reads a key until the read succeeds and, if wanted is true, finds 2. It gives up after ten timeouts.
func (k Kit) await(ctx context.Context, check *session, key string, wanted bool) (history.Value, error) {
	for deadline := time.Now().Add(10 * k.Timeout); ; {
		e := check.do(ctx, history.Read, key, nil)
		if e.Type == history.OK && (!wanted || changed(e.Value)) || time.Now().After(deadline) {
			if e.Type != history.OK {
				return nil, fmt.Errorf("a read with no fault injected completed as %s: %s", e.Type, e.Error)
			}
			return e.Value, nil
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// refusals tests a read of an absent key, a cas that finds an unexpected value, and a server that is unreachable.
func (k Kit) refusals(ctx context.Context, server string) (problems []string, err error) {
	c, err := k.connect(server)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	const key = "conformance-refusals"
	if e := c.do(ctx, history.Read, key, nil); e.Type != history.OK || e.Value != nil &&
		e.Value != history.Value(history.ListOf()) {
		problems = append(problems,
			fmt.Sprintf("A read of an unwritten key completed as %s with %v: it should be ok, with no value.", e.Type,
				e.Value))
	}
	if k.changes()[0] == history.Write {
		if e := c.do(ctx, history.Write, key, history.Int(5)); e.Type != history.OK {
			return nil, fmt.Errorf("a write with no fault injected completed as %s: %s", e.Type, e.Error)
		}
		if !k.NoCAS {
			if e := c.do(ctx, history.CAS, key, history.Pair{4, 6}); e.Type != history.Fail {
				problems = append(problems, fmt.Sprintf("A cas that expected 4 completed as %s: it should fail, because the key held 5.", e.Type))
			}
		}
		if e := c.do(ctx, history.Read, key, nil); e.Value != history.Value(history.Int(5)) {
			problems = append(problems, fmt.Sprintf("A read returned %v, but the key held 5.", e.Value))
		}
	}
	l, err := net.Listen("tcp", "127.0.0.1:0") // closed below, to get an address with no listener
	if err != nil {
		return nil, err
	}
	_ = l.Close()
	nobody, err := k.connect(l.Addr().String())
	if err != nil {
		return nil, err
	}
	defer nobody.Close()
	for f, value := range map[history.F]history.Value{k.changes()[0]: history.Int(7), history.Read: nil} {
		if e := nobody.do(ctx, f, key, value); e.Type != history.Fail {
			problems = append(problems,
				fmt.Sprintf("A %s whose connection was refused completed as %s: it should fail, or the check is weaker.", f, e.Type))
		}
	}
	return problems, nil
}
