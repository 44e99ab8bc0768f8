package apipb

import (
	"coup/raftnode/api"
	"coup/raftnode/wire/record"
)

// Op is the operation of a request.
type Op int32

// The operations, as api.proto numbers them.
const (
	Op_NONE Op = iota
	Op_READ
	Op_WRITE
	Op_CAS
	Op_DELETE
	Op_OPEN_SESSION
	Op_CLOSE_SESSION
	Op_TRANSACT
	Op_LIST_KEYS
	Op_WATCH_KEYS
	Op_TOUCH_SESSION
)

// Consistency selects how a read is served.
type Consistency int32

// The consistency levels, numbered as in api.proto.
const (
	Consistency_LINEARIZABLE Consistency = iota
	Consistency_LEASE
	Consistency_FOLLOWER
	Consistency_STALE
)

// A Request is one operation. api.proto documents which fields each operation uses.
type Request struct {
	Id                       uint64
	Op                       Op
	Key, Value, Expect       string
	Consistency              Consistency
	Session, Sequence, Acked uint64
	TtlMs                    uint64
	Transaction              *api.TransactionRequest
	Search                   *Search
	Unknown                  bool // the request has a field that this version does not know
}

// Search holds the parameters of a request for a range of keys.
type Search struct {
	Prefix, From, To string
	Limit, Listing   uint64
	AfterKey         string
	After            uint64
}

// An Answer is the response to the Request with the same Id.
type Answer struct {
	Id                    uint64
	Node, Value           string
	Revision, Index, Term uint64
	Repeated              bool
	Session               uint64
	Refusal               *Refusal // nil when the request succeeded
	Lease, Succeeded      bool
	Results               []api.OperationResult
	Changes               []api.KeyChange
	More                  bool
	Listing               uint64
}

// A Refusal describes why a request failed. It carries only those fields of api.Error that api.proto defines.
type Refusal struct {
	api.Error
	Status uint32 // the equivalent HTTP status
}

func sound[T any](T) error { return nil }

var search = record.Of(func(c *record.Coder, s *Search) {
	record.Text(c, 1, &s.Prefix)
	record.Text(c, 2, &s.From)
	record.Text(c, 3, &s.To)
	record.Int(c, 4, &s.Limit)
	record.Int(c, 5, &s.Listing)
	record.Text(c, 6, &s.AfterKey)
	record.Int(c, 7, &s.After)
}, sound)

var condition = record.Of(func(c *record.Coder, i *api.Condition) {
	record.Text(c, 1, &i.Key)
	record.Maybe(c, 2, &i.Revision, record.Int)
	record.Maybe(c, 3, &i.Value, record.Text)
	record.Maybe(c, 4, &i.Exists, record.Flag)
}, sound)

var operation = record.Of(func(c *record.Coder, o *api.Operation) {
	record.Maybe(c, 1, &o.Get, record.Text)
	put.In(c, 2, o, o.Put != nil)
	record.Maybe(c, 3, &o.Delete, record.Text)
	deletePrefix.In(c, 4, o, o.DeletePrefix != nil)
}, sound)

var put = record.Of(func(c *record.Coder, o *api.Operation) {
	if o.Put == nil {
		o.Put, o.Value = new(string), new(string)
	}
	record.Text(c, 1, o.Put)
	record.Text(c, 2, o.Value)
	record.Int(c, 3, &o.LivesWith)
}, sound)

var deletePrefix = record.Of(func(c *record.Coder, o *api.Operation) {
	if o.DeletePrefix == nil {
		o.DeletePrefix = new(string)
	}
	record.Text(c, 1, o.DeletePrefix)
	record.Int(c, 2, &o.Limit)
}, sound)

var transaction = record.Of(func(c *record.Coder, t *api.TransactionRequest) {
	condition.List(c, 1, &t.If)
	operation.List(c, 2, &t.Then)
	operation.List(c, 3, &t.Else)
	if parts(t) > FrameParts {
		c.Fail(errFrame)
	}
}, sound)

func parts(t *api.TransactionRequest) int { return len(t.If) + len(t.Then) + len(t.Else) }

var request = record.Of(func(c *record.Coder, r *Request) {
	record.Int(c, 1, &r.Id)
	record.Int(c, 2, &r.Op)
	record.Text(c, 3, &r.Key)
	record.Text(c, 4, &r.Value)
	record.Text(c, 5, &r.Expect)
	record.Int(c, 6, &r.Consistency)
	record.Int(c, 7, &r.Session)
	record.Int(c, 8, &r.Sequence)
	record.Int(c, 9, &r.Acked)
	record.Int(c, 10, &r.TtlMs)
	transaction.Maybe(c, 11, &r.Transaction)
	search.Maybe(c, 12, &r.Search)
	record.Rest(c, &r.Unknown)
}, sound)

var result = record.Of(func(c *record.Coder, r *api.OperationResult) {
	record.Text(c, 1, &r.Key)
	record.Maybe(c, 2, &r.Value, record.Text)
	record.Int(c, 3, &r.Revision)
	record.Int(c, 4, &r.Deleted)
	record.Flag(c, 5, &r.More)
}, sound)

var change = record.Of(func(c *record.Coder, k *api.KeyChange) {
	record.Text(c, 1, &k.Key)
	record.Text(c, 2, &k.Value)
	record.Int(c, 3, &k.Revision)
	record.Flag(c, 4, &k.Deleted)
}, sound)

var refusal = record.Of(func(c *record.Coder, r *Refusal) {
	record.Text(c, 1, &r.Type)
	record.Text(c, 2, &r.Message)
	record.Flag(c, 3, &r.Definite)
	record.Int(c, 4, &r.Status)
	record.Text(c, 5, &r.Leader)
	record.Text(c, 6, &r.LeaderURL)
	record.Maybe(c, 7, &r.Value, record.Text)
}, sound)

var answer = record.Of(func(c *record.Coder, a *Answer) {
	record.Int(c, 1, &a.Id)
	record.Text(c, 2, &a.Node)
	record.Text(c, 3, &a.Value)
	record.Int(c, 4, &a.Revision)
	record.Int(c, 5, &a.Index)
	record.Int(c, 6, &a.Term)
	record.Flag(c, 7, &a.Repeated)
	record.Int(c, 8, &a.Session)
	refusal.Maybe(c, 9, &a.Refusal)
	record.Flag(c, 10, &a.Lease)
	record.Flag(c, 11, &a.Succeeded)
	result.List(c, 12, &a.Results)
	change.List(c, 13, &a.Changes)
	record.Flag(c, 14, &a.More)
	record.Int(c, 15, &a.Listing)
}, sound)
