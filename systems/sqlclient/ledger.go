package sqlclient

import (
	"cmp"
	"math/rand/v2"
	"strconv"

	"coup/workload/sqlspec"
)

// ledger is the table that records what the history does not show of an item: its increments and its large values.
// Each entry commits with its write, so the two agree in every snapshot, even on a replica or after lost commits.
// Transactions never read it, so it adds no conflicts. A reused schema may lack it.
const ledger = "item_ledger"

// createLedger returns the statement that creates the ledger. An entry has the amount that was added to the item's
// column n. If the large value was set too, it has the size, and the new n as its version. Otherwise that is -1.
func (s *script) createLedger() string {
	return "CREATE TABLE @" + ledger + " (grp bigint, id bigint, k " + s.keyType() +
		", added integer, version integer, bytes integer, PRIMARY KEY (grp, id))"
}

// A ledgerEntry describes one write of an item, or the result of all.
type ledgerEntry struct{ added, version, bytes int }

var incremented = ledgerEntry{added: 1, version: -1}

// record adds an entry if a statement has changed an item, and returns that statement's result.
func (t *transaction) record(r row, e ledgerEntry, changed result) result {
	if changed.count == 1 && r.table == "items" && t.features.has[ledger] {
		// The id is not seeded, because a repeated transaction needs another one.
		t.do("INSERT INTO @%s VALUES (%d, %d, '%s', %d, %d, %d)", ledger, idOf(sqlspec.Group(r.key)), rand.Int64(), r.key,
			e.added, e.version, e.bytes)
	}
	return changed
}

// integer parses a column, in which NULL counts as 0.
func integer(column string) int {
	n, _ := strconv.Atoi(column)
	return n
}

// checkLedger compares a sample of the items with their entries.
func (a *audit) checkLedger(s sample) {
	if !a.features.has[ledger] {
		return
	}
	totals := map[string]*ledgerEntry{}
	for _, row := range a.do("SELECT k, added, version, bytes FROM @%s WHERE grp BETWEEN %d AND %d", ledger, s.from,
		s.to).rows {
		total := cmp.Or(totals[row[0]], &ledgerEntry{version: -1})
		total.added += integer(row[1])
		if version := integer(row[2]); version > total.version {
			total.version, total.bytes = version, integer(row[3])
		}
		totals[row[0]] = total
	}
	large := a.features.has[sqlspec.LargeValue]
	if s.others = "n"; large {
		s.others = "n, bytes"
	}
	for _, row := range a.rows(s) {
		switch want := totals[row[0]]; {
		case want == nil:
		case integer(row[1]) != want.added:
			a.impossible(finding{Code: sqlspec.WrongIncrements, Kind: sqlspec.RowCount},
				"For %.100q, n is %.30s instead of %d", row[0], row[1], want.added)
		case large && integer(row[2]) != want.bytes:
			a.impossible(payloadChanged, "For %.100q, it has %d bytes instead of %d", row[0], integer(row[2]), want.bytes)
		}
	}
}
