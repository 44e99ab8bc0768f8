package sqlclient

import (
	"fmt"
	"slices"

	"coup/workload/sqlspec"
)

// A violation is a statement that a constraint must reject, after others that it must accept.
type violation struct {
	constraint string // is part of a signature
	exists     bool
	valid      []string
	invalid    string
}

// violations returns the ways to violate each constraint with rows that are named after key. Servers check inserts and
// updates in separate code, so both are tried. NOT NULL has no update, because MySQL then stores a default unless its
// mode is strict.
func (a *audit) violations(key string) []violation {
	item, other := key+"/1", key+"/2"
	id, group := idOf(item), idOf(key+"/")
	insert := func(key string, id, parent int64) string {
		return "INSERT INTO @items " + itemValues(key, id, group, parent)
	}
	update := func(key, column string, value int64) string {
		return fmt.Sprintf("UPDATE @items SET %s = %d WHERE k = %s", column, value, text(key))
	}
	deferred := func(statement string) string {
		return "SET CONSTRAINTS ALL DEFERRED; " + statement + "; SET CONSTRAINTS ALL IMMEDIATE"
	}
	list, removal := row{key: key}.newList("1"), fmt.Sprintf("INSERT INTO @removed VALUES (%d, '%s')", group, item)
	one := []string{insert(item, id, 0)}
	unique, foreign, check := a.features.has["items_unique"], a.features.has[foreignKey], a.features.has[checkConstraint]
	defers := slices.ContainsFunc(a.features.spellings, func(s spelling) bool { return s.kind == sqlspec.Deferred })
	return []violation{
		{"the primary key of lists", true, []string{list}, list},
		{"the primary key of items", true, one, insert(item, id+1, 0)},
		{"the primary key of removed", true, []string{removal}, removal},
		{"NOT NULL", true, nil, fmt.Sprintf("INSERT INTO @lists (k, id, v) VALUES ('%s', %d, NULL)", key, id)},
		{"a unique constraint", unique, one, insert(other, id, 0)},
		{"a unique constraint", unique, []string{one[0], insert(other, id+1, 0)}, update(other, "id", id)},
		{"a foreign key", foreign, one, insert(other, id+1, parents)},
		{"a foreign key", foreign, one, update(item, "parent", parents)},
		{"a deferred unique constraint", defers && unique, one, deferred(insert(other, id, 0))},
		{"a deferred foreign key", defers && foreign, one, deferred(insert(other, id+1, parents))},
		{"a check constraint", check, one, update(item, "n", -1)},
		{"a check constraint", check, nil,
			fmt.Sprintf("INSERT INTO @items (k, id, grp, parent, n) VALUES ('%s', %d, %d, 0, -1)", item, id, group)},
	}
}

// checkEnforcement tries to violate each constraint, in transactions that it rolls back.
func (a *audit) checkEnforcement() {
	key := fmt.Sprint("audit-", a.random.Int64())
	if !a.checkRollback(key) { // the invalid rows would stay
		return
	}
	for _, v := range a.violations(key) {
		if !v.exists || a.err != nil {
			continue
		}
		a.do("%s", a.either("BEGIN", "START TRANSACTION"))
		for _, statement := range v.valid {
			a.do("%s", statement)
		}
		if a.err == nil {
			if a.do("%s", v.invalid); !a.tolerate(duplicate, violated) {
				a.impossible(finding{Code: sqlspec.NotEnforced, Subject: v.constraint}, "")
			}
		}
		if a.err == nil {
			a.rollBack()
		}
	}
}

// checkRollback reports whether ROLLBACK undoes an insert. The workload cannot show that: it rolls back only after an
// error, by which PostgreSQL has aborted the transaction already.
func (a *audit) checkRollback(key string) bool {
	a.do("%s", a.either("BEGIN", "START TRANSACTION"))
	a.do("%s", row{key: key}.newList("1"))
	a.do("ROLLBACK")
	kept := len(a.do("SELECT k FROM @lists WHERE k = %s", text(key)).rows) > 0
	if kept {
		a.impossible(finding{Code: sqlspec.InsertNotUndone}, "The key is %s", key)
	}
	return !kept
}
