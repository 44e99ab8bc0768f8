package history

import "slices"

// F is what an operation does.
type F string

// The operations on registers.
const (
	Read  F = "read"
	Write F = "write"
	CAS   F = "cas"
	// Delete makes the key absent. It also succeeds if the key is absent already.
	Delete F = "delete"
)

// The operations on other objects. Read reads these, too: a set, a log or a counter.
const (
	Add      F = "add"      // puts an element into a set, or adds a number to a counter
	Append   F = "append"   // puts an entry at the end of a log
	Enqueue  F = "enqueue"  // puts an element at the end of a queue
	Dequeue  F = "dequeue"  // takes the first element of a queue; an OK without a value found it empty
	Acquire  F = "acquire"  // takes a lock; the value of the OK is its fencing token, if it has one
	Release  F = "release"  // gives a lock back
	Generate F = "generate" // makes an id that no other Generate was or will be given
	Watch    F = "watch"    // reports the changes of a key since a revision: a List of Pairs, revision and value
	Transfer F = "transfer" // moves an amount between accounts: a List of Lists such as ["from",0], for "to" and "amount", too
	Txn      F = "txn"      // reads and writes several registers at once: a List of Lists such as ["write","x",1]
)

// Operation is what everybody must know of an operation who does not carry it out or judge it: how it is written,
// counted and shown, and what the loss of its answer means.
type Operation struct {
	F     F
	Names []string // further ones, as other suites have it
	takes takes
	// Answers: its OK carries a value of its own, and not the one that was asked.
	Answers bool
	// Changes: it may change the object, so that its outcome is unknown without an answer.
	Changes bool
	// Register: the value that it found or left is all that the key holds, and its revision is that value's.
	Register bool
	// Final: after a run, it shows what became of the object.
	Final bool
}

// takes are the kinds of values that can be asked of an operation.
type takes int

const (
	nothing takes = 1 << iota
	scalar        // an Int or a Text
	list          // a List
	change        // a Pair or a Change
)

// table has all operations, in the order in which reports show them.
var table = []Operation{
	{F: Read, Names: []string{"get", "r"}, takes: nothing, Answers: true, Register: true, Final: true},
	{F: Write, Names: []string{"put", "set", "w"}, takes: scalar, Changes: true, Register: true},
	{F: CAS, takes: change, Changes: true, Register: true},
	{F: Delete, takes: nothing, Changes: true, Register: true},
	{F: Add, Names: []string{"increment", "inc"}, takes: scalar | list, Changes: true},
	{F: Append, takes: scalar | list, Changes: true},
	{F: Enqueue, Names: []string{"push"}, takes: scalar | list, Changes: true},
	{F: Dequeue, Names: []string{"pop"}, takes: nothing, Answers: true, Changes: true, Final: true},
	{F: Acquire, Names: []string{"lock"}, takes: nothing, Answers: true, Changes: true, Final: true},
	{F: Release, Names: []string{"unlock"}, takes: nothing | scalar, Changes: true},
	{F: Generate, takes: nothing, Answers: true, Changes: true, Final: true},
	{F: Watch, takes: nothing | scalar, Answers: true},
	{F: Transfer, takes: list, Changes: true},
	{F: Txn, takes: list, Answers: true, Changes: true},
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

// Operations are all that there are, in the order in which tables show them.
func Operations() []Operation { return slices.Clone(table) }

// row is what is known of the operation: nothing of one that does not exist.
func (f F) row() *Operation {
	if o := byName[string(f)]; o != nil && o.F == f {
		return o
	}
	return new(Operation)
}

// Answers reports whether the OK of an operation carries a value of its own, and not the one that was asked.
func (f F) Answers() bool { return f.row().Answers }

// Changes reports whether an operation may change its object. Without an answer, the outcome of one that does not is
// that it did nothing.
func (f F) Changes() bool { return f.row().Changes }

// OfRegister reports whether an operation finds or leaves all that its key holds.
func (f F) OfRegister() bool { return f.row().Register }

// Final reports whether an operation shows, after a run, what became of its object.
func (f F) Final() bool { return f.row().Final }

// known reports whether there is such an operation.
func (f F) known() bool { return f.row().F != "" }

// fits reports whether a value can be asked of an operation.
func fits(f F, v Value) bool {
	var kind takes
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

// function is the operation of a name, as any suite has it. One that does not exist keeps its name.
func function(name string) F {
	if o := byName[name]; o != nil {
		return o.F
	}
	return F(name)
}
