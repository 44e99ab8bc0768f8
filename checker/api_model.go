package checker

import (
	"time"

	"coup/checker/model"
	"coup/history"
)

// Bank checks transactions that transfer money between accounts. Each transaction must consist of adds that sum to
// zero.
//
// A transaction that reads all accounts of a group that is connected by transfers must find the group's initial total.
// An account without transfers is a group by itself. In addition, each account must behave as a counter, so no
// acknowledged transfer may be lost.
//
// Accounts start at 0, except in a history of history.Transfer operations, whose initial balances are inferred from the
// reads.
func Bank(ops []history.Op) Finding { return model.Bank(ops) }

// Counter checks that counters are linearizable. A counter starts at 0, Add adds a number to it, and Read returns it.
//
// Counter first looks for a read outside the bounds that the additions allow. If there is none, it searches all
// possible states of the counter.
func Counter(ops []history.Op) Finding { return model.Counter(ops) }

// LeftBehind completes the final reads of a run with the writes that produced them and the writes of unknown outcome.
// clock is when the run started, relative to the start of the series.
func LeftBehind(reads []Stored, ops []history.Op, run int, clock time.Duration) (all []Stored) {
	return model.LeftBehind(reads, ops, run, clock)
}

// Durability checks later reads of data that earlier runs left behind. Each must find the value that was last read, or
// one that writes of unknown outcome can have produced from it.
func Durability(evidence Evidence) (finding Finding) { return model.Durability(evidence) }

// Ephemeral checks keys that are tied to a session. Each key belongs to one session, and so to one client. The first
// Write creates the key, and every Write keeps the session alive. The session ends with a Release or by expiring. Until
// then a Read must return the latest value, and afterward it must always find the key absent.
func Ephemeral(ops []history.Op) Finding { return model.Ephemeral(ops) }

// IDs checks that all IDs that Generate returned are distinct, across all keys.
func IDs(ops []history.Op) Finding { return model.IDs(ops) }

// Lock checks the mutual exclusion of Acquire and Release operations. A client whose release succeeds has held the lock
// until then, so no other client can have acquired it in between. Without a successful release, the client's lease may
// have expired at any time.
//
// If a successful Acquire returns a number, that is a fencing token, and every later Acquire must return a higher one.
// A lock without tokens does not expire: it is held forever unless its holder tries to release it.
func Lock(ops []history.Op) Finding { return model.Lock(ops) }

// Log checks that append-only logs are linearizable. Append adds an entry, and Read returns all entries as a List. Each
// read must return the log as of some moment during the read, and all reads must agree on the order.
func Log(ops []history.Op) Finding { return model.Log(ops) }

// Queue checks that FIFO queues are linearizable. Enqueue adds an element at the tail, and Dequeue removes the head. A
// successful Dequeue without a value found the queue empty.
//
// It suffices to check three conditions (Henzinger, Sezgin and Vafeiadis, "Aspect-Oriented Linearizability Proofs",
// 2013):
//
//   - Every element is dequeued at most once, and not before it was enqueued.
//   - No element is dequeued before one that was certainly ahead of it.
//   - No queue is found empty while it certainly held an element.
//
// A dequeue of unknown outcome may have removed one element that no other dequeue returned. Queue matches the earliest
// such dequeue with the earliest such element. If that assignment does not explain the history, no other does.
func Queue(ops []history.Op) Finding { return model.Queue(ops) }

// A Model is a data type against which a history can be checked.
//
// See [model.Model] for details.
type Model = model.Model

// Register is the model that [Linearizability] checks.
const Register = model.Register

// Models returns all models.
func Models() []Model { return model.Models() }

// Does returns the operation types of the named model, or those of registers if there is no such model.
func Does(name string) []history.F { return model.Does(name) }

// ModelProperties are what code other than a model's own checker needs to know about it.
//
// See [model.Properties] for details.
type ModelProperties = model.Properties

// PropertiesOf returns the properties of the named model, or none if there is no such model.
func PropertiesOf(name string) ModelProperties { return model.PropertiesOf(name) }

// CanCheck returns an error if the named model does not exist or does not support all of the operations.
func CanCheck(name string, ops []history.Op) error { return model.CanCheck(name, ops) }

// CanJudge is the former name of CanCheck.
//
// Deprecated: Use CanCheck.
func CanJudge(name string, ops []history.Op) error { return CanCheck(name, ops) }

// Registers checks that transactions that read and write several registers are strictly serializable. This requires a
// search, which may exceed its budget.
func Registers(ops []history.Op) Finding { return model.Registers(ops) }

// Texts checks that string registers, which also support Append, are linearizable. This requires a search, which may
// exceed its budget.
func Texts(ops []history.Op) Finding { return model.Texts(ops) }

// Set checks that grow-only sets are linearizable. Add inserts an element, and Read returns all elements as a List.
// Each read must return the set as of some moment during the read. The running time grows with the total size of all
// reads.
func Set(ops []history.Op) Finding { return model.Set(ops) }

// Transactions is the model that checks transactions against an isolation level.
const Transactions = model.Transactions

// Watch checks the changes that watchers of registers received.
//
// A Watch operation's In is the first revision requested, or nil for any. Its result is a List of changes, each a List
// of a revision and a value (nil for a deletion). Its Revision is the last one that the response covers, and defaults
// to that of the last change.
//
// Revisions must increase in the order in which changes take effect. A response must contain every change in the range
// that it covers, exactly once and in order, and no change that had not yet been made. The revisions that reads report
// are checked too.
func Watch(ops []history.Op) Finding { return model.Watch(ops) }

// CanBegin returns an error if objects of the named model cannot have first as their initial value.
func CanBegin(name string, first history.Value) error { return model.CanBegin(name, first) }
