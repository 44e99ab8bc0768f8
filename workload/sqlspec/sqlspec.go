// Package sqlspec holds the conventions that the workload sql shares with its client. It imports no driver.
//
// The workload sends ordinary transactions on lists, so that every checker of those applies. A key without a slash is a
// list of any length. A key such as k3/7 is an item: a row that is inserted at most once and deleted at most once. The
// history shows it as a list too, which is [Inserted] while the row exists and [Inserted, Deleted] afterward. The
// versions of an item thus have a known order, and a statement that only reveals whether the row exists is a read.
package sqlspec

import (
	"strconv"
	"strings"
)

// Workload is the name of the workload.
const Workload = "sql"

// The elements of an item.
const (
	Inserted = 1
	Deleted  = 2
)

// Group returns the prefix that an item shares with the others of its group, including the slash, or "" for a list.
func Group(key string) string { return key[:strings.LastIndexByte(key, '/')+1] }

// rivalMark separates the name of a unique value from the number of an item that competes for it.
const rivalMark = "-rival"

// Rival returns the key of one of several items that have the same unique value, so that at most one of their inserts
// may commit. Rivals are never deleted.
func Rival(item string, n int) string { return item + rivalMark + strconv.Itoa(n) }

// Contested returns the argument of [Rival] for a rival, and any other key unchanged.
func Contested(key string) (item string, isRival bool) {
	group := Group(key)
	if name, _, found := strings.Cut(key[len(group):], rivalMark); found && group != "" {
		return group + name, true
	}
	return key, false
}

// The classes of the empty transactions that ask the client for a check of its own.
const (
	// Audit checks the indexes, the constraints and the schema of one node.
	Audit = "audit"
	// Comparison checks that all nodes hold the same rows. It is sent only when no client writes.
	Comparison = "comparison of replicas"
)

// The kinds of statements and access paths that a run can do without.
const (
	Upsert       = "upsert"
	Merge        = "merge"
	Join         = "join"
	Subquery     = "subquery"
	Cursor       = "cursor"
	LockingRead  = "locking-read"
	DeleteInsert = "delete-insert"
	RowCount     = "row-count"
	ConflictRead = "conflict-read"
	Savepoint    = "savepoint"
	Prepared     = "prepared"
	Deferred     = "deferred"
	InlineDDL    = "inline-ddl"
	LargeValue   = "large-value"

	SecondaryIndex = "secondary-index"
	SpecialIndex   = "special-index"
	TableScan      = "table-scan"
	RangeScan      = "range-scan"
	TIDScan        = "tid-scan"
)

// Kinds returns all of those kinds.
func Kinds() []string {
	return []string{Upsert, Merge, Join, Subquery, Cursor, LockingRead, DeleteInsert, RowCount, ConflictRead, Savepoint,
		Prepared, Deferred, InlineDDL, SecondaryIndex, SpecialIndex, TableScan, LargeValue, RangeScan, TIDScan}
}
