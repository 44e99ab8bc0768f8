package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"go.etcd.io/raft/v3/raftpb"
)

// clientPort is where a node serves its HTTP API.
const clientPort = "4100"

// requestTimeout bounds the time for which a node works on a request whose client stays connected.
const requestTimeout = 5 * time.Second

const readRoute = "GET /kv/{key...}"

// idempotentHeader in a response tells clients that they may repeat any request. Only ClientRetriesAfterReset sets it.
const idempotentHeader = "Idempotent"

// statusError is a response other than 200.
type statusError int

func (e statusError) Error() string { return http.StatusText(int(e)) }

// Only errUnknown leaves open whether the request took effect. The others guarantee that it did not.
const (
	errNotFound    = statusError(http.StatusNotFound)
	errMismatch    = statusError(http.StatusConflict)
	errRedirect    = statusError(http.StatusMisdirectedRequest) // the body is the leader's address
	errUnavailable = statusError(http.StatusServiceUnavailable)
	errUnknown     = statusError(http.StatusGatewayTimeout)
)

// request connects an HTTP handler with the event loop.
type request struct {
	ctx      context.Context
	response chan response
}

type response struct {
	body string
	err  error
}

func (r *request) abandoned() bool { return r.ctx.Err() != nil }

// reply must be called at most once.
func (r *request) reply(body string, err error) { r.response <- response{body, err} }

func (n *node) routes() http.Handler {
	mux := http.NewServeMux()
	route := func(pattern string, start func(r *request, key, old, body string)) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) { n.serveHTTP(w, r, start) })
	}
	for method, op := range map[string]string{"PUT": opWrite, "POST": opCAS, "DELETE": opDelete} {
		route(method+" /kv/{key...}", func(r *request, key, old, body string) {
			n.propose(r, command{Op: op, Key: key, Old: old, Value: body})
		})
	}
	route(readRoute, func(r *request, key, _, _ string) {
		n.startRead(r, func() (string, error) { return n.get(key) })
	})
	route("GET /members", func(r *request, _, _, _ string) { n.startRead(r, n.voters) })
	route("PUT /members/{key}", func(r *request, address, _, _ string) {
		n.startChange(r, raftpb.ConfChangeAddLearnerNode, address)
	})
	route("DELETE /members/{key}", func(r *request, address, _, _ string) {
		n.startChange(r, raftpb.ConfChangeRemoveNode, address)
	})
	route("GET /roles", func(r *request, _, _, _ string) { n.startRead(r, n.roles) })
	route("PUT /roles/{key}", func(r *request, address, _, role string) { n.startRoleChange(r, address, role) })
	route("PUT /replacements/{key}", func(r *request, address, _, removed string) {
		n.startReplacement(r, address, removed)
	})
	route("GET /status", func(r *request, _, _, _ string) {
		status := n.raft.BasicStatus()
		own := Status{Leads: n.leads(), Term: status.GetTerm(), Leader: n.addresses[status.Lead], Applied: n.applied,
			Hash: n.state.hash()}
		r.reply(string(encode(own)), nil)
	})
	return mux
}

func (n *node) serveHTTP(w http.ResponseWriter, r *http.Request, start func(r *request, key, old, body string)) {
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	body, err := io.ReadAll(r.Body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	waiting, got := &request{ctx, make(chan response, 1)}, response{err: errUnknown}
	key, old := r.PathValue("key"), r.URL.Query().Get("old")
	if n.bug.Has(LeaseDuringStall) && r.Pattern == readRoute {
		select {
		case n.queries <- &read{request: waiting, query: func() (string, error) { return n.get(key) }}:
		case <-ctx.Done():
		}
	} else {
		n.post(func() { start(waiting, key, old, string(body)) })
	}
	select {
	case got = <-waiting.response:
	case <-ctx.Done():
	}
	if n.bug.Has(ClientRetriesAfterReset) {
		w.Header().Set(idempotentHeader, "true")
	}
	if status, ok := errors.AsType[statusError](got.err); ok {
		w.WriteHeader(int(status))
	}
	fmt.Fprint(w, got.body)
}
