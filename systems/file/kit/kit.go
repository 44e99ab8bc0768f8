// Package kit is what a client program in Go needs: it reads coup's requests, bounds their time, and tells from an
// error whether an operation failed or nobody knows. It imports nothing of coup, so that the file can be copied.
package kit

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"time"
)

// Request is one operation, or the question "role" or "ready".
type Request struct {
	Op    string            `json:"op"`
	Key   string            `json:"key"`
	Value json.RawMessage   `json:"value"` // of a write a number, of a cas [old, new]
	Node  string            `json:"node"`  // the name of the node to ask
	URL   string            `json:"url"`   // http://HOST:PORT, where it serves clients
	URLs  map[string]string `json:"urls"`  // of its further ports, by their numbers
	Nodes map[string]string `json:"nodes"` // of ready: the URLs of all nodes, by their names
	// Member is the node that "add-member", "add-learner", "promote-member" or "remove-member" changes. These requests
	// and "list-members" also have Nodes.
	Member Member `json:"member"`
}

// A Member is the node that a membership request changes.
type Member struct {
	ID      string `json:"id"`      // such as "n4"
	Address string `json:"address"` // at which its peers reach it, without a port
	URL     string `json:"url"`     // where it serves clients; empty if it has not started
	Wiped   int    `json:"wiped"`   // how often its disk has been emptied
}

// Answer is what an operation that took effect has found. All of it may be left out.
type Answer struct {
	Value         any    `json:"value"`
	Revision      uint64 `json:"revision,omitempty"`       // of the key
	StoreRevision uint64 `json:"store_revision,omitempty"` // over all keys
	Node          string `json:"node,omitempty"`           // that answered, where it was not the one asked
	Of            any    `json:"of,omitempty"`             // of role: the part of the data that the node leads
	// Learners, in the response to "list-members", is a []string of the members without a vote. Value lists the voters.
	Learners any `json:"learners,omitempty"`
}

var (
	// ErrRefused is in the error of an operation that had no effect, and never will have one. After any other error
	// nobody knows, unless no connection was made.
	ErrRefused = errors.New("refused")
	// ErrMismatch is that of a cas that found another value, and of an acquire that found another holder.
	ErrMismatch = errors.New("mismatch")
)

// HTTP sends each request once, to the node that it names: net/http repeats some on a connection that it has kept.
var HTTP = &http.Client{
	Transport:     &http.Transport{DisableKeepAlives: true},
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
}

// Do carries out a request, at most once, and gives up when ctx ends. It must make at most one connection, or else
// not return the error of a later one as it is: that would be taken for a request that was never sent.
type Do func(ctx context.Context, r Request) (Answer, error)

// Serve handles coup's requests until there are no more. knows declares the optional requests that do supports, such as
// "role", "ready", "scan" and "delete", and "large-values" if it stores strings. A store without compare-and-set
// declares "read" and "write": once any of "read", "write" and "cas" is named, only those named are used.
func Serve(do Do, knows ...string) error { return serve(os.Stdin, os.Stdout, do, knows) }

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

// line is what coup reads.
type line struct {
	Result string `json:"result"`
	Answer
	Error    string   `json:"error,omitempty"`
	Mismatch bool     `json:"mismatch,omitempty"`
	Knows    []string `json:"knows,omitempty"`
}

func serve(in io.Reader, out io.Writer, do Do, knows []string) error {
	requests, answers := json.NewDecoder(in), json.NewEncoder(out)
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
		answer := line{Result: "ok", Knows: knows}
		if r.Op != "hello" {
			ctx, cancel := context.WithTimeout(context.Background(), time.Duration(r.Timeout*float64(time.Second)))
			answer = outcome(do(ctx, r.Request))
			cancel()
		}
		if err := answers.Encode(answer); err != nil {
			return err
		}
	}
}

func outcome(a Answer, err error) line {
	var network *net.OpError
	switch {
	case err == nil:
		return line{Result: "ok", Answer: a}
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
