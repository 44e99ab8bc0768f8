package fsm

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"unsafe"
)

// A Transaction changes several keys atomically. It executes Then if all comparisons in If hold, and Else otherwise.
// Actions run in order, and each sees the effects of the earlier ones.
type Transaction struct {
	If         []Compare
	Then, Else []Action
}

// Compare is a condition on one key.
type Compare struct {
	Key  string
	What What
	// Revision is the required revision, for RevisionIs. 0 requires the key to be absent.
	Revision uint64
	Value    string // the required value, for ValueIs
}

// What is the kind of a comparison.
type What uint8

// The comparisons. The values are written to logs: never renumber.
const (
	RevisionIs What = 1
	ValueIs    What = 2
	Exists     What = 3
)

// Action is one part of a transaction.
type Action struct {
	Do    Do
	Key   string // Get, Put, Remove
	Value string // Put
	// Session, if not 0, attaches the key of a Put to an open session. The key is deleted when the session ends, unless
	// it has been modified since.
	Session uint64
	Span    Span   // RemoveSpan
	Limit   uint64 // RemoveSpan: remove only the first Limit keys; 0 means all
}

// Do is the kind of an action.
type Do uint8

// The actions. The values are written to logs: never renumber.
const (
	Get        Do = 1
	Put        Do = 2
	Remove     Do = 3
	RemoveSpan Do = 4
)

// A Span is the range of keys [From, To), in byte order. An empty To means no upper bound.
type Span struct{ From, To string }

// Prefixed returns the span of the keys that start with prefix. An empty prefix selects all keys.
func Prefixed(prefix string) Span {
	for i := len(prefix) - 1; i >= 0; i-- {
		if prefix[i] < 0xff {
			return Span{prefix, prefix[:i] + string([]byte{prefix[i] + 1})}
		}
	}
	return Span{From: prefix}
}

// Only returns the span that contains only key.
func Only(key string) Span { return Span{key, key + "\x00"} }

// Contains reports whether a key is in the span.
func (s Span) Contains(key string) bool { return key >= s.From && (s.To == "" || key < s.To) }

// Empty reports whether no key can be in the span.
func (s Span) Empty() bool { return s.To != "" && s.To <= s.From }

// Encode encodes the transaction for the Value of its command. The comparisons and the two lists of actions are each
// preceded by their count, and contain only the fields that they use.
func (t Transaction) Encode() string {
	size := 3 * binary.MaxVarintLen32
	for _, c := range t.If {
		size += 8 + len(c.Key) + len(c.Value)
	}
	for _, actions := range [...][]Action{t.Then, t.Else} {
		for _, a := range actions {
			size += 12 + len(a.Key) + len(a.Value) + len(a.Span.From) + len(a.Span.To)
		}
	}
	data := binary.AppendUvarint(make([]byte, 0, size), uint64(len(t.If)))
	for _, c := range t.If {
		data = appendText(append(data, byte(c.What)), c.Key)
		switch c.What {
		case RevisionIs:
			data = binary.AppendUvarint(data, c.Revision)
		case ValueIs:
			data = appendText(data, c.Value)
		case Exists:
		default:
			panic(fmt.Sprintf("fsm: unknown comparison %d", c.What)) // no node could apply it once it was in the log
		}
	}
	for _, actions := range [...][]Action{t.Then, t.Else} {
		data = binary.AppendUvarint(data, uint64(len(actions)))
		for _, a := range actions {
			data = a.append(data)
		}
	}
	return textOf(data)
}

func (a Action) append(data []byte) []byte {
	data = append(data, byte(a.Do))
	switch a.Do {
	case Get, Remove:
		return appendText(data, a.Key)
	case Put:
		return binary.AppendUvarint(appendText(appendText(data, a.Key), a.Value), a.Session)
	case RemoveSpan:
		return binary.AppendUvarint(appendText(appendText(data, a.Span.From), a.Span.To), a.Limit)
	}
	panic(fmt.Sprintf("fsm: unknown action %d", a.Do))
}

// transaction decodes the output of Transaction.Encode.
func (r *reader) transaction() *Transaction {
	t := &Transaction{}
	for n := r.count(); n > 0 && !r.failed(); n-- {
		c := Compare{What: What(r.byte()), Key: r.shared()}
		switch c.What {
		case RevisionIs:
			c.Revision = r.number()
		case ValueIs:
			c.Value = r.shared()
		case Exists:
		default:
			r.refuse("an unknown comparison")
		}
		t.If = append(t.If, c)
	}
	t.Then, t.Else = r.actions(), r.actions()
	return t
}

func (r *reader) actions() (actions []Action) {
	n := r.count()
	actions = slices.Grow(actions, int(min(n, 16))) // preallocate for typical sizes, but do not trust n
	for ; n > 0 && !r.failed(); n-- {
		a := Action{Do: Do(r.byte())}
		switch a.Do {
		case Get, Remove:
			a.Key = r.shared()
		case Put:
			a.Key, a.Value, a.Session = r.shared(), r.shared(), r.number()
		case RemoveSpan:
			a.Span, a.Limit = Span{r.shared(), r.shared()}, r.number()
		default:
			r.refuse("an unknown action")
		}
		actions = append(actions, a)
	}
	return actions
}

// spans reports whether the transaction has an action on a range of keys.
func (t *Transaction) spans() bool {
	for _, actions := range [...][]Action{t.Then, t.Else} {
		for _, a := range actions {
			if a.Do == RemoveSpan {
				return true
			}
		}
	}
	return false
}

// An Outcome is the result of a transaction. It is encoded in the Value of its Result.
type Outcome struct {
	Held    bool   // all comparisons held, so Then was executed instead of Else
	Actions []Done // one per executed action, in order
}

// Done is the result of one action.
type Done struct {
	Do  Do
	Key string // set for Get, Put and Remove
	// Value is the value that a Get read, and Revision is its revision, or 0 if the key is absent. For a Put, Revision
	// is the transaction's index.
	Value    string
	Revision uint64
	Removed  uint64 // how many keys a Remove or a RemoveSpan has removed
	More     bool   // a RemoveSpan reached its limit, and keys remain
}

// Encode encodes the outcome for the Value of a Result.
func (o Outcome) Encode() string {
	size := 1 + binary.MaxVarintLen32
	for _, d := range o.Actions {
		size += 16 + len(d.Key) + len(d.Value)
	}
	data := append(make([]byte, 0, size), flag(o.Held))
	data = binary.AppendUvarint(data, uint64(len(o.Actions)))
	for _, d := range o.Actions {
		data = appendText(appendText(append(data, byte(d.Do)), d.Key), d.Value)
		data = binary.AppendUvarint(binary.AppendUvarint(data, d.Revision), d.Removed)
		data = append(data, flag(d.More))
	}
	return textOf(data)
}

// DecodeOutcome decodes the Value of a transaction's Result. Errors wrap ErrDamaged.
func DecodeOutcome(value string) (o Outcome, err error) {
	in := textReader(value)
	o.Held = in.flag()
	for n := in.count(); n > 0 && !in.failed(); n-- {
		o.Actions = append(o.Actions, Done{Do(in.byte()), in.shared(), in.shared(), in.number(), in.number(), in.flag()})
	}
	return o, in.end()
}

func flag(b bool) byte {
	if b {
		return 1
	}
	return 0
}

// textReader returns a reader for text, without copying it.
func textReader(text string) reader {
	return reader{data: unsafe.Slice(unsafe.StringData(text), len(text))}
}

func (r *reader) byte() byte {
	if b := r.bytes(1); len(b) == 1 {
		return b[0]
	}
	return 0
}

func (r *reader) flag() bool {
	b := r.byte()
	if b > 1 {
		r.refuse("an invalid boolean")
	}
	return b == 1
}

// count reads the number of elements that follow. Each takes at least one byte, so the count cannot exceed the
// remaining data.
func (r *reader) count() uint64 {
	n := r.number()
	if n > uint64(len(r.data)) {
		r.short = true
		return 0
	}
	return n
}

// end returns an error if decoding failed or data is left over.
func (r *reader) end() error {
	switch {
	case r.short:
		return fmt.Errorf("%w: it is truncated", ErrDamaged)
	case r.fault != "":
		return fmt.Errorf("%w: %s", ErrDamaged, r.fault)
	case len(r.data) > 0:
		return fmt.Errorf("%w: %d bytes too many", ErrDamaged, len(r.data))
	}
	return nil
}

// alone copies s, so that it does not keep a larger buffer in memory.
func alone(s string) string { return strings.Clone(s) }

// DecodeTransaction is the inverse of Transaction.Encode. Errors wrap ErrDamaged.
func DecodeTransaction(value string) (Transaction, error) {
	in := textReader(value)
	t := in.transaction()
	return *t, in.end()
}
