package fsm

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Op is the operation of a command.
type Op uint8

// The operations. The values are written to logs: never renumber.
const (
	Write        Op = 1  // set Key to Value
	CAS          Op = 2  // set Key to Value if it holds Expect
	Delete       Op = 3  // remove Key
	OpenSession  Op = 4  // open a session, whose ID is the index of the entry
	CloseSession Op = 5  // end Session
	Clock        Op = 6  // advance log time to Now
	Enlist       Op = 7  // append Session's item with Value to the list Key, or update its existing item
	Delist       Op = 8  // remove Session's item from the list Key
	Raise        Op = 9  // raise the feature level to Level
	Transact     Op = 10 // execute the Transaction encoded in Value
	Touch        Op = 11 // keep Session alive, as any of its commands does
	TouchAll     Op = 12 // touch all sessions encoded in Value, and return those that are not open
)

// A Command is one change to the state. Its encoding contains only the fields that its operation uses.
type Command struct {
	Op     Op
	Key    string // Write, CAS, Delete; the list's name for Enlist, Delist
	Value  string // Write, CAS, Enlist; Transaction.Encode for Transact; EncodeSessions for TouchAll
	Expect string // CAS

	// Session, if not 0, makes a Write, CAS, Delete or Transact part of a session. The command is then executed at most
	// once, however often it appears in the log. Enlist and Delist require a session. For CloseSession and Touch, it is
	// the session to operate on.
	Session uint64
	// Sequence numbers a session's commands, starting at 1. They may arrive in any order.
	Sequence uint64
	// Acked declares that the client has the results of all of the session's commands up to this sequence number, and
	// will not resend them.
	Acked uint64

	TTL uint64 // OpenSession: the idle timeout, in log time
	// Most makes OpenSession fail if this many sessions are already open; 0 means no limit. It requires level
	// SessionsStay.
	Most uint64
	// Level is the target of Raise. A level below the current one has no effect.
	Level uint64
	Now   uint64 // Clock: the new log time; log time never decreases

	transaction *Transaction // set by Decode for Transact
}

// ErrDamaged means that an entry's data is not a valid command.
var ErrDamaged = errors.New("fsm: damaged command")

// inSession is a flag in the operation byte of a command that belongs to a session.
const inSession = 0x80

// Encode returns the command as it is stored in a log entry: the operation, the session fields, and then the
// operation's arguments. Numbers are varints, and strings are prefixed with their length.
func (c Command) Encode() []byte {
	data := make([]byte, 1, 1+6*binary.MaxVarintLen32+len(c.Key)+len(c.Value)+len(c.Expect))
	data[0] = byte(c.Op)
	switch c.Op {
	case OpenSession:
		data = binary.AppendUvarint(data, c.TTL)
		if c.Most != 0 {
			data = binary.AppendUvarint(data, c.Most)
		}
		return data
	case Raise:
		return binary.AppendUvarint(data, c.Level)
	case CloseSession, Touch:
		return binary.AppendUvarint(data, c.Session)
	case Clock:
		return binary.AppendUvarint(data, c.Now)
	case Write, CAS, Delete, Transact, TouchAll:
	case Enlist, Delist:
		if c.Session == 0 {
			panic("fsm: a list item has no session")
		}
	default:
		// Fail early: no node could apply this command once it was in the log.
		panic(fmt.Sprintf("fsm: unknown operation %d", c.Op))
	}
	if c.Session != 0 {
		data[0] |= inSession
		data = binary.AppendUvarint(data, c.Session)
		data = binary.AppendUvarint(data, c.Sequence)
		data = binary.AppendUvarint(data, c.Acked)
	}
	if c.Op == Transact || c.Op == TouchAll {
		return append(data, c.Value...)
	}
	data = appendText(data, c.Key)
	if c.Op != Delete && c.Op != Delist {
		data = appendText(data, c.Value)
	}
	if c.Op == CAS {
		data = appendText(data, c.Expect)
	}
	return data
}

// Decode is the inverse of Encode, and rejects anything else. Errors wrap ErrDamaged. The command's strings alias data,
// which must never be modified afterwards and stays in memory as long as any of them does.
func Decode(data []byte) (Command, error) {
	if len(data) == 0 {
		return Command{}, fmt.Errorf("%w: it is empty", ErrDamaged)
	}
	var c Command
	in := reader{data: data[1:]}
	switch op := Op(data[0]); op {
	case OpenSession:
		c = Command{Op: op, TTL: in.number()}
		if len(in.data) > 0 {
			if c.Most = in.number(); c.Most == 0 {
				in.refuse("its session limit is 0")
			}
		}
	case Raise:
		c = Command{Op: op, Level: in.number()}
	case CloseSession, Touch:
		c = Command{Op: op, Session: in.number()}
	case Clock:
		c = Command{Op: op, Now: in.number()}
	case TouchAll:
		c = Command{Op: op, Value: textOf(in.data)}
		in.sessions(func(uint64) {})
	default:
		c.Op = op &^ inSession
		listed := c.Op == Enlist || c.Op == Delist
		if !listed && (c.Op < Write || c.Op > Delete) && c.Op != Transact {
			return Command{}, fmt.Errorf("%w: unknown operation %d", ErrDamaged, op)
		}
		if op&inSession != 0 {
			c.Session, c.Sequence, c.Acked = in.number(), in.number(), in.number()
			if c.Session == 0 {
				in.refuse("it has a session but no sequence number")
			}
		} else if listed {
			in.refuse("its list item has no session")
		}
		if c.Op == Transact {
			c.Value = textOf(in.data)
			c.transaction = in.transaction()
			break
		}
		c.Key = in.shared()
		if c.Op != Delete && c.Op != Delist {
			c.Value = in.shared()
		}
		if c.Op == CAS {
			c.Expect = in.shared()
		}
	}
	if err := in.end(); err != nil {
		return Command{}, err
	}
	return c, nil
}

// Grows reports whether the command can make the state larger. Opening a session does not count: sessions are small and
// limited in number, and the Go client needs one to delete anything.
func (c Command) Grows() bool {
	switch c.Op {
	case Enlist:
		return !strings.HasPrefix(c.Key, ownerList)
	case Write, CAS:
		return true
	case Transact:
		in := textReader(c.Value)
		t := in.transaction()
		puts := func(a Action) bool { return a.Do == Put }
		return slices.ContainsFunc(t.Then, puts) || slices.ContainsFunc(t.Else, puts)
	}
	return false
}
