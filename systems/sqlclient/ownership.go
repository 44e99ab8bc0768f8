package sqlclient

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"

	"coup/cluster"
	"coup/internal/namespace"
)

// marker is the table that shows that the tables with the client's names in a schema are coup's. It is created before
// any of them, and only where none exists.
const marker = "coup_marker"

// ownName matches the name of every table that the client creates, renames or drops.
var ownName = regexp.MustCompile(`(?i)^(meta|lists|items|removed|parents|spare|` + ledger +
	`)$|^(lists_next|items_moved|spare_next|spare_old|scratch_items|scratch_items_moved|scratch_removed)$`)

// UseNamespace prepares the client for a run on servers that have other data too. Unless the configuration names a
// schema, the namespace becomes the schema. It must be called before the run's first Connect, and does nothing if name
// is empty.
func (d *Database) UseNamespace(name string) {
	if name == "" || name == d.config.namespace {
		return
	}
	d.config.namespace = name
	if !d.config.named {
		d.config.Schema = name
	}
}

// sharesServer reports whether the server belongs to somebody else, so that nothing may have an effect outside of the
// schema.
func (c *Config) sharesServer() bool { return c.Open != nil || c.namespace != "" }

// listTables returns the names of the schema's tables and views. PostgreSQL's information_schema would omit those on
// which the user has no privilege, although the owner of a schema can drop them.
func (s *script) listTables() (names []string) {
	for _, row := range s.do(s.either("SELECT c.relname FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace "+
		"WHERE n.nspname = '%s' AND c.relkind IN ('r', 'p', 'v', 'm', 'f') ORDER BY 1",
		"SELECT table_name FROM information_schema.tables WHERE table_schema = '%s' ORDER BY 1"), s.config.Schema).rows {
		names = append(names, row[0])
	}
	return names
}

// requireOwnership fails the script if the schema has a table of somebody else that the client could change. On a
// shared server, a schema without the marker must have no table at all.
func (s *script) requireOwnership() {
	if s.config.Open != nil { // the run has just created the schema
		return
	}
	names := s.listTables()
	if slices.Contains(names, marker) {
		return
	}
	for _, name := range names {
		if s.config.sharesServer() || ownName.MatchString(name) {
			s.err = fmt.Errorf("the schema %s has a table that coup has not marked as its own: %s", s.config.Schema, name)
			return
		}
	}
}

// claimSchema creates the schema if it is missing, and marks it.
func (s *script) claimSchema() {
	if s.config.Open != nil || s.err != nil {
		return
	}
	s.do("CREATE SCHEMA IF NOT EXISTS %s", s.config.Schema)
	denied := s.err
	if !s.tolerate(unsupported) { // the user may own the schema without being allowed to create one
		denied = nil
	}
	s.do("CREATE TABLE IF NOT EXISTS @%s (id integer PRIMARY KEY)", marker)
	if s.err != nil && denied != nil {
		s.err = fmt.Errorf("the user may not create the schema %s: %w", s.config.Schema, denied)
	}
}

// RemoveNamespace drops the schema of a namespace at every writable node, if it is marked or still empty. A
// schema that the configuration names stays.
func (d *Database) RemoveNamespace(ctx context.Context, name string, nodes []cluster.Node) error {
	if !namespace.Valid(name) || name != d.config.Schema || d.config.named {
		return nil
	}
	var failures []error
	for _, node := range nodes {
		s := d.open(ctx, node)
		if tables := s.listTables(); (len(tables) == 0 || slices.Contains(tables, marker)) && !s.isReadOnly() {
			s.dropSchema()
		}
		s.close()
		if s.err != nil {
			failures = append(failures, s.err)
		}
	}
	return errors.Join(failures...)
}

func (s *script) dropSchema() {
	s.do("DROP SCHEMA IF EXISTS %s%s", s.config.Schema, s.either(" CASCADE", ""))
}
