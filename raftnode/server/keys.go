package server

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"coup/raftnode/api"
	"coup/raftnode/fsm"
	"coup/raftnode/replica"
)

// Limits on a page of keys.
const (
	defaultPage = 1000
	maxPage     = 10_000
	pageBytes   = 1 << 20
)

// parameters parses a request's query, and rejects unknown or repeated parameters.
func parameters(r *http.Request, known ...string) (url.Values, error) {
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return nil, errors.New("the query parameters are malformed")
	}
	for name, values := range query {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("unknown parameter %.40q: use %s", name, strings.Join(known, ", "))
		}
		if len(values) != 1 {
			return nil, fmt.Errorf("%s is given %d times", name, len(values))
		}
	}
	return query, nil
}

// number parses a numeric parameter. If the parameter is missing, it returns otherwise.
func number(query url.Values, name string, otherwise uint64) (uint64, error) {
	if !query.Has(name) {
		return otherwise, nil
	}
	n, err := strconv.ParseUint(query.Get(name), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("%s is not a whole number", name)
	}
	return n, nil
}

// span returns the key range selected by the prefix parameter, or by from and to. With none of them, it selects all
// keys.
func span(query url.Values) (fsm.Span, error) {
	if !query.Has("prefix") {
		return fsm.Span{From: query.Get("from"), To: query.Get("to")}, nil
	}
	if query.Has("from") || query.Has("to") {
		return fsm.Span{}, errors.New("give either prefix, or from and to")
	}
	return fsm.Prefixed(query.Get("prefix")), nil
}

// keys lists keys, a page at a time.
func (s *Server) keys(_ http.ResponseWriter, r *http.Request) (any, *api.Error) {
	q, what, err := keysIn(r)
	if err != nil {
		return nil, unfit(err)
	}
	q.order = ListKeys(what, q.stale, q.how)
	if what.Listing == 0 {
		q.over = &what.Span
	}
	return executeMultiKey(s, r, "keys", q, KeyList)
}

// keysIn parses the query of a request to list keys.
func keysIn(r *http.Request) (q *request, what replica.Keys, err error) {
	query, err := parameters(r, "prefix", "from", "to", "limit", "listing", "after", "consistency")
	if err != nil {
		return nil, what, err
	}
	limit, err := number(query, "limit", defaultPage)
	switch {
	case err != nil:
		return nil, what, err
	case limit == 0 || limit > maxPage:
		return nil, what, fmt.Errorf("limit must be from 1 to %d", maxPage)
	}
	what = replica.Keys{Limit: int(limit), Bytes: pageBytes, After: query.Get("after")}
	if !query.Has("listing") {
		if query.Has("after") {
			return nil, what, errors.New("after requires listing; use from to start at another key")
		}
		if what.Span, err = span(query); err != nil {
			return nil, what, err
		}
		q, err = freshness(query.Get("consistency"))
		return q, what, err
	}
	if what.Listing, err = number(query, "listing", 0); err != nil || what.Listing == 0 {
		return nil, what, errors.New("listing must be the value that the previous page returned")
	}
	for _, other := range []string{"prefix", "from", "to", "consistency"} {
		if query.Has(other) {
			return nil, what, fmt.Errorf("%s cannot be given with listing: the first page determines it", other)
		}
	}
	return &request{read: true, stale: true}, what, nil
}

// watchKeys responds with the changes to keys after an index.
func (s *Server) watchKeys(_ http.ResponseWriter, r *http.Request) (any, *api.Error) {
	query, err := parameters(r, "key", "prefix", "from", "to", "after")
	if err != nil {
		return nil, unfit(err)
	}
	after, err := number(query, "after", 0)
	if err == nil && !query.Has("after") {
		err = errors.New("after is missing: give the revision of the previous read or watch")
	}
	over, wrong := span(query)
	if query.Has("key") {
		over = fsm.Only(query.Get("key"))
		if len(query) > 2 {
			wrong = errors.New("give either key, or prefix, or from and to")
		}
	}
	if err = errors.Join(err, wrong); err != nil {
		return nil, unfit(err)
	}
	trailOf(r.Context()).wait()
	return executeMultiKey(s, r, "watch", &request{read: true, order: s.watching(over, after), over: &over}, Changes)
}

// watching returns an order that watches keys. The watch ends before the request would time out.
func (s *Server) watching(over fsm.Span, after uint64) order {
	return func(r Replica, done func(replica.Result, error)) { r.Watch(over, after, s.o.RequestTimeout*3/4, done) }
}

// deleteKeys deletes the keys with a prefix, up to an optional limit.
func (s *Server) deleteKeys(w http.ResponseWriter, r *http.Request) (any, *api.Error) {
	query, err := parameters(r, "prefix", "limit")
	if err != nil {
		return nil, unfit(err)
	}
	limit, err := number(query, "limit", 0)
	if err != nil {
		return nil, unfit(err)
	}
	prefix := query.Get("prefix")
	a, err := s.operation(api.Operation{DeletePrefix: &prefix, Limit: limit})
	if err != nil {
		return nil, unfit(fmt.Errorf("prefix: %w", err))
	}
	body, refusal := s.deletion(w, r)
	if refusal != nil {
		return nil, refusal
	}
	return s.carryOut(r, "delete_prefix", body.InSession, fsm.Transaction{Then: []fsm.Action{a}})
}
