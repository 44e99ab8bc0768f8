package server

import (
	"errors"
	"fmt"
	"net/http"
	"unicode/utf8"

	"coup/raftnode/api"
	"coup/raftnode/fsm"
	"coup/raftnode/replica"
)

// maxParts limits the total number of conditions and operations in a transaction.
const maxParts = 1024

// defaultKeyBytes is the default for Options.MaxKeyBytes.
const defaultKeyBytes = 512

// errLarge is wrapped by errors about exceeded size limits.
var errLarge = errors.New("too large")

func (s *Server) transact(w http.ResponseWriter, r *http.Request) (any, *api.Error) {
	var body api.TransactionRequest
	if refusal := s.decode(w, r, &body); refusal != nil {
		return nil, refusal
	}
	t, err := s.transaction(body)
	if err != nil {
		return nil, unfit(err)
	}
	return s.carryOut(r, "txn", body.InSession, t)
}

// carryOut executes a transaction and returns its response.
func (s *Server) carryOut(r *http.Request, op string, in api.InSession, t fsm.Transaction) (any, *api.Error) {
	q := &request{command: fsm.Command{Op: fsm.Transact, Value: t.Encode()}}
	if refusal := place(in, &q.command); refusal != nil {
		return nil, refusal
	}
	return executeMultiKey(s, r, op, q, Transacted)
}

// unfit returns the API error for an invalid request.
func unfit(why error) *api.Error {
	if errors.Is(why, errLarge) {
		return refused(api.TooLarge, "%v", why)
	}
	return refused(api.BadRequest, "%v", why)
}

// checkKey returns an error if key is not a valid key.
func (s *Server) checkKey(key string) error {
	switch {
	case len(key) > s.o.MaxKeyBytes:
		return fmt.Errorf("%w: a key must be at most %d bytes", errLarge, s.o.MaxKeyBytes)
	case key == "" || !utf8.ValidString(key):
		return errors.New("a key must be non-empty UTF-8")
	}
	return nil
}

// transaction turns a request's body into a transaction.
func (s *Server) transaction(body api.TransactionRequest) (t fsm.Transaction, err error) {
	if n := len(body.If) + len(body.Then) + len(body.Else); n > maxParts {
		return t, fmt.Errorf("%w: a transaction can have at most %d conditions and operations", errLarge, maxParts)
	}
	for i, c := range body.If {
		compare, err := s.condition(c)
		if err != nil {
			return t, fmt.Errorf("condition %d of if: %w", i+1, err)
		}
		t.If = append(t.If, compare)
	}
	if t.Then, err = s.operations("then", body.Then); err != nil {
		return t, err
	}
	t.Else, err = s.operations("else", body.Else)
	return t, err
}

func (s *Server) condition(c api.Condition) (fsm.Compare, error) {
	compare, has := fsm.Compare{Key: c.Key}, 0
	if c.Revision != nil {
		has++
		compare.What, compare.Revision = fsm.RevisionIs, *c.Revision
	}
	if c.Value != nil {
		has++
		compare.What, compare.Value = fsm.ValueIs, *c.Value
	}
	if c.Exists != nil {
		has++
		if compare.What = fsm.RevisionIs; *c.Exists {
			compare.What = fsm.Exists
		}
	}
	if has != 1 {
		return compare, errors.New("it must have exactly one of revision, value and exists")
	}
	return compare, s.checkKey(c.Key)
}

func (s *Server) operations(branch string, operations []api.Operation) (actions []fsm.Action, err error) {
	for i, o := range operations {
		a, err := s.operation(o)
		if err != nil {
			return nil, fmt.Errorf("operation %d of %s: %w", i+1, branch, err)
		}
		actions = append(actions, a)
	}
	return actions, nil
}

func (s *Server) operation(o api.Operation) (a fsm.Action, err error) {
	has := 0
	for _, one := range []struct {
		key *string
		do  fsm.Do
	}{{o.Get, fsm.Get}, {o.Put, fsm.Put}, {o.Delete, fsm.Remove}, {o.DeletePrefix, fsm.RemoveSpan}} {
		if one.key != nil {
			has++
			a.Do, a.Key = one.do, *one.key
		}
	}
	switch {
	case has != 1:
		return a, errors.New("it must have exactly one of get, put, delete and delete_prefix")
	case (a.Do == fsm.Put) != (o.Value != nil):
		return a, errors.New("value is required for put, and not allowed otherwise")
	case o.LivesWith != 0 && a.Do != fsm.Put:
		return a, errors.New("lives_with applies only to put")
	case o.Limit != 0 && a.Do != fsm.RemoveSpan:
		return a, errors.New("limit applies only to delete_prefix")
	case o.Limit > fsm.MaxRemoved:
		return a, fmt.Errorf("%w: limit must be at most %d", errLarge, fsm.MaxRemoved)
	}
	if err := s.checkKey(a.Key); err != nil {
		return a, err
	}
	switch a.Do {
	case fsm.Put:
		a.Value, a.Session = *o.Value, o.LivesWith
	case fsm.RemoveSpan:
		a.Key, a.Span, a.Limit = "", fsm.Prefixed(a.Key), o.Limit
	}
	return a, nil
}

// conditional rewrites a single-key command as a transaction, which is needed for a revision condition or to attach the
// key to a session. If the condition fails, the transaction reads the key.
func conditional(c *fsm.Command, revision *uint64, livesWith uint64) {
	action := fsm.Action{Do: fsm.Put, Key: c.Key, Value: c.Value, Session: livesWith}
	if c.Op == fsm.Delete {
		action = fsm.Action{Do: fsm.Remove, Key: c.Key}
	}
	t := fsm.Transaction{Then: []fsm.Action{action}, Else: []fsm.Action{{Do: fsm.Get, Key: c.Key}}}
	if revision != nil {
		t.If = []fsm.Compare{{Key: c.Key, What: fsm.RevisionIs, Revision: *revision}}
	}
	c.Op, c.Value = fsm.Transact, t.Encode()
}

// settle converts the result of a conditional command to that of a plain one. If the condition failed, the code is
// fsm.Mismatch or fsm.NotFound.
func settle(r replica.Result, put string) (replica.Result, error) {
	o, err := fsm.DecodeOutcome(r.Value)
	if err == nil && len(o.Actions) != 1 {
		err = fsm.ErrDamaged
	}
	if err != nil {
		return r, err
	}
	done := o.Actions[0]
	switch r.Value = put; {
	case o.Held && done.Do == fsm.Remove && done.Removed == 0:
		r.Code, r.Revision = fsm.NotFound, 0
	case o.Held:
	case done.Revision == 0:
		r.Code, r.Revision = fsm.NotFound, 0
	default:
		r.Code, r.Value, r.Revision = fsm.Mismatch, done.Value, done.Revision
	}
	return r, nil
}
