package history

import "slices"

// An F is the type of an operation, such as a read or a write. It corresponds to :f in Jepsen.
type F string

// The operations on registers.
const (
	Read  F = "read"
	Write F = "write"
	CAS   F = "cas"
	// Delete removes the key. It succeeds even if the key is already absent.
	Delete F = "delete"
)

// The operations on other objects. Read also applies to sets, logs and counters.
const (
	Add      F = "add"      // adds an element to a set, or a number to a counter
	Append   F = "append"   // appends an entry to a log
	Enqueue  F = "enqueue"  // adds an element to the tail of a queue
	Dequeue  F = "dequeue"  // removes the head of a queue; an OK without a value means that it was empty
	Drain    F = "drain"    // dequeues until the queue is empty, and returns the elements as a List
	Acquire  F = "acquire"  // acquires a lock; the value of the OK is its fencing token, if any
	Release  F = "release"  // releases a lock
	Generate F = "generate" // generates an ID that no other Generate returns
	Watch    F = "watch"    // returns a key's changes since a revision, as a List of [revision, value] pairs
	Transfer F = "transfer" // moves money between accounts; a List of "from", "to" and "amount" entries, like ["from",0]
	Txn      F = "txn"      // accesses several keys atomically; a List of Lists such as ["write","x",1]
)

// The operations on a store that keeps the old versions of its keys, and numbers all changes with one counter.
const (
	ReadAt         F = "read-at"           // returns the value that a key had at a revision
	ReadAtAndWrite F = "read-at-and-write" // a transaction of a ReadAt and a Write; a List of the revision and the value
	WatchStream    F = "watch-stream"      // opens watches of a key on one stream, and reads it; see StreamRequest
	Compact        F = "compact"           // lets the store discard the revisions below a given one, for all keys
)

// The operations on a log with limited retention. Read returns a List of [revision, value] pairs.
const (
	Publish F = "publish" // appends an entry, and reports its position as the revision
	Trim    F = "trim"    // removes the entries below a revision
	Purge   F = "purge"   // removes all entries
)

// An Operation describes a type of operation for code that neither executes nor checks it. It determines how the
// operation is parsed, counted and displayed, and what a lost response means.
type Operation struct {
	F     F
	Names []string // aliases that other test suites use
	takes argumentTypes
	// Answers is true if the OK event carries a result, instead of repeating the argument.
	Answers bool
	// Changes is true if the operation may modify the object, so that its outcome is unknown if there is no response.
	Changes bool
	// Register is true if the value read or written is the key's entire content, and the revision belongs to this
	// value.
	Register bool
	// Final is true if the operation can be used after a run to observe the object's final state.
	Final bool
}

// argumentTypes is the set of argument types that an operation accepts.
type argumentTypes int

const (
	nothing argumentTypes = 1 << iota
	scalar                // an Int or a Text
	list                  // a List
	change                // a Pair or a Change
)

// table lists all operations, in the order in which reports show them. F.row knows the first three positions.
var table = []Operation{
	{F: Read, Names: []string{"get", "r", "final-read"}, takes: nothing, Answers: true, Register: true, Final: true},
	{F: Write, Names: []string{"put", "set", "w"}, takes: scalar | list, Changes: true, Register: true},
	{F: CAS, takes: change, Changes: true, Register: true},
	{F: Delete, takes: nothing, Changes: true, Register: true},
	{F: Add, Names: []string{"increment", "inc", "incr"}, takes: scalar | list, Changes: true},
	{F: Append, takes: scalar | list, Changes: true},
	{F: Enqueue, Names: []string{"push"}, takes: scalar | list, Changes: true},
	{F: Dequeue, Names: []string{"pop"}, takes: nothing, Answers: true, Changes: true, Final: true},
	{F: Drain, takes: nothing, Answers: true, Changes: true},
	{F: Acquire, Names: []string{"lock"}, takes: nothing, Answers: true, Changes: true, Final: true},
	{F: Release, Names: []string{"unlock"}, takes: nothing | scalar, Changes: true},
	{F: Generate, takes: nothing, Answers: true, Changes: true, Final: true},
	{F: Watch, takes: nothing | scalar, Answers: true},
	{F: Transfer, takes: list, Changes: true},
	{F: Txn, takes: list, Answers: true, Changes: true},
	{F: ReadAt, takes: scalar, Answers: true},
	{F: ReadAtAndWrite, takes: list, Answers: true, Changes: true},
	{F: WatchStream, takes: list, Answers: true},
	{F: Compact, takes: scalar, Changes: true},
	{F: Publish, takes: scalar, Changes: true},
	{F: Trim, takes: scalar, Changes: true},
	{F: Purge, takes: nothing, Changes: true},
}

var byName = func() map[string]*Operation {
	names := make(map[string]*Operation)
	for i := range table {
		o := &table[i]
		for _, name := range append([]string{string(o.F)}, o.Names...) {
			names[name] = o
		}
	}
	return names
}()

// Operations returns all types of operations, in the order in which reports show them.
func Operations() []Operation { return slices.Concat(table, definedOperations()) }

// row returns the table entry for f, or an empty entry if f is unknown.
func (f F) row() *Operation {
	switch f { // checkers ask several times for each event, and these are the most frequent
	case Read:
		return &table[0]
	case Write:
		return &table[1]
	case CAS:
		return &table[2]
	}
	if o := byName[string(f)]; o != nil && o.F == f {
		return o
	}
	if f.Workload() != "" {
		return f.qualifiedRow()
	}
	return new(Operation)
}

// HasResult reports whether the operation's OK event carries a result, instead of repeating the argument.
func (f F) HasResult() bool { return f.row().Answers }

// Changes reports whether the operation may modify its object. An operation that does not is known to have had no
// effect even if there is no response.
func (f F) Changes() bool { return f.row().Changes }

// OfRegister reports whether the operation reads or replaces the entire content of its key.
func (f F) OfRegister() bool { return f.row().Register }

// Final reports whether the operation can be used after a run to observe its object's final state.
func (f F) Final() bool { return f.row().Final }

// known reports whether f is a defined operation.
func (f F) known() bool { return f.row().F != "" }

// fits reports whether v is a valid argument for f.
func fits(f F, v Value) bool {
	var kind argumentTypes
	switch v.(type) {
	case nil:
		kind = nothing
	case Int, Text:
		kind = scalar
	case List:
		kind = list
	case Pair, Change:
		kind = change
	}
	return f.row().takes&kind != 0
}

// function resolves a name or an alias to its operation. An unknown name is returned unchanged.
func function(name string) F {
	if o := byName[name]; o != nil {
		return o.F
	}
	return F(name)
}
