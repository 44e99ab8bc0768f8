package sqlclient

import (
	"fmt"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"

	"coup/workload/sqlspec"
)

// A table is one of those that hold the workload's data.
type table struct {
	name    string
	column  string // by whose values an audit divides it, and which its special indexes cover
	content string // the columns that a read returns
	others  string // the remaining columns that transactions write
}

// tables lists the tables with data. A delete records the item in removed, so that a read can tell a row that is gone
// from one that is still to come.
var tables = []table{{"lists", "id", "k, v", "id, n"}, {"items", "grp", "k", "grp, id, parent, n"},
	{"removed", "grp", "k", "grp"}}

// tableOf returns the table of a key or group.
func tableOf(key string) table {
	if sqlspec.Group(key) != "" {
		return tables[1]
	}
	return tables[0]
}

// maxID is the largest result of idOf.
const maxID = 1<<62 - 1

// idOf returns the number by which secondary indexes find a key or a group. Rivals share it.
func idOf(key string) int64 {
	key, _ = sqlspec.Contested(key)
	return int64(xxhash.Sum64String(key) >> 2)
}

func isRival(key string) bool {
	_, is := sqlspec.Contested(key)
	return is
}

// parents is the number of rows in the table parents, which never change.
const parents = 3

// The optional constraints, by their names in Config.Omit.
const (
	checkConstraint = "check"
	foreignKey      = "foreign-key"
)

var constraints = []struct{ name, create string }{
	{checkConstraint, "ALTER TABLE @items ADD CONSTRAINT items_check CHECK (n >= 0)"},
	{foreignKey, "ALTER TABLE @items ADD CONSTRAINT items_parent FOREIGN KEY (parent) REFERENCES @parents (id)"},
}

// The table meta has a row for each optional part of the schema that the server has accepted, and these two.
const (
	metaComplete = "complete" // inserted last, so the schema is complete if it exists
	metaBarrier  = "barrier"  // see compare
)

func (s *script) keyType() string {
	return s.either("text", "varchar(200) CHARACTER SET ascii COLLATE ascii_bin")
}

// createLists creates a table like lists, without indexes. A rewrite sets the column gen and its default to its
// generation, so all rows always have the default.
func (s *script) createLists(name string, generation int64) {
	s.do("CREATE TABLE @%s (k %s NOT NULL, id bigint NOT NULL, v text NOT NULL, n integer NOT NULL DEFAULT 0, "+
		"gen bigint NOT NULL DEFAULT %d, CONSTRAINT %[1]s_pkey PRIMARY KEY (k))", name, s.keyType(), generation)
}

// createSpare creates a table like spare, which only schema changes use.
func (s *script) createSpare(name string, generation int64) {
	s.do("CREATE TABLE @%s (id integer PRIMARY KEY, gen bigint NOT NULL DEFAULT %d)", name, generation)
	s.do("INSERT INTO @%s (id) SELECT id FROM @parents", name)
}

// createSchema creates the tables, and replaces those that an interrupted call has left. The caller must have
// called requireOwnership.
func (s *script) createSchema() {
	s.claimSchema()
	s.do("DROP TABLE IF EXISTS @meta, @lists, @items, @removed, @spare, @%s", ledger)
	s.do("DROP TABLE IF EXISTS @parents")
	s.do("CREATE TABLE @meta (name varchar(100) PRIMARY KEY, value bigint NOT NULL DEFAULT 0)")
	s.do("CREATE TABLE @parents (id integer PRIMARY KEY)")
	s.do("INSERT INTO @parents VALUES (0), (1), (2)")
	s.createLists("lists", 0)
	s.do("CREATE TABLE @items (k %s PRIMARY KEY, id bigint NOT NULL, grp bigint NOT NULL, parent integer NOT NULL, "+
		"n integer NOT NULL DEFAULT 0)", s.keyType())
	s.do("CREATE TABLE @removed (grp bigint, k %s, PRIMARY KEY (grp, k))", s.keyType())
	s.createSpare("spare", 0)
	created := []string{metaBarrier, metaComplete}
	optional := func(name, statement string) {
		if s.err != nil {
			return
		}
		if s.do("%s", statement); s.err == nil {
			created = append(created, name)
		} else if lacksFeature(s.err) {
			s.err = nil
		}
	}
	optional(ledger, s.createLedger())
	if !s.omits(sqlspec.LargeValue) {
		optional(sqlspec.LargeValue, "ALTER TABLE @items ADD COLUMN bytes integer, ADD COLUMN payload text")
	}
	for _, p := range pathsOf(s.config.Protocol) {
		if p.create != "" && !slices.Contains(s.config.Omit, p.kind) {
			optional(p.index, p.create)
		}
	}
	for _, c := range constraints {
		if !slices.Contains(s.config.Omit, c.name) {
			optional(c.name, c.create+map[string]string{foreignKey: s.either(" DEFERRABLE", "")}[c.name])
		}
	}
	if s.postgresql() && !s.config.sharesServer() { // an extension belongs to the whole database
		optional("amcheck", "CREATE EXTENSION IF NOT EXISTS amcheck SCHEMA "+s.config.Schema)
	}
	s.do("INSERT INTO @meta (name) VALUES ('%s')", strings.Join(created, "'), ('"))
}

// readMeta returns the names in the table meta, or nil if the schema is not complete.
func (s *script) readMeta() (names []string) {
	for _, row := range s.do("SELECT name FROM @meta").rows {
		names = append(names, row[0])
	}
	if s.tolerate(missing); !slices.Contains(names, metaComplete) || !slices.Contains(names, metaBarrier) {
		return nil
	}
	return names
}

// isReadOnly reports whether the node is a replica that accepts no writes.
func (s *script) isReadOnly() bool {
	readOnly := s.do("%s", s.either("SELECT pg_is_in_recovery()", "SELECT @@read_only"))
	s.tolerate(unsupported)
	return !slices.Contains([]string{"", "f", "0", "OFF"}, readOnly.value()) // MariaDB 12 has several words for "on"
}

// itemValues returns the columns and values that insert an item.
func itemValues(key string, id, group, parent int64) string {
	return fmt.Sprintf("(k, id, grp, parent) VALUES (%s, %s, %s, %s)", text(key), number(id), number(group),
		number(parent))
}
