// Package kit helps you write a client program for coup in Go.
//
// Implement a [Do] function that executes one request, and pass it to [Serve]. Serve reads coup's requests from
// standard input, applies their timeouts, and decides from each error whether the operation failed or has an unknown
// outcome.
//
// The package imports only the standard library, so you can copy this file into your project.
package kit

import (
	"context"
	"encoding"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"reflect"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// A Request is one operation, or a query such as "role" or "ready".
//
// For a maintenance operation of the system file, Op is "maintenance", Key is its request, and Value is its argument.
// Respond when the work is done.
type Request struct {
	Op    string            `json:"op"`
	Key   string            `json:"key"`
	Value json.RawMessage   `json:"value"` // a number for a write; [old, new] for a cas
	Node  string            `json:"node"`  // name of the node to send the request to
	URL   string            `json:"url"`   // its client URL, http://HOST:PORT
	URLs  map[string]string `json:"urls"`  // URLs of its additional ports, by port number
	Nodes map[string]string `json:"nodes"` // for "ready": the URLs of all nodes, by name
	// Joins is set for "ready" if a membership change has started the node. Do not form a cluster at such a node.
	Joins bool `json:"joins"`
	// Workload is set if Op is an operation that this workload defines for itself, and not a built-in one.
	Workload string `json:"workload"`
	// Member is the node that "add-member", "add-learner", "promote-member", "demote-member", "move-member" or
	// "remove-member" changes, or that "transfer-to-member" makes the leader. These requests and "list-members" also have
	// Nodes.
	Member Member `json:"member"`
	// Add and Remove are the voters that "replace-voters" changes.
	Add    []Member `json:"add"`
	Remove []Member `json:"remove"`
	// Namespace is set if the nodes may have other data than the run's. It begins all keys, and is the only schema to
	// write to.
	Namespace string `json:"namespace"`
	// Endpoint is nil unless the node was named with --endpoints or --readers.
	Endpoint *Endpoint `json:"endpoint"`
	// Client tells the clients of [ServeConcurrently] apart. Each has one request at a time, so a connection that is kept
	// under this number needs no lock of its own.
	Client int `json:"client"`
	// Reconnect asks this client to close the connections that it has kept, before it sends the request.
	Reconnect bool `json:"reconnect"`
}

// An Endpoint has the login and the TLS settings of a server that coup did not start. Request.URL has the address that
// its host currently resolves to.
type Endpoint struct {
	URL      string `json:"url"` // as the user gave it, without the password
	Host     string `json:"host"`
	Path     string `json:"path"` // without the leading slash
	User     string `json:"user"`
	Password string `json:"password"`
	Reader   bool   `json:"reader"` // it gets no changes, and may serve reads as a replica

	SSLMode     string `json:"sslmode"` // as in libpq
	SSLRootCert string `json:"sslrootcert"`
	SSLCert     string `json:"sslcert"`
	SSLKey      string `json:"sslkey"`

	Namespace string   `json:"namespace"` // the only schema to write to, and the start of all keys
	Allowed   []string `json:"allowed"`   // the only addresses to connect to, as HOST:PORT
}

// A Member is the node that a membership request changes.
type Member struct {
	ID      string `json:"id"`      // such as "n4"
	Address string `json:"address"` // at which its peers reach it, without a port
	URL     string `json:"url"`     // where it serves clients; empty if it has not started
	Wiped   int    `json:"wiped"`   // how often its disk has been emptied
}

// An Answer is the result of a successful operation. All fields are optional.
type Answer struct {
	Value         any    `json:"value"`                    // a []byte is sent as a string, or as null if it is nil
	Revision      uint64 `json:"revision,omitempty"`       // revision of the key
	StoreRevision uint64 `json:"store_revision,omitempty"` // revision of the whole store
	Node          string `json:"node,omitempty"`           // the node that responded, if not Request.Node
	Of            any    `json:"of,omitempty"`             // for "role": the shard that the node leads
	// Term, in the response to "role", is the node's term or epoch, read atomically with its role. coup then checks that
	// no term has two leaders.
	Term uint64 `json:"term,omitempty"`
	// Applied, in the response to "role", is the index of the last log entry that the node has applied. coup then checks
	// that every member catches up.
	Applied uint64 `json:"applied,omitempty"`
	// StateHash is a hash of the node's keys and values after entry Applied, as text, and must be read atomically with
	// Applied. coup then checks that nodes at the same index have the same hash.
	StateHash string `json:"state_hash,omitempty"`
	// LastIndex and LastTerm, in the response to "role", identify the last entry of the node's log. coup uses them to
	// explain a failure.
	LastIndex uint64 `json:"last_index,omitempty"`
	LastTerm  uint64 `json:"last_term,omitempty"`
	// FirstIndex is the index of the first entry that the log still has. With LastIndex, it shows that a node has caught
	// up from a snapshot.
	FirstIndex uint64 `json:"first_index,omitempty"`
	// Server, in the response to "role", identifies the server behind an address that a failover may move. It must not
	// change when that server restarts.
	Server string `json:"server,omitempty"`
	// Learners, in the response to "list-members", is a []string of the members without a vote. Value lists the voters.
	Learners any `json:"learners,omitempty"`
}

var (
	// ErrRefused marks an operation that had no effect and never will. Return it or wrap it. Any other error means that
	// the outcome is unknown, except for ErrMismatch and a failure to connect.
	ErrRefused = errors.New("refused")
	// ErrMismatch marks a cas that found a different value, or an acquire that found the lock held by another client.
	ErrMismatch = errors.New("mismatch")
	// ErrImpossible marks a response that no correct system could give, such as "no such table" after the table was
	// created. coup reports it as a violation. Wrap it with a description of the response.
	ErrImpossible = errors.New("impossible")
)

// HTTP is an HTTP client that sends each request exactly once, to the given node. It does not follow redirects, and it
// disables keep-alives because net/http retries some requests on a reused connection.
var HTTP = &http.Client{
	Transport:     &http.Transport{DisableKeepAlives: true, DialContext: Dial},
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
}

// latest is the Endpoint of the latest request that had one.
var latest atomic.Pointer[Endpoint]

// Dial is like net.Dialer.DialContext, but in a run on endpoints it refuses any other address. Give it to a library
// that may follow a redirect or discover servers. [HTTP] uses it, and in such a run so does http.DefaultTransport.
func Dial(ctx context.Context, network, address string) (net.Conn, error) {
	if e := latest.Load(); e != nil && !slices.Contains(e.Allowed, address) {
		return nil, errors.New(address + " is not among the endpoints") // not a dial error: it may follow a redirect
	}
	return new(net.Dialer).DialContext(ctx, network, address)
}

// confine restricts connections to the addresses that an endpoint allows.
func confine(e *Endpoint) {
	if e == nil || latest.Swap(e) != nil {
		return
	}
	if standard, is := http.DefaultTransport.(*http.Transport); is {
		standard.DialContext = Dial
	}
}

// A Do function executes a request at most once, and gives up when ctx ends.
//
// Serve takes a dial error to mean that the request was never sent. So a Do function that makes several connections
// must not return or wrap a dial error from any but the first.
type Do func(ctx context.Context, r Request) (Answer, error)

// Serve handles coup's requests until there are no more. knows declares the optional requests that do supports, such as
// "role", "ready", "scan" and "delete", and "large-values" if it stores strings. A store without compare-and-set
// declares "read" and "write": once any of "read", "write" and "cas" is named, only those named are used.
//
// Serve handles one request at a time, so it sets GOMAXPROCS to 1 unless the environment sets it. coup runs dozens of
// client programs beside the nodes, and each would otherwise spend much of its CPU time on waking idle threads.
func Serve(do Do, knows ...string) error {
	limitThreads()
	return serve(os.Stdin, os.Stdout, do, line{Knows: knows})
}

// ServeConcurrently is like [Serve], but lets one process serve many clients, which takes less CPU time and memory. It
// calls do on a goroutine for each request. No call may wait for another, for example for a shared connection.
func ServeConcurrently(do Do, knows ...string) error {
	limitThreads()
	return serve(os.Stdin, os.Stdout, do, line{Knows: knows, Concurrent: true})
}

func limitThreads() {
	if os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(1)
	}
}

// Strings returns the value that a cas expects and the value that a write or cas stores, whether coup sent numbers or
// strings. A value that the request does not have is empty.
func (r Request) Strings() (expected, written string) {
	text := func(value json.RawMessage) (s string) {
		if json.Unmarshal(value, &s) != nil {
			return string(value)
		}
		return s
	}
	var pair []json.RawMessage
	if json.Unmarshal(r.Value, &pair) == nil && len(pair) == 2 {
		return text(pair[0]), text(pair[1])
	}
	return "", text(r.Value)
}

// line is a response in the form that coup reads.
type line struct {
	Result string `json:"result"`
	Answer
	Error    string   `json:"error,omitempty"`
	Mismatch bool     `json:"mismatch,omitempty"`
	Knows    []string `json:"knows,omitempty"`

	Impossible bool `json:"impossible,omitempty"`
	Concurrent bool `json:"concurrent,omitempty"`
	Client     int  `json:"client,omitempty"`
}

// serve responds to requests until in ends. hello has the program's declarations.
func serve(in io.Reader, out io.Writer, do Do, hello line) error {
	var running sync.WaitGroup
	defer running.Wait()
	var writing sync.Mutex
	requests, answers := json.NewDecoder(in), json.NewEncoder(out)
	hello.Result = "ok"
	for {
		var r struct {
			Request
			Timeout float64 `json:"timeout"`
		}
		if err := requests.Decode(&r); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		confine(r.Endpoint)
		respond := func() error {
			answer := hello
			if r.Op != "hello" {
				ctx, cancel := context.WithTimeout(context.Background(), time.Duration(r.Timeout*float64(time.Second)))
				answer = outcome(do(ctx, r.Request))
				cancel()
			}
			answer.Client = r.Client
			writing.Lock()
			defer writing.Unlock()
			return answers.Encode(answer)
		}
		if r.Client == 0 {
			if err := respond(); err != nil {
				return err
			}
			continue
		}
		running.Go(func() {
			if err := respond(); err != nil {
				panic(err) // the loop may be waiting for a request, and coup must learn of the error
			}
		})
	}
}

func outcome(a Answer, err error) line {
	switch v := reflect.ValueOf(a.Value); a.Value.(type) {
	case json.Marshaler, encoding.TextMarshaler:
	default:
		if v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8 { // JSON would encode it in base64
			if a.Value = nil; !v.IsNil() {
				a.Value = string(v.Bytes())
			}
		}
	}
	if a.Applied == 0 { // it is omitted then, and a hash needs its index
		a.StateHash = ""
	}
	var network *net.OpError
	switch {
	case err == nil:
		return line{Result: "ok", Answer: a}
	case errors.Is(err, ErrImpossible):
		return line{Result: "info", Error: err.Error(), Impossible: true}
	case errors.Is(err, ErrMismatch):
		return line{Result: "fail", Error: err.Error(), Mismatch: true}
	case errors.Is(err, ErrRefused):
		return line{Result: "fail", Error: err.Error()}
	case errors.As(err, &network) && network.Op == "dial":
		return line{Result: "fail", Error: "unreachable: " + err.Error()}
	case errors.Is(err, context.DeadlineExceeded):
		return line{Result: "info", Error: "timeout: " + err.Error()}
	}
	return line{Result: "info", Error: err.Error()}
}
