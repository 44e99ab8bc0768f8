package server

import (
	"cmp"
	"errors"
	"fmt"

	"coup/raftnode/api"
	"coup/raftnode/api/apipb"
	"coup/raftnode/fsm"
	"coup/raftnode/replica"
)

// Multi-key gRPC requests are translated to their HTTP counterparts, and have the same limits.

// search translates a LIST_KEYS or WATCH_KEYS request into q.
func (s *Server) search(p *apipb.Request, q *request) error {
	in := cmp.Or(p.Search, &apipb.Search{})
	over := fsm.Span{From: in.From, To: in.To}
	if in.Prefix != "" {
		if over != (fsm.Span{}) {
			return errors.New("give either prefix, or from and to")
		}
		over = fsm.Prefixed(in.Prefix)
	}
	if p.Op == apipb.Op_WATCH_KEYS {
		if in.Limit != 0 || in.Listing != 0 || in.AfterKey != "" {
			return errors.New("limit, listing and after_key apply only to LIST_KEYS")
		}
		q.order, q.over = s.watching(over, in.After), &over
		return nil
	}
	what := replica.Keys{Span: over, Limit: int(min(in.Limit, maxPage+1)), Bytes: pageBytes,
		Listing: in.Listing, After: in.AfterKey}
	switch {
	case in.After != 0:
		return errors.New("after applies only to WATCH_KEYS")
	case what.Limit > maxPage:
		return fmt.Errorf("limit must be at most %d", maxPage)
	case what.Limit == 0:
		what.Limit = defaultPage
	}
	switch {
	case in.Listing == 0 && in.AfterKey != "":
		return errors.New("after_key requires listing")
	case in.Listing != 0 && (over != fsm.Span{} || p.Consistency != 0):
		return errors.New("range and consistency cannot be given with listing: the first page determines them")
	}
	q.order = ListKeys(what, q.stale || in.Listing != 0, q.how)
	if in.Listing == 0 {
		q.over = &over
	}
	return nil
}

// fillKeys fills in the response fields of a transaction, listing or watch.
func fillKeys(op apipb.Op, value string, by *api.Answer, into *apipb.Answer) error {
	var err error
	switch op {
	case apipb.Op_TRANSACT:
		var told api.TransactionAnswer
		told, err = Transacted(value, by)
		into.Succeeded, into.Results = told.Succeeded, told.Results
	case apipb.Op_LIST_KEYS:
		var page api.KeyList
		page, err = KeyList(value, by)
		into.More, into.Listing, into.Revision = page.More, page.Listing, page.Revision
		for _, k := range page.Keys {
			into.Changes = append(into.Changes, api.KeyChange{Key: k.Key, Value: k.Value, Revision: k.Revision})
		}
	case apipb.Op_WATCH_KEYS:
		var told api.Changes
		told, err = Changes(value, by)
		into.Revision, into.Changes = told.Revision, told.Changes
	}
	return err
}
