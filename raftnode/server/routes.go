package server

import (
	"net/http"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"coup/raftnode/api"
)

// A route is an HTTP method and path with its handler and documentation. "make docs" generates the route table in
// docs/node/api.md, and docs/node/openapi.json, from the routes.
type route struct {
	pattern string // in http.ServeMux syntax
	handler handler

	does    string // short summary
	query   string // query parameters; * marks a number, and ! a required parameter
	body    any    // a value of the request body's type; nil if there is none
	answer  any    // a value of the response's type; nil for text, []byte for a compressed file
	takes   string // description of the request body, in Markdown
	returns string // description of the response, in Markdown
	by      string // which nodes serve the route
	method  string // the method of package client that uses the route, or none
	command string // the raftnode subcommand that uses the route, or none
}

// A handler returns either a response, which is sent as JSON, or an error. If it returns neither, it has written the
// response itself.
type handler func(http.ResponseWriter, *http.Request) (answer any, refusal *api.Error)

func (s *Server) answering(h handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		switch answer, refusal := h(w, r); {
		case refusal != nil:
			s.refuse(w, refusal)
		case answer != nil:
			reply(w, http.StatusOK, answer)
		}
	}
}

func (s *Server) metrics() handler {
	page := promhttp.HandlerFor(s.o.Metrics.registry, promhttp.HandlerOpts{})
	return func(w http.ResponseWriter, r *http.Request) (any, *api.Error) {
		page.ServeHTTP(w, r)
		return nil, nil
	}
}

// none is the placeholder for a route without a client method or subcommand.
const none = "–"

// consistency is the query parameter that selects a read's consistency level.
const consistency = "consistency"

func (s *Server) routes() []route {
	return []route{
		{
			pattern: "GET /kv/{key}", handler: s.read, does: "read a key",
			query: consistency, answer: api.Answer{},
			returns: "the key",
			by:      "the leader, or by [`?consistency=`](#reads)", method: "Client.Read", command: "get",
		},
		{
			pattern: "PUT /kv/{key}", handler: s.write, does: "set a key",
			body: api.WriteRequest{}, answer: api.Answer{},
			takes: "`value`; optionally `if_revision`, `lives_with`", returns: "the key",
			by: "the leader", method: "Client.Write", command: "put",
		},
		{
			pattern: "POST /kv/{key}/cas", handler: s.cas, does: "set a key that holds the expected value",
			body: api.CASRequest{}, answer: api.Answer{},
			takes: "`expect`, `value`", returns: "the key, if it held `expect`",
			by: "the leader", method: "Client.CAS", command: none,
		},
		{
			pattern: "DELETE /kv/{key}", handler: s.delete, does: "delete a key",
			body: api.DeleteRequest{}, answer: api.Answer{},
			takes: "optionally `if_revision`", returns: "the key, with an empty value",
			by: "the leader", method: "Client.Delete", command: "delete",
		},
		{
			pattern: "GET /kv", handler: s.keys, does: "list keys by prefix or range, in pages",
			query: "prefix from to limit* listing* after " + consistency, answer: api.KeyList{},
			returns: "[a page of keys](#keys-by-prefix-or-range)",
			by:      "same as reading a key; later pages only by the same node", method: "Client.Keys", command: "list",
		},
		{
			pattern: "DELETE /kv", handler: s.deleteKeys, does: "delete the keys that begin with a prefix",
			query: "prefix! limit*", body: api.DeleteRequest{}, answer: api.TransactionAnswer{},
			returns: "same as `POST /txn`",
			by:      "the leader", method: none, command: none,
		},
		{
			pattern: "POST /txn", handler: s.transact, does: "run an atomic transaction on several keys",
			body: api.TransactionRequest{}, answer: api.TransactionAnswer{},
			takes: "`if`, `then`, `else`", returns: "[a transaction](#transactions)",
			by: "the leader", method: "Client.Transact", command: "txn",
		},
		{
			pattern: "GET /watch", handler: s.watchKeys, does: "wait for changes to keys after a revision",
			query: "key prefix from to after*!", answer: api.Changes{},
			returns: "[changes](#watches)",
			by:      "any node", method: "Client.Changes", command: "watch",
		},
		{
			pattern: "GET /lists/{list}", handler: s.list,
			does:  "read an ephemeral list, or wait until it has changed",
			query: "after* " + consistency, answer: api.List{},
			returns: "[a list](#lists)",
			by:      "same as reading a key; any node with `?after=`", method: "Client.List", command: none,
		},
		{
			pattern: "PUT /lists/{list}", handler: s.enlist, does: "add the session's item to a list",
			body: api.WriteRequest{}, answer: api.Answer{},
			takes: "`value`", returns: "the session's item",
			by: "the leader", method: "Session.Enlist", command: none,
		},
		{
			pattern: "DELETE /lists/{list}", handler: s.delist, does: "remove the session's item from a list",
			body: api.DeleteRequest{}, answer: api.Answer{},
			returns: "confirmation that the item existed",
			by:      "the leader", method: "Session.Delist", command: none,
		},
		{
			pattern: "GET /sessions", handler: s.sessions, does: "list the open sessions and their keys and items",
			query: "after*", answer: api.Sessions{},
			returns: "[the open sessions](#sessions), with their keys and items",
			by:      "the leader", method: "Client.Sessions", command: "sessions",
		},
		{
			pattern: "POST /sessions", handler: s.openSession, does: "open a session",
			body: api.SessionRequest{}, answer: api.SessionAnswer{},
			takes: "`ttl_ms`, from 1 to 86,400,000", returns: "`session`",
			by: "the leader", method: "Client.OpenSession", command: none,
		},
		{
			pattern: "PUT /sessions", handler: s.touchSessions, does: "renew several sessions",
			body: api.TouchRequest{}, answer: api.TouchAnswer{},
			takes: "`sessions`, at most 1000", returns: "`ended`, the sessions that are not open; the others are renewed for `ttl_ms`",
			by: "the leader", method: "Client.Touch", command: none,
		},
		{
			pattern: "PUT /sessions/{id}", handler: s.touchSession, does: "renew a session",
			answer:  api.SessionAnswer{},
			returns: "`session`, renewed for `ttl_ms`",
			by:      "the leader", method: "Session.Touch", command: none,
		},
		{
			pattern: "DELETE /sessions/{id}", handler: s.closeSession, does: "end a session",
			answer:  api.SessionAnswer{},
			returns: "`session`",
			by:      "the leader", method: "Client.EndSession", command: "sessions --end",
		},
		{
			pattern: "GET /raft/status", handler: s.status, does: "get the node's status",
			answer:  api.Status{},
			returns: "[the node's status](#status)",
			by:      "any node, always", method: "Client.Status", command: "status",
		},
		{
			pattern: "GET /raft/config", handler: s.configuration, does: "get the membership configuration",
			query: consistency, answer: api.Configuration{},
			returns: "[the membership configuration](#membership-changes)",
			by:      "any node, from its own log; the leader with `?consistency=linearizable`", method: "Client.Configuration",
			command: "config",
		},
		{
			pattern: "POST /raft/members", handler: s.changeMembers,
			does:  "change the membership; with force=true, even if the reachable voters would not form a majority",
			query: "force", body: api.ChangeRequest{}, answer: api.ChangeAnswer{},
			takes: "`changes`", returns: "`configuration`, once the change is complete",
			by: "the leader", method: "Client.Change", command: "change",
		},
		{
			pattern: "POST /raft/transfer", handler: s.transfer, does: "transfer leadership to a member",
			body: api.TransferRequest{}, answer: api.LeadershipAnswer{},
			takes: "`to`", returns: "`leader`, once another node is the leader",
			by: "the leader", method: "Client.Transfer", command: "transfer",
		},
		{
			pattern: "POST /raft/step-down", handler: s.stepDown, does: "make the leader step down",
			answer:  api.LeadershipAnswer{},
			returns: "`leader`, omitted while the election is in progress",
			by:      "the leader", method: "Client.StepDown", command: "step-down",
		},
		{
			pattern: "POST /raft/snapshot", handler: s.snapshot, does: "take a snapshot",
			answer:  api.SnapshotAnswer{},
			returns: "`index`, `first`, once the snapshot is on disk",
			by:      "any node, for itself", method: "Client.TakeSnapshot", command: "snapshot",
		},
		{
			pattern: "POST /raft/truncate", handler: s.truncate, does: "truncate the log up to the snapshot",
			answer:  api.SnapshotAnswer{},
			returns: "`index`, `first`, once the log is truncated up to the snapshot",
			by:      "any node, for itself", method: "Client.Truncate", command: "truncate",
		},
		{
			pattern: "GET /raft/backup", handler: s.backup, does: "download a backup for raftnode restore",
			query: consistency, answer: []byte{},
			returns: "a backup that includes every previously acknowledged write",
			by:      "any voter or learner; with `?consistency=stale`, any node, from its local state", method: "Client.Backup",
			command: "backup",
		},
		{
			pattern: "GET /healthz", handler: s.health, does: "check that the node's event loop is running",
			answer:  api.Health{},
			returns: "success if the node's event loop is running",
			by:      "any node", method: none, command: none,
		},
		{
			pattern: "GET /readyz", handler: s.ready, does: "check that the node participates in the cluster and knows a leader",
			answer:  api.Health{},
			returns: "success if the node participates in the cluster and knows a leader; otherwise `not_ready`",
			by:      "any node", method: none, command: none,
		},
		{
			pattern: "GET /metrics", handler: s.metrics(), does: "metrics for Prometheus",
			returns: "[Prometheus' text format](#metrics)",
			by:      "any node, always", method: none, command: none,
		},
		{
			pattern: "GET /kang/snapshot", handler: s.kang, does: "get the node's state for the kang tools",
			answer:  map[string]any{},
			returns: "[the node's state for the kang tools](#kang)",
			by:      "any node, always", method: none, command: none,
		},
	}
}
