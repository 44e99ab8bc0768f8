package sqlclient

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"coup/history"
	"coup/workload/sqlspec"
)

// A microOp is one step of a history.Txn.
type microOp struct {
	f, key  string
	element int64
}

var validKey = regexp.MustCompile(`^[\w./-]{1,180}$`)

// parseTransaction rejects keys that would need quoting, because the dialects differ in that.
func parseTransaction(value history.Value) (ops []microOp, err error) {
	list, _ := value.(history.List)
	for _, op := range list.Elements() {
		op, _ := op.(history.List)
		parts := append(op.Elements(), nil, nil, nil)
		f, _ := parts[0].(history.Text)
		key, _ := parts[1].(history.Text)
		element, _ := parts[2].(history.Int)
		if f != "r" && f != "append" && f != "scan" || !validKey.MatchString(string(key)) {
			return nil, fmt.Errorf("the SQL client cannot perform %.100s", op)
		}
		ops = append(ops, microOp{string(f), string(key), int64(element)})
	}
	return ops, nil
}

// A transaction spells the micro-operations of one history.Txn.
type transaction struct {
	script
	features *features
	random   *rand.Rand
	alone    bool // it has one micro-operation
	readOnly bool // it was declared so
	deferred bool // constraints are deferred
	competes bool // it inserts a rival, so a duplicate key is a conflict
	mix      mix
	throttle *throttle
	// snapshotFirst means that MySQL has taken its snapshot at the start, and not at the first plain read.
	snapshotFirst bool
	// committing is set once COMMIT may have been sent. Until then, the transaction cannot have taken effect.
	committing bool
	spelled    spelling         // the latest one
	written    map[string]int64 // by key: the latest element that it has appended
	used       []string         // the names of its spellings and paths
	// forms is like used, with the table of each spelling. Those from position step on belong to the latest
	// micro-operation.
	forms  []string
	step   int
	wanted string // the form to use wherever it fits; empty for none
}

// oneIn reports true at random, if the run uses a kind of statement.
func (t *transaction) oneIn(n int, kind string) bool {
	if !t.chance(kind, n, 2) || !t.features.has[kind] {
		return false
	}
	t.use(kind, kind)
	return true
}

// use notes that the next statements use a feature, in a form.
func (t *transaction) use(feature, form string) {
	if t.err == nil {
		t.used, t.forms = append(t.used, feature), append(t.forms, form)
	}
}

// recordedForms returns the value of history.Event.Forms. Any of the forms may have caused a failed commit.
func (t *transaction) recordedForms() string {
	forms := t.forms
	if t.err != nil && !t.committing {
		if forms = forms[t.step:]; t.prepared {
			forms = append(forms, sqlspec.Prepared)
		}
	}
	return strings.Join(slices.Compact(slices.Sorted(slices.Values(forms))), history.FormSeparator)
}

// chooseMode returns a mode of the planner, which allows the wanted path if there is one.
func (t *transaction) chooseMode() string {
	modes := t.features.modes
	if t.wanted != "" {
		if fitting := slices.DeleteFunc(slices.Clone(modes), func(mode string) bool {
			return !slices.ContainsFunc(t.features.paths[mode], t.wants)
		}); len(fitting) > 0 {
			modes = fitting
		}
	}
	return choose(t, modes, equally)
}

// switchMode may choose another mode of the planner, so that one transaction can combine any paths.
func (t *transaction) switchMode() {
	if t.planner == "" || !t.chance("another mode", 10, 1) {
		return
	}
	if mode := t.chooseMode(); mode != t.planner {
		t.do("%s; %s", assignedValue.ReplaceAllString(t.planner, "TO DEFAULT"), mode)
		t.planner = mode
	}
}

func (t *transaction) wants(p path) bool { return t.wanted != "" && p.String() == t.wanted }

// perform runs the micro-operations and commits. It returns them with their results.
func (t *transaction) perform(ops []microOp) (done []history.Value) {
	t.alone, t.prepared, t.written = len(ops) == 1, t.oneIn(3, sqlspec.Prepared), map[string]int64{}
	t.readOnly = t.random.IntN(3) == 0 && t.wanted == "" &&
		!slices.ContainsFunc(ops, func(op microOp) bool { return op.f == "append" })
	if t.planner = t.chooseMode(); t.postgresql() {
		t.beginPostgreSQL(slices.ContainsFunc(ops, func(op microOp) bool { return sqlspec.Group(op.key) == "" }))
	} else {
		t.beginMySQL()
	}
	if t.err != nil && classOf(t.err) != missing {
		t.err = fmt.Errorf("%w: %v", errNotBegun, t.err)
	}
	t.sameKeys = true
	for i, op := range ops {
		if i == 0 {
			t.addChange(op.key)
		} else {
			t.switchMode()
		}
		if t.err == nil {
			t.step = len(t.forms)
		}
		var value history.Value = history.Int(op.element)
		switch op.f {
		case "r":
			value = t.read(op.key)
			t.requireOwn(op.key, value)
		case "scan":
			value = t.scan(op.key)
		default:
			t.write(op)
			t.written[op.key] = op.element
		}
		done = append(done, history.ListOf(history.Text(op.f), history.Text(op.key), value))
		t.addExtras(false)
		t.addChange(op.key)
	}
	if t.sameKeys = false; t.config.BeforeCommit != "" {
		t.send(t.config.BeforeCommit)
	}
	t.committing = t.err == nil
	if t.do("COMMIT"); t.committing && !t.competes {
		t.forbidDuplicate("", sqlspec.DuplicateFromCommit)
	}
	t.forbid(missing, corrupt, violated)
	return done
}

var errNotBegun = errors.New("could not begin")

// beginPostgreSQL changes no setting for longer than the transaction, so that it works through a pooler. READ WRITE
// makes a standby refuse: it has no serializable level, and its snapshots may order commits differently.
//
// A rewrite or swap makes a table look empty to older snapshots, unless the transaction had locked it before; see
// "Caveats" in the manual's chapter on concurrency control. Those changes apply only to lists, so items stays unlocked.
func (t *transaction) beginPostgreSQL(usesLists bool) {
	statements := []string{"BEGIN ISOLATION LEVEL " + strings.ToUpper(t.config.Level) + " READ WRITE"}
	if t.readOnly {
		statements = append(statements, "SET TRANSACTION READ ONLY")
	}
	if statements = append(statements, t.features.settings...); t.planner != "" {
		statements = append(statements, t.planner)
	}
	if usesLists && t.features.has[lockTable] {
		statements = append(statements, "LOCK @lists IN ACCESS SHARE MODE")
	}
	t.do("%s", strings.Join(statements, "; "))
}

// beginMySQL relies on the session's level. READ WRITE makes a replica refuse, but not for a privileged user.
func (t *transaction) beginMySQL() {
	if t.readOnly = false; t.config.SinglePrimary && t.isReadOnly() {
		t.err = errReadOnly
	}
	if t.random.IntN(2) == 0 && t.features.has[consistentSnapshot] {
		t.do("START TRANSACTION READ WRITE, WITH CONSISTENT SNAPSHOT")
		t.snapshotFirst = t.config.Level == repeatableRead
	} else {
		t.do("START TRANSACTION READ WRITE")
	}
}

// choosePath returns one of the paths that the planner's mode allows and that fits. If none does, the planner chooses.
func (t *transaction) choosePath(table string, fits func(path) bool) path {
	var all []path
	for _, p := range t.features.paths[t.planner] {
		if p.table == table && fits(p) && (!p.rare || t.mix != 0 || t.wants(p)) {
			all = append(all, p)
		}
	}
	if len(all) == 0 {
		return path{table: table, column: "k", equal: "k = %s", unhinted: true}
	}
	p := choose(t, all, func(p path) (string, int) {
		if p.index == "" { // in MySQL, a table scan locks every row
			return p.name, 1
		}
		return p.name, 4
	})
	if i := slices.IndexFunc(all, t.wants); i >= 0 {
		p = all[i]
	}
	t.use(p.String(), p.String())
	return p
}

// row returns the target of any action. In MySQL, a subquery may read a snapshot while its statement locks the latest
// state, so only plain reads use a path with a source.
func (t *transaction) row(key string) row {
	r, _ := t.rowThrough(key, func(p path) bool { return p.source == "" || t.postgresql() })
	return r
}

func (t *transaction) rowThrough(key string, fits func(path) bool) (row, path) {
	of := tableOf(key)
	p := t.choosePath(of.name, fits)
	r := row{key: key, table: of.name, content: of.content, from: p.from(t.config.Protocol), where: p.where(key),
		suffix: p.suffix}
	if p.source != "" && t.postgresql() {
		r.where = "k = ANY (ARRAY(" + p.query(PostgreSQL, "k", key, r.where) + "))"
	}
	return r, p
}

// spell performs one of the actions in a way that it chooses at random.
func (t *transaction) spell(r row, actions ...action) result {
	var all []*spelling
	for i, s := range t.features.spellings {
		if slices.Contains(actions, s.action) && (t.alone || !s.alone) && !(t.readOnly && s.writes) {
			all = append(all, &t.features.spellings[i])
		}
	}
	chosen := choose(t, all, func(s *spelling) (string, int) { return s.name, s.weight })
	if i := slices.IndexFunc(all, func(s *spelling) bool { return s.on(r.table) == t.wanted }); i >= 0 {
		chosen = all[i]
	}
	t.use(chosen.name, chosen.on(r.table))
	t.spelled = *chosen
	return chosen.do(t, r)
}

var validList = regexp.MustCompile(`^-?\d{1,18}(,-?\d{1,18})*$`)

// content returns the list that a read found, as text, or "" if it found no row.
func (t *transaction) content(r row, found result) string {
	switch {
	case len(found.rows) == 0:
	case len(found.rows) > 1:
		t.impossible(finding{Code: sqlspec.SeveralRows}, "The key is %s", r.key)
	case found.value() != r.key:
		t.impossible(finding{Code: sqlspec.WrongRow}, "It asked for %s, and got %.100q", r.key,
			found.value())
	case r.table != "lists":
		return strconv.Itoa(sqlspec.Inserted)
	case len(found.rows[0]) != 2 || !validList.MatchString(found.rows[0][1]):
		t.impossible(finding{Code: sqlspec.NotAList}, "The row is %.100q", found.rows[0])
	default:
		return found.rows[0][1]
	}
	return ""
}

func listOf(content string) history.Value {
	if content == "" {
		return history.Absent{}
	}
	var elements []history.Value
	for element := range strings.SplitSeq(content, ",") {
		elements = append(elements, history.ParseScalar(element))
	}
	return history.ListOf(elements...)
}

var (
	liveItem    = history.ListOf(history.Int(sqlspec.Inserted))
	deletedItem = history.ListOf(history.Int(sqlspec.Inserted), history.Int(sqlspec.Deleted))
)

// find reads the row of a key.
func (t *transaction) find(key string) (row, result) {
	r, p := t.rowThrough(key, func(p path) bool { return p.source == "" || t.wanted == "" || t.wants(p) })
	switch {
	case p.source != "" && (!t.postgresql() || t.random.IntN(3) > 0):
		t.spelled = spelling{}
		return r, t.readThrough(p, r.content, key, p.where(key))
	case r.table == "lists":
		return r, t.spell(r, readRow)
	case isRival(key): // an insert could conflict with another rival
		return r, t.spell(r, readRow, readItem)
	}
	return r, t.spell(r, readRow, readItem, findItem)
}

// read looks into removed only after it has found no row. A row moves there and never back, so the result is right even
// if the two statements have different snapshots.
func (t *transaction) read(key string) history.Value {
	r, found := t.find(key)
	if r.table == "lists" {
		return listOf(t.content(r, found))
	}
	if t.content(r, found) != "" {
		return liveItem
	}
	// InnoDB's locking statements read the latest state, which is newer than the snapshot that shows removed.
	if !t.postgresql() && t.spelled.writes && t.config.Level == repeatableRead && t.requireAbsent(r) {
		return liveItem
	}
	if t.content(r, t.do("SELECT k FROM @removed WHERE grp = %s AND k = %s", number(idOf(sqlspec.Group(key))),
		text(key))) != "" {
		return deletedItem
	}
	return history.Absent{}
}

// requireAbsent reads a row that the latest spelling did not find, and reports whether it exists. If predicates are
// judged, it must not.
func (t *transaction) requireAbsent(r row) (exists bool) {
	exists = len(t.do("SELECT k FROM @%s WHERE k = %s", r.table, text(r.key)).rows) > 0
	if !exists || !t.config.judgesPredicates() {
		return exists
	}
	// Unless the snapshot is older, the row may be new: Galera applies an insert regardless of a lock on its gap.
	if t.postgresql() || t.snapshotFirst || len(t.selectWith(r, " FOR UPDATE").rows) == 0 {
		t.impossible(finding{Code: sqlspec.MissedRow, Kind: t.spelled.kind}, "The key is %s", r.key)
	}
	return true
}

// requireOwn checks that what a transaction has read ends with its own latest write. SQL guarantees that at every
// level, unlike the definitions that checker/txn follows.
func (t *transaction) requireOwn(key string, read history.Value) {
	element, wrote := t.written[key]
	if !wrote {
		return
	}
	list, _ := read.(history.List)
	if all := list.Elements(); len(all) == 0 || all[len(all)-1] != history.Int(element) {
		t.impossible(finding{Code: sqlspec.MissedOwnWrite}, "It had appended %d to %s", element, key)
	}
}

// scan reads the items of a group, in the same order of tables as read.
func (t *transaction) scan(group string) history.Value {
	p := t.choosePath("items", func(p path) bool { return p.column == "grp" })
	if p.column != "grp" {
		p.column, p.equal = "grp", "grp = %s"
	}
	var found []history.Value
	seen := map[string]history.Value{}
	add := func(rows result, content history.Value) {
		for _, row := range rows.rows {
			switch key := row[0]; {
			case sqlspec.Group(key) != group:
				t.impossible(finding{Code: sqlspec.ScanWrongRow}, "It asked for %s, and got %.100q", group, key)
			case seen[key] == content:
				t.impossible(finding{Code: sqlspec.ScanRowTwice}, "The key is %.100q", key)
			case seen[key] == nil:
				seen[key], found = content, append(found, history.ListOf(history.Text(key), content))
			case t.config.judgesPredicates():
				t.impossible(finding{Code: sqlspec.ScanHalfTransaction},
					"The delete of %.100q is recorded, but its row exists", key)
			}
		}
	}
	add(t.readThrough(p, "k", group, fmt.Sprintf(p.equal, p.valueFor(group))), liveItem)
	add(t.do("SELECT k FROM @removed WHERE grp = %s", number(idOf(group))), deletedItem)
	for key := range t.written {
		if sqlspec.Group(key) == group {
			t.requireOwn(key, seen[key])
		}
	}
	return history.ListOf(found...)
}

// errNoRow refuses the delete of an item whose insert the transaction does not see. Only real time forbids that.
var errNoRow = errors.New("the row to delete is not visible")

var errLostRace = errors.New("another row has the unique value")

// changedOne checks the count of a write whose row is known to exist, or which creates it.
func (t *transaction) changedOne(r row, changed result) {
	if changed.count != 1 {
		t.impossible(finding{Code: sqlspec.WrongCount}, "It changed %d rows for %s", changed.count, r.key)
	}
}

func (t *transaction) write(op microOp) {
	if t.err != nil { // it must not be taken for an error of this write
		return
	}
	r := t.row(op.key)
	r.element = strconv.FormatInt(op.element, 10)
	var restored bool
	if t.oneIn(10, sqlspec.Savepoint) { // a write that nobody may ever see
		if r.table == "lists" {
			t.undone("UPDATE %s SET v = concat(v, ',-1') WHERE %s", r.from, r.where)
		} else {
			restored = t.undone("%s", t.deleteRow(r)).count > 0
		}
	}
	if t.oneIn(10, sqlspec.Savepoint) {
		t.do("SAVEPOINT kept")
		defer t.do("RELEASE SAVEPOINT kept")
	}
	switch {
	case r.table == "lists":
		t.changedOne(r, t.spell(r, appendList))
	case isRival(op.key):
		t.competes = true
		inserted := t.spell(r, insertItem)
		if inserted.count == 0 && t.err == nil { // INSERT IGNORE
			t.err = errLostRace
		}
		t.changedOne(r, inserted)
	case op.element == sqlspec.Inserted:
		t.changedOne(r, t.spell(r, insertItem))
		t.forbidDuplicate("", sqlspec.DuplicateFromOnlyInsert)
	default:
		deleted := t.spell(r, deleteItem)
		if deleted.count == 0 && restored {
			t.impossible(finding{Code: sqlspec.RowNotRestored, Kind: sqlspec.Savepoint}, "The key is %s", r.key)
		} else if deleted.count == 0 {
			if t.requireAbsent(r); t.err == nil {
				t.err = errNoRow
			}
		}
		t.changedOne(r, deleted)
		t.do("INSERT INTO @removed VALUES (%s, %s)", number(idOf(sqlspec.Group(op.key))), text(op.key))
		t.forbidDuplicate("", sqlspec.DuplicateFromRemoval)
	}
}

// outcome returns what is known about a transaction that has ended.
func (t *transaction) outcome() history.Type {
	switch {
	case t.err == nil:
		return history.OK
	case classOf(t.err) == conflict, t.competes && classOf(t.err) == duplicate:
		return history.Fail
	case t.committing, fromServer(t.err) && classOf(t.err) == unknown, classOf(t.err) == internal:
		return history.Info
	}
	return history.Fail
}
