package sqlclient

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"coup/workload/sqlspec"
)

// An extra is a step that leaves the content of all rows as it was, so it may follow any write. It applies to a row
// that the transaction has written. On another row, its locks would prevent the anomalies that the workload looks for.
type extra struct {
	name            string
	needs           string // a feature
	usual, selected int    // see transaction.chance
	do              func(t *transaction, key string)
}

var extras = []extra{
	{"read of an own write", rereads, 30, 2, (*transaction).reread},
	{"write that is undone", sqlspec.Savepoint, 30, 1, (*transaction).undoneWrite},
	{"bulk insert that is undone", sqlspec.Savepoint, 300, 20, (*transaction).undoneBulkInsert},
}

// addExtras performs some extras, in a random order. If eager is set, all are as likely as if the mix selected them.
func (t *transaction) addExtras(eager bool) {
	for _, i := range t.random.Perm(len(extras)) {
		e := extras[i]
		if eager {
			e.usual = e.selected
		}
		if t.err != nil || len(t.written) == 0 || !t.features.has[e.needs] || !t.chance(e.name, e.usual, e.selected) {
			continue
		}
		t.step = len(t.forms)
		t.use(e.name, e.name)
		keys := slices.Sorted(maps.Keys(t.written))
		e.do(t, keys[t.random.IntN(len(keys))])
		t.forms = t.forms[:t.step+1] // a repetition can request the extra, but not the forms within it
	}
}

func (t *transaction) reread(key string) { t.requireOwn(key, t.read(key)) }

// undoneWrite writes in any spelling, and rolls that back.
func (t *transaction) undoneWrite(key string) {
	t.do("SAVEPOINT extra")
	switch r := t.row(key); {
	case r.table == "lists":
		r.element = "-1"
		t.changedOne(r, t.spell(r, appendList))
	case t.random.IntN(3) == 0:
		t.spell(r, deleteItem)
	default:
		t.increment(r)
	}
	t.do("ROLLBACK TO SAVEPOINT extra")
}

// increment changes the column n of a row that the transaction has written, and checks the result.
func (t *transaction) increment(r row) {
	before, err := strconv.Atoi(t.ownColumn(r, "n"))
	if t.do("UPDATE %s SET n = n + 1 WHERE %s", r.from, r.where).count == 1 && err == nil {
		t.requireColumn(r, "n", before+1)
	}
}

// ownColumn reads from a row that the transaction has locked. After an update that changed nothing, a plain read in
// InnoDB would still show the snapshot.
func (t *transaction) ownColumn(r row, expression string) string {
	return t.do("SELECT %s FROM @%s WHERE k = %s%s", expression, r.table, text(r.key), t.either("", " FOR UPDATE")).value()
}

// requireColumn checks the effect of an update that the history does not show.
func (t *transaction) requireColumn(r row, expression string, want int) {
	if got := t.ownColumn(r, expression); got != strconv.Itoa(want) {
		t.impossible(finding{Code: sqlspec.MissedOwnWrite}, "For %s, %s is %.30q instead of %d", r.key, expression, got, want)
	}
}

// undoneBulkInsert splits the index pages around a row while others use them, and leaves dead entries to clean up.
func (t *transaction) undoneBulkInsert(key string) {
	const numbers = "(SELECT 1 + a.id + 3 * b.id + 9 * c.id + 27 * d.id AS i " +
		"FROM @parents a, @parents b, @parents c, @parents d) numbers"
	into, rest := "@lists (k, id, v)", text("-1")
	if group := sqlspec.Group(key); group != "" {
		into, rest = "@items (k, id, grp, parent)", number(idOf(group))+", 0"
	}
	t.undone("INSERT INTO %s SELECT concat(%s, i), %s + i, %s FROM %s", into, text(key+"-bulk"), number(idOf(key)), rest,
		numbers)
}

// inlineChanges are schema changes and maintenance within a transaction that leave the schema as it was. Those of items
// apply to lists too. MySQL has none, because its DDL commits the transaction; see "SQL statements That Cause an
// Implicit Commit" in MariaDB's manual.
var inlineChanges = []string{
	"CREATE INDEX items_inline ON @items (n); DROP INDEX @items_inline",
	"ALTER TABLE @items RENAME TO items_moved; ALTER TABLE @items_moved RENAME TO items",
	"ALTER TABLE @items RENAME n TO moved; ALTER TABLE @items RENAME moved TO n",
	"REINDEX INDEX @items_pkey",
	"REINDEX TABLE @items",
	"CLUSTER @items USING items_pkey",
	"ANALYZE @items",
	"SAVEPOINT undone; TRUNCATE @removed; ROLLBACK TO SAVEPOINT undone",
	"SAVEPOINT undone; ALTER TABLE @items DROP COLUMN n; ROLLBACK TO SAVEPOINT undone",
}

// withTimeout bounds an inline change, which blocks all other clients and takes longer as the table grows.
func withTimeout(change string) string {
	return "SET LOCAL statement_timeout = 1000; " + change + "; SET LOCAL statement_timeout TO DEFAULT"
}

// A throttle lets one inline change run at a time, and for at most a quarter of the time.
type throttle struct{ closed atomic.Bool }

// run calls do unless it is too early. A nil throttle always calls it.
func (th *throttle) run(do func()) {
	if th == nil {
		do()
	} else if begun := time.Now(); !th.closed.Swap(true) {
		do()
		time.AfterFunc(3*time.Since(begun), func() { th.closed.Store(false) })
	}
}

// addChange may perform an inline change of the table of a key. PostgreSQL refuses one while checks are deferred.
func (t *transaction) addChange(key string) {
	selected := 50
	if len(t.written) > 0 { // only an inline change can meet uncommitted rows
		selected = 2
	}
	if t.err == nil && !t.readOnly && !t.deferred && t.features.has[sqlspec.InlineDDL] &&
		t.chance(sqlspec.InlineDDL, 1000, selected) {
		t.throttle.run(func() {
			if t.mix != 0 { // changes are scarce, so each should meet rows with locks and aborted versions
				t.addExtras(true)
			}
			if t.err == nil {
				t.changeInline(tableOf(key), choose(t, t.features.inline, equally))
			}
		})
	}
}

// changeInline checks that a change preserves the rows that the transaction has written.
func (t *transaction) changeInline(of table, change string) {
	t.step = len(t.forms)
	t.use(sqlspec.InlineDDL, sqlspec.InlineDDL)
	own := func() [][]string {
		if len(t.written) == 0 {
			return nil
		}
		return t.do("SELECT %s FROM @%s WHERE k IN ('%s')", of.content, of.name,
			strings.Join(slices.Sorted(maps.Keys(t.written)), "', '")).rows
	}
	before := own()
	t.do("%s", withTimeout(strings.ReplaceAll(change, "items", of.name)))
	if difference := differ(before, own()); difference != "" {
		t.impossible(finding{Code: sqlspec.ChangeAlteredRows, Kind: sqlspec.InlineDDL}, "The table %s %s", of.name,
			difference)
	}
}
