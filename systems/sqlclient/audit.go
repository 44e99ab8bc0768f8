package sqlclient

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"coup/cluster"
	"coup/workload/sqlspec"
)

const (
	// auditedRows is about the number of rows of one table that an audit compares.
	auditedRows = 5000
	// validatedRows is the number of rows of a table up to which the product's validator runs.
	validatedRows = 200_000
)

// An audit checks one node.
type audit struct {
	*transaction
	db      *Database
	node    string
	found   findings
	largest int // the number of rows of the largest table
}

// audit checks the schema, the indexes and the constraints in one snapshot. Then it runs the product's validator, and
// tries to violate the constraints.
func (c *client) audit(t *transaction, node cluster.Node) {
	a := &audit{transaction: t, db: c.db, node: node.ID, found: c.db.takeComplaint(node.ID)}
	changes, forbidden, readOnly := c.acknowledged(t.ctx), []errorClass{corrupt, missing}, a.isReadOnly()
	if readOnly { // a replica may be behind, even with respect to what it acknowledged as the primary
		changes, forbidden = nil, []errorClass{corrupt}
	}
	a.phase(func() { a.checkSnapshot(changes) }, forbidden...)
	a.phase(a.validate, forbidden...)
	if !readOnly {
		a.phase(a.checkEnforcement, forbidden...)
	}
	a.conclude()
}

func (a *audit) checkSnapshot(changes []acknowledgment) {
	a.catchUp(changes)
	a.beginSnapshot()
	a.checkSchema(changes)
	a.checkTables()
	a.do("COMMIT")
}

func (a *audit) checkTables() {
	for _, of := range tables {
		a.checkTable(of)
	}
	a.checkPayloads()
	if both := a.do("SELECT r.k FROM @removed r JOIN @items i ON i.k = r.k LIMIT 1"); len(both.rows) > 0 {
		a.impossible(finding{Code: sqlspec.HalfTransaction}, "The delete of %.100q is recorded, but its row exists",
			both.value())
	}
}

// catchUp commits a barrier if another node has acknowledged a change. Only that shows that a node is neither behind
// nor a deposed primary.
func (a *audit) catchUp(changes []acknowledgment) {
	if slices.ContainsFunc(changes, func(change acknowledgment) bool { return change.node != a.node }) {
		a.commitBarrier()
	}
}

// beginSnapshot starts a transaction during which no schema change can rewrite a table.
func (t *transaction) beginSnapshot() {
	if !t.postgresql() {
		t.do("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ")
		t.do("START TRANSACTION READ ONLY")
		t.do("SELECT 1 FROM @items, @lists, @removed, @spare LIMIT 0")
		return
	}
	t.do("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY")
	if t.features.has[lockTable] {
		t.do("LOCK @lists, @items, @removed IN ACCESS SHARE MODE")
	}
	for _, setting := range t.features.settings {
		t.do("%s", setting)
	}
}

// plan makes PostgreSQL's planner use a mode, if the server has modes.
func (t *transaction) plan(mode string) {
	if mode != "" && len(t.features.proven[mode]) > 0 {
		t.do("SET LOCAL enable_seqscan = on; SET LOCAL enable_indexscan = on; SET LOCAL enable_bitmapscan = on; %s", mode)
	}
}

// An index is an entry of the catalog.
type index struct {
	name  string
	valid bool
}

// generation returns the generation of a rebuilt index.
func (i index) generation() (int64, bool) {
	digits, is := strings.CutPrefix(i.name, rebuiltIndex)
	n, err := strconv.ParseInt(digits, 10, 64)
	return n, is && err == nil
}

func (s *script) indexes(table string) (all []index) {
	for _, row := range s.do(s.either(
		"SELECT c.relname, i.indisvalid FROM pg_index i JOIN pg_class c ON c.oid = i.indexrelid "+
			"WHERE i.indrelid = '%s.%s'::regclass",
		"SELECT DISTINCT index_name, 't' FROM information_schema.statistics WHERE table_schema = '%s' AND table_name = '%s'"),
		s.config.Schema, table).rows {
		all = append(all, index{row[0], row[1] == "t"})
	}
	return all
}

// latestIndex returns the newest valid generation of the rebuilt index, or -1.
func (s *script) latestIndex() int64 {
	latest := int64(-1)
	for _, i := range s.indexes("lists") {
		if generation, is := i.generation(); is && i.valid {
			latest = max(latest, generation)
		}
	}
	return latest
}

var digits = regexp.MustCompile(`\d+`)

// stamped lists the tables whose column gen has a generation as its default.
var stamped = []struct {
	table string
	property
}{{"lists", ofLists}, {"spare", ofSpare}}

// generations returns the generation that each property shows.
func (s *script) generations() map[property]int64 {
	shown := map[property]int64{ofIndex: s.latestIndex()}
	for _, of := range stamped {
		fallback := s.do("SELECT column_default FROM information_schema.columns WHERE table_schema = '%s' AND "+
			"table_name = '%s' AND column_name = 'gen'", s.config.Schema, of.table)
		shown[of.property], _ = strconv.ParseInt(digits.FindString(fallback.value()), 10, 64)
	}
	return shown
}

// unloggedLists returns a row if PostgreSQL would empty the table lists after a crash.
const unloggedLists = "SELECT relname FROM pg_class WHERE oid = '@lists'::regclass AND relpersistence = 'u'"

// checkSchema checks that the acknowledged changes are present, and that every change is complete or absent. The only
// documented remains of an interrupted one are PostgreSQL's invalid indexes (see "Building Indexes Concurrently"), and
// the work of the earlier statements of a change that has several.
func (a *audit) checkSchema(changes []acknowledgment) {
	shown := a.generations()
	for _, of := range stamped {
		if odd := a.do("SELECT gen FROM @%s WHERE gen <> %d LIMIT 1", of.table, shown[of.property]); len(odd.rows) > 0 {
			a.impossible(finding{Code: sqlspec.HalfRewrite, Subject: of.table},
				"A row has generation %.30s, but its column has %d", odd.value(), shown[of.property])
		}
	}
	if left := a.do("SELECT table_name FROM information_schema.tables WHERE table_schema = '%s' AND "+
		"table_name IN ('items_moved', 'lists_next')", a.config.Schema); len(left.rows) > 0 && a.postgresql() {
		a.impossible(finding{Code: sqlspec.HalfSchemaChange}, "The table %s exists only within one", left.value())
	}
	if a.features.has[loggedTables] && len(a.do(unloggedLists).rows) > 0 {
		a.impossible(finding{Code: sqlspec.HalfSchemaChange}, "The table lists is unlogged only within one")
	}
	for _, table := range []string{"spare", "parents"} {
		rows := a.do("SELECT id FROM @%s", table).rows
		if difference := differ([][]string{{"0"}, {"1"}, {"2"}}, rows); difference != "" {
			a.impossible(finding{Code: sqlspec.ConstantChanged}, "%s %s", table, difference)
		}
	}
	a.requireChanges(changes, shown)
}

// requireChanges checks that the schema shows each acknowledged change, or a later one.
func (a *audit) requireChanges(changes []acknowledgment, shown map[property]int64) {
	a.db.mu.Lock()
	defer a.db.mu.Unlock()
	for _, change := range changes {
		for _, p := range change.properties {
			// A change that had failed may overwrite a later one, unless it had already taken effect.
			if shown[p] < change.generation && (!a.db.uncertain[shown[p]] || shown[p] == change.before[p]) {
				a.impossible(finding{Code: sqlspec.SchemaChangeLost, Subject: string(p)}, "It set generation %d, not %d",
					change.generation, shown[p])
			}
		}
	}
}

// A sample is the rows of a table whose dividing column is between two bounds.
type sample struct {
	table
	from, to int64
	whole    bool
}

func (a *audit) sample(of table) sample {
	a.plan(tableScans)
	count, _ := strconv.Atoi(a.do("SELECT count(*) FROM @%s", of.name).value())
	if a.largest = max(a.largest, count); count <= auditedRows {
		return sample{table: of, to: maxID, whole: true}
	}
	a.db.mu.Lock()
	defer a.db.mu.Unlock()
	a.db.partial = true
	width := maxID / int64(count) * auditedRows
	from := a.random.Int64N(maxID - width)
	return sample{table: of, from: from, to: from + width}
}

// rows reads a sample without an index. Each row has the table's content, and then its other columns.
func (t *transaction) rows(s sample) [][]string {
	t.plan(tableScans)
	query := fmt.Sprintf("SELECT %s, %s FROM %s", s.content, s.others,
		tableScan(s.name, s.column).from(t.config.Protocol))
	if !s.whole {
		query += fmt.Sprintf(" WHERE %s + 0 - 0 BETWEEN %d AND %d", s.column, s.from, s.to)
	}
	return t.do("%s", query).rows
}

// checkTable checks the constraints on a sample of a table, and compares it with each index.
func (a *audit) checkTable(of table) {
	s, width := a.sample(of), strings.Count(of.content, ",")+1
	rows := a.rows(s)
	var contents [][]string
	keys := map[string]bool{}
	for _, row := range rows {
		key, rest := row[0], row[width:]
		id, group := idOf(key), idOf(sqlspec.Group(key))
		want := map[string][]int64{"lists": {id}, "items": {group, id, id % parents}, "removed": {group}}[of.name]
		for i, n := range want {
			if rest[i] != strconv.FormatInt(n, 10) || !validKey.MatchString(key) {
				a.impossible(finding{Code: sqlspec.UncommittedRow}, "It is %.200q in %s", row, of.name)
			}
		}
		if keys[key] {
			a.impossible(finding{Code: sqlspec.ConstraintViolated}, "%s has two rows with the primary key %.100q", of.name, key)
		} else if of.name == "items" && strings.HasPrefix(rest[3], "-") {
			a.impossible(finding{Code: sqlspec.ConstraintViolated}, "n is negative in %.200q", row)
		}
		keys[key], contents = true, append(contents, row[:width])
	}
	if of.name == "items" {
		a.checkRivals(rows)
		a.checkLedger(s)
	}
	catalog := a.indexes(of.name)
	for _, p := range a.features.indexes {
		if p.table != of.name {
			continue
		}
		if p.index == rebuiltIndex {
			p.index += strconv.FormatInt(a.latestIndex(), 10)
		}
		if !slices.Contains(catalog, index{p.index, true}) && (p.create != "" || a.features.isProven(p)) {
			a.impossible(finding{Code: sqlspec.IndexMissing, Subject: p.String(), Kind: p.kind}, "")
			continue
		}
		a.checkIndex(p, s, contents)
	}
}

// checkRivals checks that no two items have the same unique value. Rivals share a group, so a sample has all or none.
func (a *audit) checkRivals(items [][]string) {
	if !slices.ContainsFunc(a.features.indexes, func(p path) bool { return p.index == "items_unique" }) {
		return
	}
	holders := map[int64]string{}
	for _, row := range items {
		key := row[0]
		if other := holders[idOf(key)]; other != "" && other != key {
			a.impossible(finding{Code: sqlspec.UniqueValueTwice, Kind: sqlspec.SecondaryIndex},
				"Both %.100q and %.100q have the id %d", other, key, idOf(key))
		}
		holders[idOf(key)] = key
	}
}

// checkIndex compares the rows that a path finds with those of a table scan.
func (a *audit) checkIndex(p path, s sample, want [][]string) {
	mode, condition := p.modes(a.config.Protocol)[0], ""
	switch {
	case p.between != "" && p.column == s.column:
		condition = fmt.Sprintf(p.between, fmt.Sprint(s.from), fmt.Sprint(s.to))
	case p.between != "" && s.whole && p.column == "k":
		condition = "k >= ' '" // in modes that imitate Oracle, an empty string is NULL
	case p.between != "" && s.whole:
		condition = fmt.Sprintf(p.between, "0", fmt.Sprint(maxID))
	case len(want) == 0:
		return
	default:
		var values []string
		for _, row := range want {
			values = append(values, withLiterals(string(p.valueFor(row[0]))))
		}
		condition = fmt.Sprintf(p.among, strings.Join(slices.Compact(slices.Sorted(slices.Values(values))), ","))
		if a.postgresql() {
			mode = bitmapScans // a hash index takes a list only there
		}
	}
	a.plan(mode)
	query := fmt.Sprintf("SELECT %s FROM %s WHERE %s", s.content, p.from(a.config.Protocol), condition)
	// An index may be too new for the snapshot. The scope names one that no audit has read.
	if a.features.isProven(p) && len(want) > 0 &&
		p.proves(a.config.Protocol, a.do("%s %s", a.features.explain, query)) {
		a.used = append(a.used, p.audited())
	}
	a.requireRows(p, query, want)
	if p.sortKey != "" && p.column != "k" { // the order of keys depends on the collation
		order := []direction{ascending, descending}[a.random.IntN(2)]
		sorted := a.requireRows(p, fmt.Sprintf("%s ORDER BY %s %s", query, p.sortKey, order), want)
		if disorder := p.disorder(sorted, order); disorder != "" {
			a.impossible(p.outOfOrder(), "%s", disorder)
		}
	}
	if p.kind == sqlspec.SpecialIndex && p.between != "" {
		a.checkLookups(p, s, want)
	}
}

// checkLookups looks up the extreme values of a sample, and a random one. A wide range would match every summary of a
// block or subtree, even one that is too narrow.
func (a *audit) checkLookups(p path, s sample, all [][]string) {
	byValue := map[literal][][]string{}
	for _, row := range all {
		byValue[p.valueFor(row[0])] = append(byValue[p.valueFor(row[0])], row)
	}
	values := slices.SortedFunc(maps.Keys(byValue), func(a, b literal) int {
		return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b))
	})
	if len(values) == 0 {
		return
	}
	for _, i := range []int{0, len(values) - 1, a.random.IntN(len(values))} {
		a.requireRows(p, fmt.Sprintf("SELECT %s FROM %s WHERE %s", s.content, p.from(a.config.Protocol),
			fmt.Sprintf(p.equal, values[i])), byValue[values[i]])
	}
}

// requireRows names the index in the signature, so that a known failure of one does not cover the others.
func (a *audit) requireRows(p path, query string, want [][]string) (got [][]string) {
	got = a.do("%s", query).rows
	if difference := differ(want, got); difference != "" {
		a.impossible(finding{Code: sqlspec.IndexDisagrees, Subject: p.String(), Kind: p.kind}, "It %s", difference)
	}
	return got
}

// differ describes a difference between two multisets of rows, as a predicate of the second one, or returns "".
func differ(want, got [][]string) string {
	surplus := map[string]int{}
	for _, row := range got {
		surplus[strings.Join(row, " | ")]++
	}
	for _, row := range want {
		surplus[strings.Join(row, " | ")]--
	}
	maps.DeleteFunc(surplus, func(_ string, n int) bool { return n == 0 })
	if len(surplus) == 0 {
		return ""
	}
	first := slices.Min(slices.Collect(maps.Keys(surplus)))
	verb := map[bool]string{true: "lacks", false: "has the extra row"}[surplus[first] < 0]
	return fmt.Sprintf("%s (%.200s), and differs in %d of %d rows", verb, first, len(surplus), len(want))
}

// validate runs amcheck or CHECK TABLE, if the server has it and the tables are small enough.
func (a *audit) validate() {
	if !a.features.has[validator] || a.largest > validatedRows {
		return
	}
	for _, of := range tables {
		if !a.postgresql() {
			r := a.do("CHECK TABLE @%s", of.name)
			for _, row := range r.rows { // other errors, such as a lock timeout, are rows too
				if message := row[len(row)-1]; strings.Contains(strings.ToLower(message), "corrupt") ||
					strings.Contains(message, "should be") {
					a.impossible(finding{Code: sqlspec.CheckTableFailed, Damage: true}, "Of %s, it says: %.300s", of.name, message)
				}
			}
			a.checkMessages(r)
			a.tolerate(corrupt) // it is a finding already
			continue
		}
		// The lock keeps out the changes that replace all indexes.
		a.do("BEGIN ISOLATION LEVEL READ COMMITTED; LOCK @%s IN ACCESS SHARE MODE", of.name)
		a.do("SELECT %s.bt_index_check(c.oid, true) FROM pg_index i JOIN pg_class c ON c.oid = i.indexrelid "+
			"JOIN pg_am m ON m.oid = c.relam WHERE i.indrelid = '@%s'::regclass AND m.amname = 'btree' AND i.indisvalid",
			a.features.validator, of.name)
		if a.features.has[heapValidator] {
			if found := a.do("SELECT msg FROM %s.verify_heapam('@%s')", a.features.validator, of.name); len(found.rows) > 0 {
				a.impossible(finding{Code: sqlspec.AmcheckFailed, Damage: true}, "Of %s, it says: %.300s", of.name, found.value())
			}
		}
		a.do("COMMIT")
	}
}
