package server

import (
	"coup/raftnode/api"
	"coup/raftnode/fsm"
	"coup/raftnode/replica"
)

// This file builds multi-key requests and decodes their results. Like Outcome, these functions do no I/O, so simulated
// nodes can also use them.

// Transaction validates a request body and converts it to a transaction, using the server's default limits.
func Transaction(body api.TransactionRequest) (fsm.Transaction, error) {
	return (&Server{o: Options{MaxKeyBytes: defaultKeyBytes}}).transaction(body)
}

// ListKeys returns an order that lists keys with the consistency how or, if stale is true, from the local state.
func ListKeys(what replica.Keys, stale bool, how replica.Consistency) order {
	return func(r Replica, done func(replica.Result, error)) {
		if stale {
			done(r.Keys(what))
			return
		}
		r.Read("", how, func(confirmed replica.Result, err error) {
			if err == nil {
				lease := confirmed.Lease
				confirmed, err = r.Keys(what)
				confirmed.Lease = lease
			}
			done(confirmed, err)
		})
	}
}

// ReadList is like ListKeys, but reads the items of a list. It stores them in found before calling done.
func ReadList(name string, stale bool, how replica.Consistency, found *fsm.List) order {
	return func(r Replica, done func(replica.Result, error)) {
		finish := func(result replica.Result, err error) {
			if err == nil {
				*found, result.Result = r.List(name), fsm.Result{}
			}
			done(result, err)
		}
		if stale {
			finish(r.Stale(""))
			return
		}
		r.Read("", how, finish)
	}
}

// KeyList decodes the result of ListKeys into a response.
func KeyList(value string, by *api.Answer) (told api.KeyList, err error) {
	page, err := fsm.DecodePage(value)
	if err != nil {
		return told, err
	}
	told = api.KeyList{
		Keys: make([]api.KeyValue, len(page.Cells)), Revision: page.Revision, More: page.More, Listing: page.Listing,
		Index: by.Index, Term: by.Term, Node: by.Node,
	}
	for i, c := range page.Cells {
		told.Keys[i] = api.KeyValue{Key: c.Key, Value: c.Value, Revision: c.Revision}
	}
	return told, nil
}

// Changes decodes the result of a watch into a response.
func Changes(value string, by *api.Answer) (told api.Changes, err error) {
	events, err := fsm.DecodeEvents(value)
	if err != nil {
		return told, err
	}
	told = api.Changes{
		Changes: make([]api.KeyChange, len(events.Events)), Revision: events.Revision, Index: by.Index,
		Term: by.Term, Node: by.Node,
	}
	for i, e := range events.Events {
		told.Changes[i] = api.KeyChange{Key: e.Key, Value: e.Value, Revision: e.Revision, Deleted: e.Deleted}
	}
	return told, nil
}

// List converts the result of ReadList into a response.
func List(found fsm.List, by *api.Answer) api.List {
	told := api.List{
		List: by.Key, Items: make([]api.Item, len(found.Items)), Changed: found.Changed,
		Index: by.Index, Term: by.Term, Node: by.Node, Lease: by.Lease,
	}
	for i, item := range found.Items {
		told.Items[i] = api.Item{Value: item.Value, Index: item.Index}
	}
	return told
}

// Transacted decodes the result of a transaction into a response.
func Transacted(value string, by *api.Answer) (told api.TransactionAnswer, err error) {
	o, err := fsm.DecodeOutcome(value)
	if err != nil {
		return told, err
	}
	told = api.TransactionAnswer{
		Succeeded: o.Held, Results: make([]api.OperationResult, len(o.Actions)), Revision: by.Revision,
		Index: by.Index, Term: by.Term, Node: by.Node, Repeated: by.Repeated,
	}
	for i := range o.Actions {
		d := &o.Actions[i]
		told.Results[i] = api.OperationResult{Key: d.Key, Revision: d.Revision, Deleted: d.Removed, More: d.More}
		if d.Do == fsm.Get && d.Revision != 0 {
			told.Results[i].Value = &d.Value
		}
	}
	return told, nil
}
