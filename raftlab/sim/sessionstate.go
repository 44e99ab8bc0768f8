package sim

import (
	"fmt"
	"strconv"

	"coup/raftnode/fsm"
	"coup/raftnode/replica"
)

// sessionState models the keys and list items of one session, based on the responses to its commands. No other client
// modifies them, and the client sends a command only after the previous one is answered, so every response is
// predictable.
type sessionState struct {
	names  []string // names of its keys and lists
	most   int      // limit on list items; 0 if it is never reached
	paired uint64   // the number in the key names of its latest pair
	keys   map[string]owned
	items  map[string]owned
}

type owned struct {
	value    string
	revision uint64 // for a list item, its index, which is a fencing token
}

func newSessionState(session uint64, most int) sessionState {
	return sessionState{most: most, names: []string{fmt.Sprintf("session-%d-0", session), fmt.Sprintf("session-%d-1", session)},
		keys: make(map[string]owned), items: make(map[string]owned)}
}

// next chooses the session's next command at random. Values are unique, except for the empty value.
func (b *sessionState) next(d *dice, session, sequence uint64) fsm.Command {
	name := pick(d, b.names...)
	c := fsm.Command{Op: fsm.Write, Key: name, Value: strconv.FormatUint(sequence, 10),
		Session: session, Sequence: sequence}
	if d.below(8) == 0 {
		c.Value = ""
	}
	switch d.below(11) {
	case 0, 1:
		c.Op, c.Value = fsm.Delete, ""
	case 2, 3, 4:
		c.Op = fsm.CAS
		if d.below(4) > 0 {
			c.Expect = b.keys[name].value // empty for an absent key, which must not match an empty value
		}
	case 5, 6:
		c.Op = fsm.Enlist
	case 7:
		c.Op, c.Value = fsm.Delist, ""
	case 8, 9:
		// Keys bound to the session get new names. Unbound keys reuse those names, and must still outlive the session.
		if livesWith(session, sequence) != 0 {
			b.paired = sequence
		}
		return putPair(session, sequence, b.paired)
	}
	return c
}

// applyResponse updates the model with the first response to a command. If the response is wrong, applyResponse
// describes the expected one.
func (b *sessionState) applyResponse(c *fsm.Command, r *replica.Result) (instead string) {
	all := b.keys
	if c.Op == fsm.Enlist || c.Op == fsm.Delist {
		all = b.items
	}
	was, present := all[c.Key]
	want, is := fsm.Result{Value: c.Value, Revision: r.Revision}, true // is: the key exists afterward
	switch c.Op {
	case fsm.Delete:
		if want.Value, is = "", false; !present {
			want = fsm.Result{Code: fsm.NotFound}
		}
	case fsm.CAS:
		switch {
		case !present:
			want, is = fsm.Result{Code: fsm.NotFound}, false
		case was.value != c.Expect:
			want = fsm.Result{Code: fsm.Mismatch, Value: was.value, Revision: was.revision}
		}
	case fsm.Enlist:
		switch {
		case present:
			want.Revision = was.revision
		case b.most > 0 && len(b.items) >= b.most:
			want, is = fsm.Result{Code: fsm.Full}, false
		}
	case fsm.Delist:
		if is = false; present {
			want = fsm.Result{Value: was.value, Revision: was.revision}
		} else {
			want = fsm.Result{Code: fsm.NotFound}
		}
	}
	if delete(all, c.Key); is {
		all[c.Key] = owned{want.Value, want.Revision}
	}
	if r.Code == want.Code && r.Value == want.Value && r.Revision == want.Revision {
		return ""
	}
	return fmt.Sprintf("code %d, value %q from entry %d", want.Code, want.Value, want.Revision)
}
