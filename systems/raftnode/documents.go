package raftnode

import (
	"context"
	"errors"
	"fmt"

	"coup/history"
	"coup/raftnode/api"
	"coup/raftnode/client"
	"coup/workload"
)

// documents is the client of one process that stores each register in several keys. It writes them in one transaction,
// reads them with a paginated listing, and then checks the changes that a watch reports since its previous read. If the
// keys, pages or changes are inconsistent, it records a read of a value that was never written, which makes the history
// non-linearizable.
type documents struct {
	registers
	copies map[string]document // the last state read, by register
}

// A document is the state of a register. Its keys all have the same value and revision, or are all absent.
type document struct {
	value    string
	revision uint64 // the keys' revision; 0 if they are absent
	seen     uint64 // the store revision up to which they are known to be unchanged
}

// parts lists the suffixes of a document's keys, in order.
var parts = []string{"/a", "/b", "/c"}

// newDocumentClient returns a client that stores each register in several keys.
func newDocumentClient(c *client.Client) workload.Client {
	return WorkloadClient(workload.Documents, realNodes{c})
}

// A tornError reports that a document's keys, pages or changes are inconsistent.
type tornError struct{ what string }

func (e *tornError) Error() string { return e.what }

func (d *documents) Do(ctx context.Context, op workload.Op) history.Event {
	result, err := d.execute(ctx, op)
	if torn, ok := errors.AsType[*tornError](err); ok {
		done := Complete(op, result, nil)
		done.Value, done.Error = unwritten, torn.what
		return done
	}
	return Complete(op, result, err)
}

func (d *documents) execute(ctx context.Context, op workload.Op) (client.Result, error) {
	switch value := op.Value.(type) {
	case nil:
		return d.read(ctx, op)
	case history.Int:
		return d.change(ctx, op, api.TransactionRequest{Then: puts(op.Key, text(int64(value)))})
	case history.Pair:
		first, expected := op.Key+parts[0], text(value[0])
		return d.change(ctx, op, api.TransactionRequest{
			If: []api.Condition{{Key: first, Value: &expected}}, Then: puts(op.Key, text(value[1])),
			Else: []api.Operation{{Get: &first}},
		})
	}
	return client.Result{}, impossible(op)
}

// puts returns the operations that set all keys of a document.
func puts(name, value string) (all []api.Operation) {
	for _, part := range parts {
		key := name + part
		all = append(all, api.Operation{Put: &key, Value: &value})
	}
	return all
}

func (d *documents) change(ctx context.Context, op workload.Op, t api.TransactionRequest) (client.Result, error) {
	done, err := d.nodes.Transact(ctx, op.Node, t)
	if err != nil {
		return client.Result{}, err
	}
	result := client.Result{Found: true, Revision: done.Revision, Index: done.Index, Term: done.Term,
		Node: string(done.Node)}
	if done.Succeeded {
		return result, nil
	}
	refused := &client.Error{Type: api.KeyNotFound, Message: "the document is absent", Definite: true, Node: result.Node,
		Index: done.Index, Term: done.Term}
	if held := done.Results[0]; held.Value != nil {
		refused.Type, refused.Message, refused.Value, refused.Revision = api.CASMismatch, "the document has a different value",
			held.Value, held.Revision
	}
	return result, refused
}

// read lists a document's keys in two pages: the first key, and then the rest. If the document existed at the previous
// read, it lists a range that starts exactly at the first key instead of a prefix.
func (d *documents) read(ctx context.Context, op workload.Op) (client.Result, error) {
	keys := client.Range{Prefix: op.Key + "/"}
	if d.copies[op.Key].revision > 0 {
		keys = client.Range{From: op.Key + parts[0], To: op.Key + "0"} // the character after the slash
	}
	page, err := d.nodes.Keys(ctx, op.Node, keys, 1)
	if err != nil {
		return client.Result{}, err
	}
	result := client.Result{Index: page.Index, Term: page.Term, Node: string(page.Node)}
	found := page.Keys
	if page.More {
		rest, err := d.nodes.MoreKeys(ctx, result.Node, page, len(parts))
		if err != nil {
			return client.Result{}, err
		}
		if rest.Revision != page.Revision {
			return result,
				&tornError{fmt.Sprintf("one page has revision %d, but the next has %d", page.Revision, rest.Revision)}
		}
		found = append(found, rest.Keys...)
	}
	now := document{seen: page.Revision}
	if len(found) > 0 {
		now.value, now.revision = found[0].Value, found[0].Revision
	}
	for i, one := range found {
		if len(found) != len(parts) || one.Key != op.Key+parts[i] || one.Value != now.value || one.Revision != now.revision {
			return result, &tornError{fmt.Sprintf("the keys of a document come from different transactions: %+v", found)}
		}
	}
	result.Value, result.Found, result.Revision = now.value, len(found) > 0, now.revision
	before, known := d.copies[op.Key]
	d.copies[op.Key] = now
	if known && before.revision != now.revision {
		return result, d.lookBack(ctx, op, before, now)
	}
	return result, nil
}

// lookBack checks that a watch reports the changes that led from one state of a document to a later one. A watch that
// fails before then proves nothing.
func (d *documents) lookBack(ctx context.Context, op workload.Op, before, now document) error {
	if now.revision < before.revision {
		return &tornError{fmt.Sprintf("the document went back from revision %d to %d", before.revision, now.revision)}
	}
	for after := before.seen; ; {
		page, err := d.nodes.Changes(ctx, op.Node, client.Range{Prefix: op.Key + "/"}, after)
		if err != nil {
			return nil // the node is down or has dropped its history; the read is still valid
		}
		for i, c := range page.Changes {
			first := i - i%len(parts)
			switch {
			case c.Revision > now.revision:
				return &tornError{fmt.Sprintf("a watch after revision %d skipped revision %d", before.seen, now.revision)}
			case c.Key != op.Key+parts[i%len(parts)] || c.Revision != page.Changes[first].Revision ||
				c.Value != page.Changes[first].Value || c.Revision <= after:
				return &tornError{fmt.Sprintf("a watch after revision %d reported an incomplete transaction: %+v", after,
					page.Changes)}
			case c.Revision == now.revision && c.Value != now.value:
				return &tornError{fmt.Sprintf("a watch disagrees with a read: it reported revision %d as %s", c.Revision, c.Value)}
			case c.Revision == now.revision && i%len(parts) == len(parts)-1:
				return nil
			}
		}
		if page.Revision >= now.revision {
			return &tornError{fmt.Sprintf("a watch after revision %d skipped revision %d", before.seen, now.revision)}
		}
		after = page.Revision
	}
}
