package sqlspec

// A Code identifies the rule that a [Finding] violates. Codes are stored, so their values never change.
type Code string

// The codes.
const (
	SeveralRows                 Code = "several-rows"
	WrongRow                    Code = "wrong-row"
	NotAList                    Code = "not-a-list"
	MissedRow                   Code = "missed-row"
	MissedOwnWrite              Code = "missed-own-write"
	ScanWrongRow                Code = "scan-wrong-row"
	ScanRowTwice                Code = "scan-row-twice"
	ScanHalfTransaction         Code = "scan-half-transaction"
	WrongCount                  Code = "wrong-count"
	RowNotRestored              Code = "row-not-restored"
	StatementFailed             Code = "statement-failed"
	AuditFailed                 Code = "audit-failed"
	SchemaChangeFailed          Code = "schema-change-failed"
	DuplicateFromCommit         Code = "duplicate-from-commit"
	DuplicateFromNoInsert       Code = "duplicate-from-no-insert"
	DuplicateFromOnlyInsert     Code = "duplicate-from-only-insert"
	DuplicateFromRemoval        Code = "duplicate-from-removal"
	DuplicateFromUpsert         Code = "duplicate-from-upsert"
	DuplicateFromReinsert       Code = "duplicate-from-reinsert"
	DuplicateFromReplace        Code = "duplicate-from-replace"
	DuplicateFromDeferredInsert Code = "duplicate-from-deferred-insert"
	HalfTransaction             Code = "half-transaction"
	HalfRewrite                 Code = "half-rewrite"
	HalfSchemaChange            Code = "half-schema-change"
	ConstantChanged             Code = "constant-changed"
	SchemaChangeLost            Code = "schema-change-lost"
	UncommittedRow              Code = "uncommitted-row"
	ConstraintViolated          Code = "constraint-violated"
	IndexMissing                Code = "index-missing"
	IndexDisagrees              Code = "index-disagrees"
	CheckTableFailed            Code = "check-table-failed"
	AmcheckFailed               Code = "amcheck-failed"
	NotEnforced                 Code = "not-enforced"
	InsertNotUndone             Code = "insert-not-undone"
	ReplicasDiffer              Code = "replicas-differ"
	UniqueValueTwice            Code = "unique-value-twice"
	LargeValueChanged           Code = "large-value-changed"
	OutOfOrder                  Code = "out-of-order"
	WrongAddress                Code = "wrong-address"
	ChangeAlteredRows           Code = "change-altered-rows"
	WrongIncrements             Code = "wrong-increments"
)

// signatures holds the text from which the signature of each code is derived, with %s for the subject. Users store
// signatures, so these texts never change either.
var signatures = map[Code]string{
	SeveralRows:                 "a read found several rows for one primary key",
	WrongRow:                    "a read returned a row that does not match its condition",
	NotAList:                    "a read returned a value that is not a list",
	MissedRow:                   "a write or locking read missed a row that its transaction can read",
	MissedOwnWrite:              "a transaction did not see its own write",
	ScanWrongRow:                "a scan returned a row that does not match its condition",
	ScanRowTwice:                "a scan returned a row twice",
	ScanHalfTransaction:         "a scan found only half of a transaction",
	WrongCount:                  "a write of one row reported another count",
	RowNotRestored:              "a rollback to a savepoint did not restore a deleted row",
	StatementFailed:             "a valid statement failed: %s",
	AuditFailed:                 "an audit failed: %s",
	SchemaChangeFailed:          "a schema change failed: %s",
	DuplicateFromCommit:         "a commit failed with a duplicate key",
	DuplicateFromNoInsert:       "a statement that adds no key failed with a duplicate key",
	DuplicateFromOnlyInsert:     "the only insert of a key failed with a duplicate key",
	DuplicateFromRemoval:        "the record of a row's only delete failed with a duplicate key",
	DuplicateFromUpsert:         "an upsert failed with a duplicate key",
	DuplicateFromReinsert:       "an insert after a delete of its row failed with a duplicate key",
	DuplicateFromReplace:        "a replace failed with a duplicate key",
	DuplicateFromDeferredInsert: "an insert under a deferred constraint failed with a duplicate key",
	HalfTransaction:             "an audit found only half of a transaction",
	HalfRewrite:                 "an audit found a half-applied schema change of %s",
	HalfSchemaChange:            "an audit found a half-applied schema change",
	ConstantChanged:             "an audit found that a constant table has changed",
	SchemaChangeLost:            "an audit found that an acknowledged change of %s is missing",
	UncommittedRow:              "an audit found a row that nobody committed",
	ConstraintViolated:          "an audit found a violated constraint",
	IndexMissing:                "an audit found that the %s is missing or invalid",
	IndexDisagrees:              "an audit found that the %s disagrees with its table",
	CheckTableFailed:            "an audit found that CHECK TABLE reports corruption",
	AmcheckFailed:               "an audit found that amcheck reports corruption",
	NotEnforced:                 "an audit found that %s is not enforced",
	InsertNotUndone:             "an audit found that a rollback did not undo an insert",
	ReplicasDiffer:              "replicas at rest differ",
	UniqueValueTwice:            "an audit found two rows with one unique value",
	LargeValueChanged:           "a large value is not the one that was written",
	OutOfOrder:                  "the %s returned rows out of order",
	WrongAddress:                "a read returned an address at which its row does not exist",
	ChangeAlteredRows:           "maintenance within a transaction lost or changed its rows",
	WrongIncrements:             "an audit found that an increment was lost or repeated",
}
