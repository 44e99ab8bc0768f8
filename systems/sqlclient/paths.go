package sqlclient

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"coup/workload/sqlspec"
)

// A path is a way to find rows. In PostgreSQL, each index has an expression of its own, such as id + 0, so a condition
// and the planner's settings leave only one plan. In MySQL, a hint names the index.
type path struct {
	name   string // is part of signatures
	kind   string // empty if every run uses it
	table  string
	column string // that it looks up: k, id or grp
	index  string // its name, or the start of it; empty for a table scan
	create string // the statement that creates the index, if it is not part of the table

	// The conditions are formats that take a value, a list of values, or two bounds. The audit needs among or between.
	equal, among, between string
	unhinted              bool   // MySQL is left to choose the index
	bitmap                bool   // PostgreSQL can use it only in a bitmap scan
	sortKey               string // the expression by which a B-tree is ordered
	suffix                string // follows the condition of a plain read

	// The remaining fields are those of scanPaths.
	mode   string    // of PostgreSQL's planner
	node   string    // the text that its plan must contain; in MySQL, the join type
	source string    // a query that replaces the table, with $value for the value to look up
	order  direction // that of source; empty if it has none
	rare   bool      // only narrow mixes use it
}

// The modes of PostgreSQL's planner, of which each allows one type of scan.
const (
	indexScans    = "SET LOCAL enable_seqscan = off; SET LOCAL enable_bitmapscan = off"
	bitmapScans   = "SET LOCAL enable_seqscan = off; SET LOCAL enable_indexscan = off"
	tableScans    = "SET LOCAL enable_indexscan = off; SET LOCAL enable_bitmapscan = off"
	tidScans      = indexScans + "; SET LOCAL enable_tidscan = on"
	hashJoins     = indexScans + "; SET LOCAL enable_nestloop = off; SET LOCAL enable_mergejoin = off"
	mergeJoins    = indexScans + "; SET LOCAL enable_nestloop = off; SET LOCAL enable_hashjoin = off"
	parallelScans = tableScans + "; SET LOCAL parallel_setup_cost = 0; SET LOCAL parallel_tuple_cost = 0; " +
		"SET LOCAL min_parallel_table_scan_size = 0"
)

// assignedValue matches the values in a mode.
var assignedValue = regexp.MustCompile(`= \w+`)

// rebuiltIndex starts the name of the index that the operation sql-index replaces. A generation completes it.
const rebuiltIndex = "lists_rebuilt_"

func ordered(name, kind, table, column, index, expression, create string) path {
	terms := strings.Split(expression, " AND ")
	return path{name: name, kind: kind, table: table, column: column, index: index, create: create,
		sortKey: terms[len(terms)-1],
		equal:   expression + " = %s", among: expression + " IN (%s)", between: expression + " BETWEEN %s AND %s"}
}

func tableScan(table, column string) path {
	return path{name: "table scan", kind: sqlspec.TableScan, table: table, column: column, equal: column + " + 0 - 0 = %s"}
}

func postgresqlPaths() []path {
	const secondary, special = sqlspec.SecondaryIndex, sqlspec.SpecialIndex
	all := []path{
		ordered("primary key", "", "lists", "k", "lists_pkey", "k", ""),
		ordered("primary key", "", "items", "k", "items_pkey", "k", ""),
		ordered("primary key", "", "removed", "grp", "removed_pkey", "grp", ""),
		ordered("B-tree", secondary, "lists", "id", "lists_btree", "id", "CREATE INDEX lists_btree ON @lists (id DESC, n)"),
		ordered("rebuilt B-tree", secondary, "lists", "id", rebuiltIndex, "(id | 0)",
			"CREATE INDEX "+rebuiltIndex+"0 ON @lists ((id | 0))"),
		ordered("partial B-tree", secondary, "lists", "id", "lists_partial", "k <> '' AND (id - 0)",
			"CREATE INDEX lists_partial ON @lists ((id - 0)) WHERE k <> ''"),
		// Its entries are so wide that a page splits every few inserts, and the tree soon has three levels.
		ordered("wide B-tree", secondary, "lists", "id", "lists_wide", "(id << 0)",
			"CREATE INDEX lists_wide ON @lists ((id << 0), rpad(k, 450, '.'))"),
		ordered("nullable B-tree", sqlspec.LargeValue, "items", "grp", "items_nullable", "n + 0 >= 0 AND (grp >> 0)",
			"CREATE INDEX items_nullable ON @items ((grp >> 0), bytes NULLS FIRST)"),
		ordered("deferrable unique B-tree", secondary, "items", "id", "items_unique", "id",
			"ALTER TABLE @items ADD CONSTRAINT items_unique UNIQUE (id) DEFERRABLE"),
		ordered("covering B-tree", "", "items", "grp", "items_covering", "grp",
			"CREATE INDEX items_covering ON @items (grp, k)"),
	}
	for _, t := range tables[:2] {
		add := func(name, method, expression string, p path) {
			for _, condition := range []*string{&p.equal, &p.among, &p.between} {
				if *condition != "" { // the planner would rather read all of an index that has every column of the query
					*condition += " AND n + 0 >= 0"
				}
			}
			p.name, p.kind, p.table, p.column, p.index = name, special, t.name, t.column, t.name+"_"+method
			p.create = fmt.Sprintf("CREATE INDEX %s ON @%s USING %s ((%s))", p.index, t.name, method, expression)
			all = append(all, p)
		}
		hash, array, brin := t.column+" * 1", "ARRAY["+t.column+"]", t.column+" / 1"
		add("hash", "hash", hash, path{equal: hash + " = %s", among: hash + " IN (%s)"})
		add("GIN", "gin", array, path{equal: array + " @> ARRAY[%s::bigint]", among: array + " && ARRAY[%s]::bigint[]",
			bitmap: true})
		add("BRIN", "brin", brin, path{equal: brin + " = %s", between: brin + " BETWEEN %s AND %s", bitmap: true})
		for _, m := range [][3]string{{"GiST", "gist", t.column}, {"SP-GiST", "spgist", t.column + " + 0"}} {
			point := fmt.Sprintf("int8range(%s, %[1]s, '[]')", m[2])
			add(m[0], m[1], point, path{equal: point + " @> %s::bigint", between: point + " && int8range(%s, %s, '[]')"})
		}
		all = append(all, tableScan(t.name, t.column))
	}
	// The index only estimates the distance to a circle, so the scan has to reorder its rows.
	const circle = "circle(point(id >> 40, 0), 1)"
	return append(all, path{name: "nearest-neighbor GiST", kind: special, table: "lists", column: "id",
		index: "lists_nearest", create: "CREATE INDEX lists_nearest ON @lists USING gist (" + circle + ")",
		equal:   circle + " && circle(point(%[1]s::bigint >> 40, 0), 1) AND id + 0 - 0 = %[1]s",
		between: circle + " && circle(point(0, 0), 1e9) AND id + 0 - 0 BETWEEN %s AND %s",
		suffix:  " ORDER BY " + circle + " <-> point(0, 1e6)"})
}

func mysqlPaths() []path {
	const secondary, special = sqlspec.SecondaryIndex, sqlspec.SpecialIndex
	return []path{
		ordered("primary key", "", "lists", "k", "PRIMARY", "k", ""),
		ordered("primary key", "", "items", "k", "PRIMARY", "k", ""),
		ordered("primary key", "", "removed", "grp", "PRIMARY", "grp", ""),
		ordered("B-tree", secondary, "lists", "id", "lists_btree", "id", "CREATE INDEX lists_btree ON @lists (id DESC, n)"),
		ordered("rebuilt B-tree", secondary, "lists", "id", rebuiltIndex, "id",
			"CREATE INDEX "+rebuiltIndex+"0 ON @lists (id)"),
		ordered("prefix", special, "lists", "k", "lists_prefix", "k", "CREATE INDEX lists_prefix ON @lists (k(12))"),
		ordered("unique B-tree", secondary, "items", "id", "items_unique", "id",
			"CREATE UNIQUE INDEX items_unique ON @items (id)"),
		ordered("covering B-tree", "", "items", "grp", "items_covering", "grp",
			"CREATE INDEX items_covering ON @items (grp, k)"),
		ordered("nullable B-tree", sqlspec.LargeValue, "items", "grp", "items_nullable", "grp",
			"CREATE INDEX items_nullable ON @items (grp, bytes, payload(700))"),
		ordered("virtual column", special, "items", "grp", "items_virtual", "computed",
			"ALTER TABLE @items ADD COLUMN computed bigint AS (grp + 0) VIRTUAL, ADD INDEX items_virtual (computed)"),
		tableScan("lists", "id"), tableScan("items", "grp"),
	}
}

func pathsOf(p Protocol) []path {
	if p == PostgreSQL {
		return append(postgresqlPaths(), scanPaths(p)...)
	}
	return append(mysqlPaths(), scanPaths(p)...)
}

func (p path) String() string { return fmt.Sprintf("%s of %s", p.name, p.table) }

// audited names the audit of the path.
func (p path) audited() string { return "an audit of the " + p.String() }

// modes returns the planner modes that force the path.
func (p path) modes(protocol Protocol) []string {
	switch {
	case protocol != PostgreSQL:
		return []string{""}
	case p.index == "":
		return []string{cmp.Or(p.mode, tableScans)}
	case p.bitmap:
		return []string{bitmapScans}
	}
	return []string{indexScans, bitmapScans}
}

// from returns the table with the hint that forces the path.
func (p path) from(protocol Protocol) string {
	switch {
	case protocol == PostgreSQL || p.unhinted:
		return "@" + p.table
	case p.index == "":
		return "@" + p.table + " USE INDEX ()"
	}
	return fmt.Sprintf("@%s FORCE INDEX (%s)", p.table, p.index)
}

// valueFor returns what the path looks up to find a key.
func (p path) valueFor(key string) literal {
	if p.column == "k" {
		return text(key)
	}
	return number(p.numberFor(key))
}

// numberFor is like valueFor for the columns id and grp.
func (p path) numberFor(key string) int64 {
	if p.column == "grp" {
		return idOf(sqlspec.Group(key))
	}
	return idOf(key)
}

// where returns the condition that finds one row.
func (p path) where(key string) string {
	condition := fmt.Sprintf(p.equal, p.valueFor(key))
	if p.column == "grp" || isRival(key) { // the function keeps the planner from using the primary key
		condition += fmt.Sprintf(" AND concat(k) = %s", text(key))
	}
	return condition
}

// proves reports whether the output of EXPLAIN shows the path.
func (p path) proves(protocol Protocol, plan result) bool {
	return slices.ContainsFunc(plan.rows, func(row []string) bool {
		if p.node != "" && protocol == MySQL {
			return slices.Contains(row, p.node)
		}
		if p.node != "" {
			return strings.Contains(strings.Join(row, " "), p.node)
		}
		if protocol == PostgreSQL {
			line := strings.ReplaceAll(row[0], `"`, "") // quote_all_identifiers applies to plans
			return strings.Contains(line, " "+cmp.Or(p.index, "Seq Scan")) ||
				p.index == "" && strings.HasPrefix(line, "Seq Scan")
		}
		if p.index == "" {
			return slices.Contains(row, "ALL")
		}
		// The index is in two columns: those that are possible, and the one that was chosen.
		first := slices.Index(row, p.index)
		return first >= 0 && (slices.Contains(row[first+1:], p.index) || slices.Contains(row, "index"))
	})
}
