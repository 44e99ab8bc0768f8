package sqlclient

import (
	"fmt"
	"slices"
	"strings"

	"coup/workload/sqlspec"
)

// rangeWidth is how far a range extends beyond the value that it looks up: a 64th of all values.
const rangeWidth = maxID >> 6

// A scan is a template for a path that has no index of its own. Its texts have these placeholders: $table, $index (the
// table's plain B-tree), $from (the table with a hint for that index), $column (the one that it covers), $columns (all
// that a read needs), $value (the one to look up) and $width.
type scan struct {
	name, kind, mode string
	node             string // see path.node
	source           string // a query that returns at least the rows with the value
	only             string // the table to which it applies; empty for both
}

const (
	selectWhere = "SELECT $columns FROM $from WHERE "
	joinWanted  = " JOIN $from ON $column = wanted WHERE $column BETWEEN $value AND $value + 1"
	joinValues  = "SELECT $columns FROM (VALUES ($value), (-1)) w (wanted)" + joinWanted
)

// postgresqlScans follows the scan and join nodes of ExplainNode in PostgreSQL's explain.c. Each node that reads a
// table takes its own predicate locks and checks visibility by itself. docs/design/sql.md lists the other nodes.
var postgresqlScans = []scan{
	{"list of values", sqlspec.RangeScan, indexScans, " using $index",
		selectWhere + "$column IN (-1, $value, $value + 1)", ""},
	{"index-only scan", sqlspec.RangeScan, indexScans, "Index Only Scan",
		selectWhere + "(grp, k) > ($value, '') AND grp <= $value", "items"},
	{"search for NULL", sqlspec.LargeValue, indexScans, " using items_nullable",
		selectWhere + "(grp >> 0) = $value AND bytes IS NULL UNION ALL " +
			selectWhere + "(grp >> 0) = $value AND bytes IS NOT NULL", "items"},
	{"union of bitmaps", sqlspec.RangeScan, bitmapScans, "BitmapOr", selectWhere + "$column = $value OR $column < 0", ""},
	{"sample scan", sqlspec.TableScan, tableScans, "Sample Scan",
		"SELECT $columns FROM $from TABLESAMPLE SYSTEM (100) WHERE $column = $value", ""},
	{"parallel scan", sqlspec.TableScan, parallelScans, "Parallel Seq Scan", selectWhere + "$column = $value", ""},
	{"TID scan", sqlspec.TIDScan, tidScans, "Tid Scan",
		selectWhere + "ctid = ANY (ARRAY(SELECT ctid FROM $from WHERE $column = $value))", ""},
	{"values scan", sqlspec.Join, indexScans, "Values Scan", joinValues, ""},
	{"hash join", sqlspec.Join, hashJoins, "Hash Join", joinValues, ""},
	{"merge join", sqlspec.Join, mergeJoins, "Merge Join", joinValues, ""},
	{"function scan", sqlspec.Join, indexScans, "Function Scan",
		"SELECT $columns FROM generate_series($value - 1, $value) wanted, LATERAL (" +
			selectWhere + "$column = wanted OFFSET 0) l", ""},
	{"table function scan", sqlspec.Join, indexScans, "Table Function Scan",
		"SELECT $columns FROM XMLTABLE('/v' PASSING xmlelement(name v, $value) COLUMNS wanted bigint PATH '.') w" +
			joinWanted, "items"},
	{"recursive query", sqlspec.Subquery, indexScans, "WorkTable Scan",
		"WITH RECURSIVE w (wanted) AS (SELECT $value - 1 UNION SELECT wanted + 1 FROM w WHERE wanted < $value) " +
			"SELECT $columns FROM w" + joinWanted, "lists"},
}

// mysqlScans follows join_type_str in the server's sql_select.cc. The paths of mysqlPaths add const, ref and ALL.
var mysqlScans = []scan{
	{"list of values", sqlspec.RangeScan, "", "range", selectWhere + "$column IN (-1, $value, $value + 1)", ""},
	{"full index scan", sqlspec.TableScan, "", "index", selectWhere + "grp + 0 - 0 = $value", "items"},
	{"index merge", sqlspec.RangeScan, "", "index_merge",
		"SELECT $columns FROM $table FORCE INDEX (PRIMARY, $index) WHERE ($column = $value OR k = '-') AND n >= 0", ""},
	{"search for NULL", sqlspec.LargeValue, "", "ref_or_null",
		"SELECT $columns FROM $table FORCE INDEX (items_nullable) WHERE grp = $value AND (bytes = 300 OR bytes IS NULL) " +
			"UNION ALL " + selectWhere + "grp = $value AND bytes <> 300", "items"},
	{"self-join", sqlspec.Join, "", "eq_ref",
		"SELECT $columns FROM (SELECT k AS wanted FROM $from WHERE $column = $value) w " +
			"STRAIGHT_JOIN $table FORCE INDEX (PRIMARY) ON k = wanted", ""},
	{"unique subquery", sqlspec.Subquery, "", "unique_subquery", selectWhere +
		"$column = $value AND (n < 0 OR k IN (SELECT k FROM $table i FORCE INDEX (PRIMARY) WHERE i.n >= $table.n))", ""},
	{"index subquery", sqlspec.Subquery, "", "index_subquery", selectWhere + "$column = $value AND " +
		"(n < 0 OR $column + 0 IN (SELECT $column FROM $table i FORCE INDEX ($index) WHERE i.n >= $table.n))", ""},
}

// scanPaths returns the paths that have no index of their own.
func scanPaths(protocol Protocol) (all []path) {
	for _, t := range tables[:2] {
		index, columns, forward := "lists_btree", "k, v, id", descending
		if t.name == "items" {
			index, columns, forward = "items_covering", "k, grp", ascending
		}
		fill := strings.NewReplacer("$table", "@"+t.name, "$index", index, "$columns", columns, "$column", t.column,
			"$from", path{table: t.name, index: index}.from(protocol), "$width", fmt.Sprint(int64(rangeWidth))).Replace
		unindexed := tableScan(t.name, t.column).equal
		add := func(s scan, order direction) {
			all = append(all, path{name: s.name, kind: s.kind, table: t.name, column: t.column, mode: s.mode,
				node: fill(s.node), equal: unindexed, source: fill(s.source), order: order})
		}
		addRange := func(name, node, condition string, order direction) {
			if protocol == MySQL {
				node = "range"
			}
			add(scan{name: name, kind: sqlspec.RangeScan, mode: indexScans, node: node,
				source: selectWhere + condition + " ORDER BY $column " + string(order)}, order)
		}
		addRange("ordered range", "Scan using $index", "$column >= $value AND $column < $value + $width", forward)
		addRange("backward range", "Scan Backward using $index", "$column > $value - $width AND $column <= $value",
			forward.reverse())
		for _, s := range map[Protocol][]scan{PostgreSQL: postgresqlScans, MySQL: mysqlScans}[protocol] {
			if s.only == "" || s.only == t.name {
				add(s, "")
			}
		}
		if protocol == PostgreSQL {
			all = append(all, path{name: "TID range scan", kind: sqlspec.TIDScan, table: t.name, column: t.column,
				mode: tidScans, node: "Tid Range Scan", equal: "ctid > '(0,0)' AND " + unindexed,
				rare: true}) // its write skew in PostgreSQL would end short runs before they show anything else
		}
	}
	return all
}

func (p path) sourceFor(key string) string {
	return strings.ReplaceAll(p.source, "$value", string(p.valueFor(key)))
}

// query returns the statement that reads some columns of the rows of a key or group through the path.
func (p path) query(protocol Protocol, columns, key, where string) string {
	from := p.from(protocol)
	if p.source != "" { // the limit keeps the planner from merging the subquery with the condition outside of it
		from = "(" + p.sourceFor(key) + " LIMIT 1000000) s"
	}
	return fmt.Sprintf("SELECT %s FROM %s WHERE %s%s", columns, from, where, p.suffix)
}

// A direction is the sort order in an ORDER BY.
type direction string

const (
	ascending  direction = "ASC"
	descending direction = "DESC"
)

func (d direction) reverse() direction {
	if d == ascending {
		return descending
	}
	return ascending
}

// disorder describes the first two rows that are not in order, or returns "". Each row starts with its key.
func (p path) disorder(rows [][]string, order direction) string {
	for i := 1; i < len(rows); i++ {
		before, after := p.numberFor(rows[i-1][0]), p.numberFor(rows[i][0])
		if before != after && (before < after) != (order == ascending) {
			return fmt.Sprintf("%.100q (%d) precedes %.100q (%d) in ORDER BY %s %s", rows[i-1][0], before, rows[i][0], after,
				p.column, order)
		}
	}
	return ""
}

func (p path) outOfOrder() finding {
	return finding{Code: sqlspec.OutOfOrder, Subject: p.String(), Kind: p.kind}
}

// readThrough returns the content of the rows of a key or group. For an ordered path, it fetches the whole range and
// checks its order.
func (t *transaction) readThrough(p path, content, key, where string) result {
	if p.order == "" {
		return t.do("%s", p.query(t.config.Protocol, content, key, where))
	}
	found := t.do("%s", p.sourceFor(key))
	if disorder := p.disorder(found.rows, p.order); disorder != "" {
		t.impossible(p.outOfOrder(), "%s", disorder)
	}
	found.rows = slices.DeleteFunc(found.rows,
		func(row []string) bool { return row[0] != key && sqlspec.Group(row[0]) != key })
	for i, row := range found.rows {
		found.rows[i] = row[:strings.Count(content, ",")+1]
	}
	return found
}

// selectByAddress finds the physical address of a row, and then reads the row from there.
func selectByAddress(t *transaction, r row) result {
	addresses := t.do("SELECT ctid FROM %s WHERE %s%s", r.from, r.where, r.suffix)
	if len(addresses.rows) != 1 {
		return r.found(int64(len(addresses.rows)))
	}
	found := t.do("SELECT %s FROM %s WHERE ctid = %s::tid", r.content, r.from, text(addresses.value()))
	if len(found.rows) == 0 {
		t.impossible(finding{Code: sqlspec.WrongAddress, Kind: sqlspec.TIDScan}, "The key is %s", r.key)
	}
	return found
}
