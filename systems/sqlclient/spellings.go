package sqlclient

import (
	"fmt"

	"coup/workload/sqlspec"
)

// An action is what a spelling does to its row.
type action int

const (
	readRow    action = iota // of a list or an item
	readItem                 // like readRow, for an item only
	findItem                 // like readRow, but it reveals only whether the row exists
	appendList               // creates the row if it does not exist
	insertItem
	deleteItem
)

// A spelling is one way to perform an action. All those of an action are equivalent in a correct database.
type spelling struct {
	name     string
	kind     string   // empty if every run uses it
	also     string   // a second kind to which it belongs, if any
	protocol Protocol // empty for both
	action   action
	weight   int // in the broad mix; with 0, only narrow mixes use it
	// predicate means that it relies on a row count or a conflict; see Config.judgesPredicates.
	predicate bool
	// alone means that it must be the only action of its transaction.
	alone bool
	// writes means that it cannot be part of a read-only transaction, although it changes no content.
	writes bool
	// do returns the rows that a read found, or the number of rows that a write changed.
	do func(t *transaction, r row) result
}

// on returns the name of the form in which the spelling accesses a table.
func (s spelling) on(table string) string { return s.name + " on " + table }

// A row is the target of an action, with the path by which to find it.
type row struct {
	key, table, content string
	from, where         string
	suffix              string // see path.suffix
	element             string // to append
}

func (r row) newList(v string) string {
	return fmt.Sprintf("INSERT INTO @lists (k, id, v) VALUES (%s, %s, %s)", text(r.key), number(idOf(r.key)), text(v))
}

func (r row) newItem() string {
	id := idOf(r.key)
	return "@items " + itemValues(r.key, id, idOf(sqlspec.Group(r.key)), id%parents)
}

// appended returns the assignments of an append. Some also change an indexed column, which makes new index entries.
func (t *transaction) appended(r row, table string) string {
	set := fmt.Sprintf("v = concat(%sv, %s)", table, text(","+r.element))
	if t.random.IntN(3) == 0 {
		set += ", n = " + table + "n + 1"
	}
	return set
}

// orCreate completes an append whose update found no row. A duplicate key then only means that it lost a race.
func (t *transaction) orCreate(r row, updated result) result {
	if updated.count > 0 {
		return updated
	}
	if t.random.IntN(2) == 0 { // the read would otherwise always protect the insert
		t.requireAbsent(r)
	}
	return t.do("%s", r.newList(r.element))
}

// undone runs a statement in a savepoint, and rolls it back.
func (t *transaction) undone(statement string, arguments ...any) result {
	t.do("SAVEPOINT undone")
	r := t.do(statement, arguments...)
	t.do("ROLLBACK TO SAVEPOINT undone")
	return r
}

// found returns the result of a read that matched count rows.
func (r row) found(count int64) (rows result) {
	for range min(count, 2) {
		rows.rows = append(rows.rows, []string{r.key})
	}
	return rows
}

func selectRow(t *transaction, r row) result { return t.selectWith(r, r.suffix) }

func (t *transaction) selectWith(r row, clause string) result {
	return t.do("SELECT %s FROM %s WHERE %s%s", r.content, r.from, r.where, clause)
}

func (t *transaction) deleteRow(r row) string {
	return t.either("DELETE FROM ", "DELETE @"+r.table+" FROM ") + r.from + " WHERE " + r.where
}

func insertRow(t *transaction, r row) result { return t.do("INSERT INTO %s", r.newItem()) }

func (t *transaction) insertOrIgnore(r row) string {
	return t.either("INSERT INTO "+r.newItem()+" ON CONFLICT (k) DO NOTHING", "INSERT IGNORE INTO "+r.newItem())
}

// findByConflict returns a spelling that tries to insert the item. A conflict shows that it exists. Success shows less,
// because the row may have been deleted after the snapshot, so an ordinary read follows.
func findByConflict(statement func(*transaction, row) string) func(*transaction, row) result {
	return func(t *transaction, r row) result {
		t.do("SAVEPOINT tried")
		if t.do("%s", statement(t, r)).count == 0 {
			t.do("RELEASE SAVEPOINT tried")
			return r.found(1)
		}
		t.do("ROLLBACK TO SAVEPOINT tried")
		return selectRow(t, r)
	}
}

var spellings = []spelling{
	{name: "select", action: readRow, weight: 6, do: selectRow},
	{name: "join", kind: sqlspec.Join, action: readRow, weight: 2, do: func(t *transaction, r row) result {
		return t.do("SELECT %s FROM (SELECT 1 AS one FROM @meta WHERE name = '%s') m JOIN %s ON %s", r.content,
			metaComplete, r.from, r.where)
	}},
	{name: "common table expression", kind: sqlspec.Subquery, action: readRow, weight: 1,
		do: func(t *transaction, r row) result {
			return t.do("WITH found AS %s(SELECT %s FROM %s WHERE %s) SELECT * FROM found", t.either("MATERIALIZED ", ""),
				r.content, r.from, r.where)
		}},
	{name: "cursor", kind: sqlspec.Cursor, protocol: PostgreSQL, action: readRow, weight: 1,
		do: func(t *transaction, r row) result {
			t.do("DECLARE c SCROLL CURSOR FOR SELECT %s FROM %s WHERE %s", r.content, r.from, r.where)
			defer t.do("CLOSE c")
			if t.random.IntN(2) == 0 {
				return t.do("FETCH ALL c")
			}
			return t.do("MOVE ALL c; FETCH BACKWARD ALL c")
		}},
	{name: "select by address", kind: sqlspec.TIDScan, protocol: PostgreSQL, action: readRow, predicate: true,
		do: selectByAddress},
	{name: "select for update", kind: sqlspec.LockingRead, action: readRow, weight: 1, writes: true,
		do: func(t *transaction, r row) result { return t.selectWith(r, " FOR UPDATE") }},
	{name: "select for share", kind: sqlspec.LockingRead, action: readRow, weight: 1, writes: true,
		do: func(t *transaction, r row) result {
			return t.selectWith(r, t.either(" FOR SHARE", " LOCK IN SHARE MODE"))
		}},
	{name: "select for key share", kind: sqlspec.LockingRead, protocol: PostgreSQL, action: readRow, weight: 1,
		writes: true,
		do:     func(t *transaction, r row) result { return t.selectWith(r, " FOR KEY SHARE") }},
	{name: "select for no key update", kind: sqlspec.LockingRead, protocol: PostgreSQL, action: readRow, writes: true,
		do: func(t *transaction, r row) result { return t.selectWith(r, " FOR NO KEY UPDATE") }},
	{name: "select in a savepoint that is undone", kind: sqlspec.Savepoint, protocol: PostgreSQL, action: readRow,
		weight: 1,
		do: func(t *transaction, r row) result {
			return t.undone("SELECT %s FROM %s WHERE %s", r.content, r.from, r.where)
		}},
	{name: "update returning", kind: sqlspec.RowCount, protocol: PostgreSQL, action: readRow, weight: 1, writes: true,
		predicate: true, do: func(t *transaction, r row) result {
			return t.record(r, incremented,
				t.do("UPDATE %s SET n = n + 1 WHERE %s RETURNING %s", r.from, r.where, r.content))
		}},

	{name: "select of a large value", kind: sqlspec.LargeValue, action: readItem, weight: 3, do: selectPayload},
	{name: "count of an update of a large value", kind: sqlspec.RowCount, also: sqlspec.LargeValue,
		action: findItem, weight: 1,
		writes: true, predicate: true, do: togglePayload},
	{name: "count of an update", kind: sqlspec.RowCount, action: findItem, weight: 1, writes: true, predicate: true,
		do: func(t *transaction, r row) result {
			return r.found(t.record(r, incremented, t.do("UPDATE %s SET n = n + 1 WHERE %s", r.from, r.where)).count)
		}},
	{name: "count of a merge", kind: sqlspec.RowCount, also: sqlspec.Merge, protocol: PostgreSQL, action: findItem,
		weight: 1, writes: true, predicate: true, do: func(t *transaction, r row) result {
			merged := t.do("MERGE INTO @items USING (SELECT 1 AS one) m ON %s WHEN MATCHED AND n < 0 THEN DELETE "+
				"WHEN MATCHED THEN UPDATE SET n = n + 1", r.where)
			return r.found(t.record(r, incremented, merged).count)
		}},
	// InnoDB may release the locks of a statement that is rolled back, and then no longer protects what it has read.
	{name: "count of a delete that is undone", kind: sqlspec.RowCount, protocol: PostgreSQL, action: findItem, weight: 1,
		writes: true, predicate: true,
		do: func(t *transaction, r row) result { return r.found(t.undone("%s", t.deleteRow(r)).count) }},
	{name: "insert that does nothing", kind: sqlspec.ConflictRead, action: findItem, weight: 4, writes: true,
		predicate: true, do: findByConflict((*transaction).insertOrIgnore)},
	{name: "upsert with a false condition", kind: sqlspec.ConflictRead, protocol: PostgreSQL, action: findItem, weight: 2,
		writes: true, predicate: true, do: findByConflict(func(_ *transaction, r row) string {
			return "INSERT INTO " + r.newItem() + " ON CONFLICT (k) DO UPDATE SET n = 0 WHERE items.n < 0"
		})},
	// A unique constraint is checked against the latest state and not the snapshot, so its error may contradict another
	// read of the transaction: see "Serializable Isolation Level" in PostgreSQL's manual.
	{name: "duplicate key error", kind: sqlspec.ConflictRead, action: findItem, weight: 8, writes: true, predicate: true,
		alone: true, do: func(t *transaction, r row) result {
			t.do("SAVEPOINT tried")
			insertRow(t, r)
			exists := t.tolerate(duplicate)
			if t.do("ROLLBACK TO SAVEPOINT tried"); exists {
				return r.found(1)
			}
			return selectRow(t, r)
		}},

	{name: "update or insert", action: appendList, weight: 3, do: func(t *transaction, r row) result {
		return t.orCreate(r, t.do("UPDATE %s SET %s WHERE %s", r.from, t.appended(r, ""), r.where))
	}},
	// "ON CONFLICT DO UPDATE guarantees an atomic INSERT or UPDATE outcome", says PostgreSQL's manual of INSERT. The
	// primary key is the only unique index of lists.
	{name: "upsert", kind: sqlspec.Upsert, action: appendList, weight: 8, do: func(t *transaction, r row) result {
		changed := t.do("%s %s %s", r.newList(r.element), t.either("ON CONFLICT (k) DO UPDATE SET", "ON DUPLICATE KEY UPDATE"),
			t.appended(r, t.either("lists.", "")))
		t.forbidDuplicate(sqlspec.Upsert, sqlspec.DuplicateFromUpsert)
		if !t.postgresql() && changed.count == 2 { // MySQL counts an update twice
			changed.count = 1
		}
		return changed
	}},
	{name: "update with a join", kind: sqlspec.Join, action: appendList, weight: 1, do: func(t *transaction, r row) result {
		const other = "(SELECT 1 AS one FROM @meta WHERE name = '" + metaComplete + "') m"
		return t.orCreate(r, t.do(t.either("UPDATE %[1]s SET %[3]s FROM %[2]s WHERE %[4]s", "UPDATE %s JOIN %s SET %s WHERE %s"),
			r.from, other, t.appended(r, ""), r.where))
	}},
	{name: "merge", kind: sqlspec.Merge, protocol: PostgreSQL, action: appendList, weight: 2,
		do: func(t *transaction, r row) result {
			return t.orCreate(r, t.do("MERGE INTO @lists USING (SELECT 1 AS one) m ON %s WHEN MATCHED THEN UPDATE SET %s "+
				"WHEN NOT MATCHED THEN INSERT (k, id, v) VALUES (%s, %s, %s)", r.where, t.appended(r, ""), text(r.key),
				number(idOf(r.key)), text(r.element)))
		}},
	{name: "update in a common table expression", kind: sqlspec.Subquery, protocol: PostgreSQL, action: appendList,
		weight: 1, do: func(t *transaction, r row) result {
			return t.orCreate(r, t.do("WITH changed AS (UPDATE @lists SET %s WHERE %s RETURNING k) SELECT k FROM changed",
				t.appended(r, ""), r.where))
		}},
	{name: "update at a cursor", kind: sqlspec.Cursor, protocol: PostgreSQL, action: appendList, weight: 1,
		do: func(t *transaction, r row) (changed result) {
			t.do("DECLARE c CURSOR FOR SELECT k FROM @lists WHERE %s FOR UPDATE", r.where)
			if t.do("FETCH c").count > 0 {
				changed = t.do("UPDATE @lists SET %s WHERE CURRENT OF c", t.appended(r, ""))
			}
			t.do("CLOSE c")
			return t.orCreate(r, changed)
		}},
	{name: "lock and overwrite", kind: sqlspec.LockingRead, action: appendList, weight: 1,
		do: func(t *transaction, r row) result {
			old := t.content(r, t.selectWith(r, " FOR UPDATE"))
			if old == "" {
				return t.orCreate(r, result{})
			}
			return t.do("UPDATE %s SET v = %s WHERE %s", r.from, text(old+","+r.element), r.where)
		}},
	{name: "delete and insert", kind: sqlspec.DeleteInsert, action: appendList, weight: 1, predicate: true,
		do: func(t *transaction, r row) result {
			old := t.content(r, t.selectWith(r, " FOR UPDATE"))
			if old == "" {
				return t.orCreate(r, result{})
			}
			t.changedOne(r, t.do("%s", t.deleteRow(r)))
			inserted := t.do("%s", r.newList(old+","+r.element))
			t.forbidDuplicate(sqlspec.DeleteInsert, sqlspec.DuplicateFromReinsert)
			return inserted
		}},
	{name: "replace", kind: sqlspec.DeleteInsert, protocol: MySQL, action: appendList, weight: 1, predicate: true,
		do: func(t *transaction, r row) result {
			old := t.content(r, t.selectWith(r, " FOR UPDATE"))
			if old == "" {
				return t.orCreate(r, result{})
			}
			replaced := t.do("REPLACE%s", r.newList(old + "," + r.element)[len("INSERT"):])
			t.forbidDuplicate(sqlspec.DeleteInsert, sqlspec.DuplicateFromReplace)
			return result{count: replaced.count - 1} // it counts the delete too
		}},

	{name: "insert", action: insertItem, weight: 4, do: insertRow},
	{name: "insert of a large value", kind: sqlspec.LargeValue, action: insertItem, weight: 2, do: insertWithPayload},
	{name: "insert and update of the unique value", kind: sqlspec.SecondaryIndex, action: insertItem, weight: 1,
		do: func(t *transaction, r row) result {
			id, same := idOf(r.key), t.sameKeys
			t.do("INSERT INTO @items %s", itemValues(r.key, t.random.Int64N(maxID), idOf(sqlspec.Group(r.key)), id%parents))
			t.sameKeys = false
			defer func() { t.sameKeys = same }()
			return t.do("UPDATE @items SET id = %s WHERE k = %s", number(id), text(r.key))
		}},
	{name: "insert unless it exists", kind: sqlspec.Upsert, action: insertItem, weight: 2,
		do: func(t *transaction, r row) result { return t.do("%s", t.insertOrIgnore(r)) }},
	{name: "insert from a query", kind: sqlspec.Subquery, action: insertItem, weight: 1,
		do: func(t *transaction, r row) result {
			return t.do("INSERT INTO @items (k, id, grp, parent) SELECT %s, %s, %s, id FROM @parents WHERE id = %s", text(r.key),
				number(idOf(r.key)), number(idOf(sqlspec.Group(r.key))), number(idOf(r.key)%parents))
		}},
	{name: "insert with deferred constraints", kind: sqlspec.Deferred, protocol: PostgreSQL, action: insertItem, weight: 2,
		do: func(t *transaction, r row) result {
			twin := text(r.key + "-twin") // it has the same id, and no parent
			t.do("SET CONSTRAINTS ALL DEFERRED")
			t.do("INSERT INTO @items (k, id, grp, parent) VALUES (%s, %s, 0, -1)", twin, number(idOf(r.key)))
			inserted := insertRow(t, r)
			t.forbidDuplicate(sqlspec.Deferred, sqlspec.DuplicateFromDeferredInsert)
			if t.do("DELETE FROM @items WHERE k = %s", twin); t.random.IntN(2) == 0 {
				t.do("SET CONSTRAINTS ALL IMMEDIATE")
			} else {
				t.deferred = true
			}
			return inserted
		}},

	{name: "delete", action: deleteItem, weight: 4,
		do: func(t *transaction, r row) result { return t.do("%s", t.deleteRow(r)) }},
	{name: "delete with a subquery", kind: sqlspec.Subquery, protocol: PostgreSQL, action: deleteItem, weight: 1,
		do: func(t *transaction, r row) result {
			return t.do("DELETE FROM @items WHERE k IN (SELECT k FROM @items WHERE %s)", r.where)
		}},
	{name: "delete with a join", kind: sqlspec.Join, action: deleteItem, weight: 1, do: func(t *transaction, r row) result {
		return t.do(t.either("DELETE FROM %s USING %s WHERE %s", "DELETE @items FROM %s JOIN %s WHERE %s"), r.from,
			"(SELECT id AS known FROM @parents) p", "known = parent AND "+r.where)
	}},
	{name: "merge that deletes", kind: sqlspec.Merge, protocol: PostgreSQL, action: deleteItem, weight: 1,
		do: func(t *transaction, r row) result {
			return t.do("MERGE INTO @items USING (SELECT 1 AS one) m ON %s WHEN MATCHED THEN DELETE", r.where)
		}},
}
