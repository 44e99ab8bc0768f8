// Package hashicorp lets coup test any version of the hashicorp/raft library, by building a small key-value store on
// it.
package hashicorp

import (
	"cmp"
	"context"
	_ "embed" // the node
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"coup/checker/record"
	"coup/cluster"
	"coup/history"
	"coup/internal/process"
	"coup/systems"
	"coup/workload"
)

//go:embed node.go
var source string

const (
	// Latest is the default version.
	Latest = "v1.7.3"
	// store is the version of raft-boltdb, which stores the log. v2.3.1 does not build with raft v1.8.0.
	store = "v2.3.0"

	peerPort = 7000
)

// System is a key-value store built on hashicorp/raft.
type System struct{ *systems.Server }

var _ systems.System = System{}

// New returns the system for the name hashicorp or hashicorp@VERSION.
func New(name string) (System, error) {
	_, version, err := systems.SplitVersion(name, Latest)
	return System{&systems.Server{
		SystemName: "hashicorp@" + version, Source: systems.Source{
			Name: "hashicorp", Version: version, Package: "main.go", Files: map[string]string{"main.go": source},
			// Without the replace directive, an older version would be upgraded to the one that raft-boltdb requires.
			Module: fmt.Sprintf("module built\n\ngo 1.24\n\nrequire (\n\t%[1]s %[2]s\n\t%[1]s-boltdb/v2 %[3]s\n)\n\n"+
				"replace %[1]s => %[1]s %[2]s\n", "github.com/hashicorp/raft", version, store),
		},
		Arguments: arguments, Leads: true, Grows: true, API: "http", Workloads: []string{workload.Default, "set", "log"},
		Operations: []string{"delete", workload.LargeValues}, Maintenance: maintenance, Variations: variations,
	}}, err
}

// Product implements systems.Packaged. The product is the library, which has no program of its own.
func (s System) Product(context.Context) (release, path string) { return s.Source.Version, "" }

// Upgrade implements cluster.Upgradable.
func (s System) Upgrade(ctx context.Context, to string) (cluster.Program, error) {
	return systems.Another(ctx, s, to, New)
}

// peerAddress returns the address at which peers reach a node.
func peerAddress(address string) string { return net.JoinHostPort(address, strconv.Itoa(peerPort)) }

func arguments(l cluster.Launch) []string {
	var peers []string // a node that is given peers bootstraps the cluster
	for _, p := range l.Peers {
		if l.Begins == cluster.Bootstrap {
			peers = append(peers, p.ID+"="+peerAddress(p.Address))
		}
	}
	common := []string{"-id", l.ID, "-address", peerAddress(l.Address),
		"-listen", fmt.Sprintf("%s:%d", l.ListenHost(), cluster.ClientPort),
		"-data", l.Data, "-peers", strings.Join(peers, ",")}
	return append(common, variations.Flags(l.Choices)...)
}

// variations has flags of node.go, each with its default first.
var variations = cluster.Variations{"snapshot-threshold": {"500", "100", "10000"}, "max-append-entries": {"64", "4"}}

// A connection talks to the nodes over HTTP.
type connection struct {
	http  *http.Client
	nodes func() []cluster.Node
	lists bool // the workload uses lists instead of registers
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

// FloodClient implements systems.Flooder.
func (c connection) FloodClient() workload.Client { return c }

// Observe implements systems.Connection.
func (c connection) Observe(ctx context.Context, node cluster.Node) record.Observation {
	o := record.Observation{Node: node.ID}
	a, err := c.request(ctx, http.MethodGet, node.ClientURL+"/status", "")
	if err == nil && a.status != http.StatusOK {
		err = fmt.Errorf("HTTP status %d", a.status)
	}
	if err == nil {
		err = json.Unmarshal(a.body, &o) // the response uses the field names of an Observation
	}
	if err != nil {
		return record.Observation{Node: node.ID, Error: err.Error()}
	}
	// Without a position, the hash would be taken for that of Applied, which runs ahead of the state machine. The first
	// entry of every log is a configuration, so a state without any command is the state after that entry.
	if o.State != "" {
		o.StateAt = max(o.StateAt, 1)
	}
	return o
}

func (c connection) request(ctx context.Context, method, at, body string) (a answer, err error) {
	request, err := http.NewRequestWithContext(ctx, method, at, strings.NewReader(body))
	if err != nil {
		return a, err
	}
	request.GetBody = nil // keeps net/http from retrying the request
	response, err := c.http.Do(request)
	if err != nil {
		return a, err
	}
	defer response.Body.Close()
	a.status = response.StatusCode
	a.body, err = process.ReadResponse(response.Body)
	a.store, _ = strconv.ParseUint(response.Header.Get("Store-Revision"), 10, 64)
	return a, err
}

// url returns the client URL of a node, or "" if there is no such node.
func (c connection) url(node string) string {
	n, _ := systems.Find(c.nodes(), node)
	return n.ClientURL
}

// maxRedirects is the maximum number of redirects to the leader that an operation follows.
const maxRedirects = 3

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
	if err == nil && op.FollowerRead && a.status == http.StatusOK {
		// Read from the follower once it has reached the revision that the leader reported.
		a, err = c.request(ctx, method, c.url(op.Node)+path+fmt.Sprintf("?after=%d", a.store), "")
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

// An answer is a node's HTTP response.
type answer struct {
	node   string
	status int
	body   []byte
	store  uint64 // the revision of the node's state
}

var errLeaderless = errors.New("no known node is the leader")

// lead sends a request to node and follows redirects to the leader. That is safe because a redirect guarantees that the
// request had no effect. If a node names no leader, as a removed one does, lead tries any other node.
func (c connection) lead(ctx context.Context, node, method, path, body string) (a answer, err error) {
	others := c.nodes()
	for range maxRedirects + 1 {
		for c.url(node) == "" && len(others) > 0 {
			node, others = others[0].ID, others[1:]
		}
		if c.url(node) == "" {
			break
		}
		a, err = c.request(ctx, method, c.url(node)+path, body)
		a.node = node
		if err != nil || a.status != http.StatusMisdirectedRequest {
			return a, err
		}
		others = slices.DeleteFunc(slices.Clone(others), func(n cluster.Node) bool { return n.ID == node })
		node = strings.TrimSpace(string(a.body))
	}
	return a, errLeaderless
}

// A cell is the value of a register, or an element of a list, with its revision.
type cell struct {
	Value    string `json:"value"`
	Revision uint64 `json:"revision"`
}

// end completes an event from a node's response.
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

// list decodes the response to a read of a list.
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

// register decodes the response to a read of a register, or to any change.
func (connection) register(done *history.Event, status int, answer []byte) error {
	var held *cell
	if err := json.Unmarshal(answer, &held); err != nil {
		return err
	}
	if held == nil && status == http.StatusOK && done.F != history.Read || held != nil && held.Revision == 0 {
		return errors.New("the response has no revision")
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
