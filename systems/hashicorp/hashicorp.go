// Package hashicorp lets coup test the library hashicorp/raft, at any version, in a small key-value store.
package hashicorp

import (
	"cmp"
	"context"
	_ "embed" // the node
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"coup/checker"
	"coup/cluster"
	"coup/history"
	"coup/systems"
	"coup/workload"
)

//go:embed node.go
var source string

const (
	// Latest is the version of a run that names none.
	Latest = "v1.7.3"
	// store is the version of raft-boltdb, which keeps the log. v2.3.1 cannot be built with raft v1.8.0.
	store = "v2.3.0"

	peerPort = 7000
)

// System is a store around hashicorp/raft.
type System struct{ *systems.Server }

var _ systems.System = System{}

// New takes hashicorp or hashicorp@VERSION.
func New(name string) (System, error) {
	_, version, err := systems.SplitVersion(name, Latest)
	return System{&systems.Server{
		Called: "hashicorp@" + version, Source: systems.Source{
			Name: "hashicorp", Version: version, Package: "main.go", Files: map[string]string{"main.go": source},
			// Without the replacement, an older version would give way to the one that raft-boltdb wants.
			Module: fmt.Sprintf("module built\n\ngo 1.24\n\nrequire (\n\t%[1]s %[2]s\n\t%[1]s-boltdb/v2 %[3]s\n)\n\n"+
				"replace %[1]s => %[1]s %[2]s\n", "github.com/hashicorp/raft", version, store),
		},
		Arguments: arguments, Leads: true, Grows: true, API: "http", Workloads: []string{workload.Default, "set", "log"},
		Operations: []string{"delete", workload.LargeValues},
	}}, err
}

// Upgrade implements cluster.Upgradable.
func (s System) Upgrade(ctx context.Context, to string) (cluster.Program, error) {
	return systems.Another(ctx, s, to, New)
}

// peerAddress is where a node's peers reach it.
func peerAddress(address string) string { return net.JoinHostPort(address, strconv.Itoa(peerPort)) }

func arguments(l cluster.Launch) []string {
	var peers []string // whoever is told some founds the cluster
	for _, p := range l.Peers {
		if l.Begins == cluster.Bootstrap {
			peers = append(peers, p.ID+"="+peerAddress(p.Address))
		}
	}
	return []string{"-id", l.ID, "-address", peerAddress(l.Address), "-listen", fmt.Sprintf(":%d", cluster.ClientPort),
		"-data", l.Data, "-peers", strings.Join(peers, ",")}
}

// connection asks the stores by HTTP.
type connection struct {
	http  *http.Client
	nodes func() []cluster.Node
	lists bool // objects are lists, and not registers
}

// Connect implements systems.System.
func (System) Connect(s systems.Settings, nodes func() []cluster.Node) (systems.Connection, error) {
	lists := s.Workload != "" && s.Workload != workload.Default
	return connection{&http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 256}}, nodes, lists}, nil
}

// Close implements systems.Connection.
func (c connection) Close() { c.http.CloseIdleConnections() }

// Client implements systems.Connection.
func (c connection) Client() workload.Client { return c }

// Observe implements systems.Connection.
func (c connection) Observe(ctx context.Context, node cluster.Node) checker.Observation {
	o := checker.Observation{Node: node.ID}
	a, err := c.ask(ctx, http.MethodGet, node.ClientURL+"/status", "")
	if err == nil && a.status != http.StatusOK {
		err = fmt.Errorf("HTTP status %d", a.status)
	}
	if err == nil {
		err = json.Unmarshal(a.body, &o) // its names are those of an observation
	}
	if err != nil {
		return checker.Observation{Node: node.ID, Error: err.Error()}
	}
	return o
}

func (c connection) ask(ctx context.Context, method, at, body string) (a answer, err error) {
	request, err := http.NewRequestWithContext(ctx, method, at, strings.NewReader(body))
	if err != nil {
		return a, err
	}
	request.GetBody = nil // or net/http might send it again
	response, err := c.http.Do(request)
	if err != nil {
		return a, err
	}
	defer response.Body.Close()
	a.status = response.StatusCode
	a.body, err = io.ReadAll(response.Body)
	a.store, _ = strconv.ParseUint(response.Header.Get("Store-Revision"), 10, 64)
	return a, err
}

// url is where a node serves clients; empty if there is no such node.
func (c connection) url(node string) string {
	n, _ := systems.Find(c.nodes(), node)
	return n.ClientURL
}

// mostHops is how many times an operation moves on to the node that is said to lead.
const mostHops = 3

// Do implements workload.Client.
func (c connection) Do(ctx context.Context, op workload.Op) history.Event {
	done := op.Invocation(0)
	done.Type = history.Fail
	path, method, body := "/kv/"+url.PathEscape(op.Key), http.MethodGet, ""
	if c.lists {
		path = "/lists/" + url.PathEscape(op.Key)
	}
	switch expected, written := systems.Strings(op); op.F {
	case history.Read:
	case history.Delete:
		method = http.MethodDelete
	case history.CAS:
		method, body = http.MethodPost, written
		path += "?old=" + url.QueryEscape(expected)
	default:
		method, body = http.MethodPut, written
	}
	a, err := c.lead(ctx, op.Node, method, path, body)
	if err == nil && op.Here && a.status == http.StatusOK {
		// The leader has said how far the state must have come.
		a, err = c.ask(ctx, method, c.url(op.Node)+path+fmt.Sprintf("?after=%d", a.store), "")
		a.node = op.Node
	}
	if done.Node = cmp.Or(a.node, op.Node); errors.Is(err, errLeaderless) {
		done.Error = err.Error()
		return done
	}
	c.end(&done, a.status, a.body, err)
	if done.StoreRevision = a.store; done.F != history.Read && done.Type == history.OK {
		done.StoreRevision = done.Revision
	}
	return done
}

// answer is a node's.
type answer struct {
	node   string
	status int
	body   []byte
	store  uint64 // the revision of the node's state
}

var errLeaderless = errors.New("no node that is known leads")

// lead asks the node, and moves on to the one that it names as leader. That proves that nothing was done. A node that
// was removed names none: then it moves on to any other.
func (c connection) lead(ctx context.Context, node, method, path, body string) (a answer, err error) {
	others := c.nodes()
	for range mostHops + 1 {
		for c.url(node) == "" && len(others) > 0 {
			node, others = others[0].ID, others[1:]
		}
		if c.url(node) == "" {
			break
		}
		a, err = c.ask(ctx, method, c.url(node)+path, body)
		a.node = node
		if err != nil || a.status != http.StatusMisdirectedRequest {
			return a, err
		}
		others = slices.DeleteFunc(slices.Clone(others), func(n cluster.Node) bool { return n.ID == node })
		node = strings.TrimSpace(string(a.body))
	}
	return a, errLeaderless
}

// cell is what a register holds, or where an element is in a list.
type cell struct {
	Value    string `json:"value"`
	Revision uint64 `json:"revision"`
}

// end makes a completion of what a node answered.
func (c connection) end(done *history.Event, status int, answer []byte, err error) {
	if err == nil && status != http.StatusOK && status != http.StatusConflict {
		err = fmt.Errorf("HTTP status %d: %.200s", status, answer)
	}
	if err == nil && c.lists && done.F == history.Read {
		err = c.list(done, answer)
	} else if err == nil {
		err = c.register(done, status, answer)
	}
	if err == nil {
		return
	}
	if done.Type, done.Error = history.Info, err.Error(); status == 0 {
		done.Error = systems.Reason(err)
	}
	if done.F == history.Read || status == http.StatusServiceUnavailable || systems.Unsent(err) {
		done.Type = history.Fail
	}
}

// list takes in the elements of a list.
func (connection) list(done *history.Event, answer []byte) error {
	var texts []string
	if err := json.Unmarshal(answer, &texts); err != nil {
		return err
	}
	var all []history.Value
	for _, text := range texts {
		all = append(all, systems.Number(text))
	}
	done.Type, done.Value = history.OK, history.ListOf(all...)
	return nil
}

// register takes in what a register holds, or that a change was made.
func (connection) register(done *history.Event, status int, answer []byte) error {
	var held *cell
	if err := json.Unmarshal(answer, &held); err != nil {
		return err
	}
	if held == nil && status == http.StatusOK && done.F != history.Read || held != nil && held.Revision == 0 {
		return errors.New("the answer names no revision")
	}
	var value history.Value
	if held != nil {
		value, done.Revision = systems.Number(held.Value), held.Revision
	}
	if status == http.StatusConflict {
		done.Error, done.Held = history.ErrorMismatch, value
		if value == nil {
			done.Held = history.Absent{}
		}
		return nil
	}
	done.Type = history.OK
	if done.F == history.Read {
		done.Value = value
	}
	return nil
}
