package sqlclient

import (
	"slices"
	"strings"

	"coup/workload/sqlspec"
)

// onScratch makes a statement refer to the scratch tables, which stand in for items and removed.
var onScratch = strings.NewReplacer("items", "scratch_items", "removed", "scratch_removed")

const dropScratch = "DROP TABLE IF EXISTS @scratch_items, @scratch_items_moved, @scratch_removed"

// probeDDL finds out which schema changes are part of their transaction. The absence of an error does not show that:
// some servers keep DDL after a rollback, and others commit the open transaction first.
func (s *script) probeDDL(f *features) {
	if s.omits(sqlspec.InlineDDL) {
		f.has[transactionalDDL] = true // until requireTransactionalDDL shows otherwise
		return
	}
	defer s.do(dropScratch)
	if f.has[transactionalDDL] = s.undoesDDL(); !f.has[transactionalDDL] {
		f.lacking = append(f.lacking, transactionalDDL)
		return
	}
	for _, change := range inlineChanges {
		if !(s.omits(sqlspec.Savepoint) && strings.Contains(change, "SAVEPOINT")) && s.undoes(withTimeout(change), true) {
			f.inline = append(f.inline, change)
		}
	}
}

func (s *script) undoesDDL() bool {
	s.createScratch()
	return s.undoes("ALTER TABLE @items DROP COLUMN n; ALTER TABLE @items RENAME TO items_moved", false)
}

// requireTransactionalDDL makes up for an omitted probe, before maintenance that depends on its result.
func (s *script) requireTransactionalDDL() {
	undone := s.undoesDDL()
	if s.do(dropScratch); !undone && s.err == nil {
		s.err = &serverError{code: "ROLLBACK", message: "the server lacks " + transactionalDDL, class: unsupported}
	}
}

// omits reports whether the system file rules out a kind of statement, which the probe must then not send either.
func (s *script) omits(kind string) bool { return slices.Contains(s.config.Omit, kind) }

func (s *script) createScratch() {
	s.do(dropScratch)
	s.do("CREATE TABLE @scratch_items (id integer, n integer, CONSTRAINT scratch_items_pkey PRIMARY KEY (id))")
	s.do("CREATE TABLE @scratch_removed (id integer PRIMARY KEY)")
	s.do("INSERT INTO @scratch_removed VALUES (1)")
}

// undoes reports whether a rollback undoes a change to the scratch tables, together with an earlier write. If neutral
// is set, the change must also leave them as they were within its transaction.
func (s *script) undoes(change string, neutral bool) bool {
	if s.err != nil {
		return false
	}
	has := func(items string) bool {
		return s.do("SELECT count(n) FROM @scratch_items").value() == items &&
			s.do("SELECT count(*) FROM @scratch_removed").value() == "1"
	}
	s.do("BEGIN ISOLATION LEVEL %s", strings.ToUpper(s.config.Level))
	s.do("INSERT INTO @scratch_items VALUES (1, 1)")
	s.do("%s", onScratch.Replace(change))
	intact := !neutral || has("1")
	if s.rollBack(); intact && has("0") {
		return true
	}
	if lacksFeature(s.err) {
		s.err = nil
	}
	s.createScratch()
	return false
}
