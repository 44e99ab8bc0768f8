// Package sqlclient is the built-in client of the workload sql, for servers that speak the protocol of PostgreSQL or
// MySQL.
//
// It spells each micro-operation of a transaction in one of many equivalent ways (spellings.go), through one of many
// access paths (paths.go). It also changes the schema without changing the data (changes.go), and audits a node
// (audit.go). It judges nothing but responses that no correct database can give; isolation is left to checker/txn.
//
// Package couptest must not import it, because of its drivers.
package sqlclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"coup/checker/txn"
	"coup/workload/sqlspec"
)

// A Protocol is a wire protocol, together with its dialect of SQL.
type Protocol string

// The protocols.
const (
	PostgreSQL Protocol = "postgresql"
	MySQL      Protocol = "mysql" // also of MariaDB
)

var protocols = map[string]Protocol{"postgresql": PostgreSQL, "postgres": PostgreSQL, "mysql": MySQL, "mariadb": MySQL}

// ParseProtocol returns the protocol of a product or URL scheme, such as mariadb.
func ParseProtocol(name string) (Protocol, error) {
	if p, known := protocols[name]; known {
		return p, nil
	}
	return "", fmt.Errorf("there is no SQL protocol %q: use postgresql, mariadb or mysql", name)
}

// The isolation levels of SQL.
const (
	serializable   = "serializable"
	repeatableRead = "repeatable read"
	readCommitted  = "read committed"
)

// A Config says how to use a database. The addresses come from the nodes.
type Config struct {
	Protocol       Protocol
	User, Password string
	Database       string            // the PostgreSQL database to connect to
	Schema         string            // holds all that the client creates; a database in MySQL
	DefaultSchema  string            // used if Schema is empty and the run has no namespace; by default "coup"
	Parameters     map[string]string // of the driver's URL, such as sslmode

	Isolation string // the level of checker/txn that transactions must satisfy; empty for the strictest
	Level     string // the level that they request in SQL; by default the one that corresponds to Isolation

	// SinglePrimary means that one node accepts writes, and that the others report being read-only.
	SinglePrimary bool
	// Ready is a query that must return true on a writable node before the tables are created. It may be empty.
	Ready string
	// BeforeCommit is a statement that ends every transaction. It may be empty.
	BeforeCommit string
	// Omit names the kinds of statements and the constraints that are not to be used.
	Omit []string

	// Open, if it is not nil, connects to a node in place of the login above. The server then belongs to somebody else,
	// so nothing is created that has an effect outside of Schema.
	Open func(ctx context.Context, node string) (Link, error)
	// Identify is a query that must return true on each of those links, or else it leads to the wrong server.
	Identify string

	named     bool   // Schema was given
	namespace string // see Database.UseNamespace
}

var schemaName = regexp.MustCompile(`^[a-z_][a-z0-9_]{0,62}$`)

// complete validates the configuration and fills in its defaults.
func (c *Config) complete() (err error) {
	if c.Protocol, err = ParseProtocol(string(c.Protocol)); err != nil {
		return err
	}
	c.named = c.Schema != ""
	if c.Schema = cmp.Or(c.Schema, c.DefaultSchema, "coup"); !schemaName.MatchString(c.Schema) {
		return fmt.Errorf("schema: %q is not a valid name: use up to 63 lowercase letters, digits and underscores", c.Schema)
	}
	c.Isolation = cmp.Or(c.Isolation, txn.Strictest)
	if _, err := txn.FindLevel(c.Isolation); err != nil {
		return err
	}
	c.Level = cmp.Or(strings.ToLower(strings.ReplaceAll(c.Level, "-", " ")), levelFor(c.Isolation))
	if !slices.Contains([]string{serializable, repeatableRead, readCommitted}, c.Level) {
		return fmt.Errorf("level: %q is not an isolation level of SQL: use %s, %s or %s", c.Level, serializable,
			repeatableRead, readCommitted)
	}
	if _, has := c.Parameters["password"]; has {
		return errors.New("parameters: a password would be stored with the results: pass it in the environment")
	}
	known := append(sqlspec.Kinds(), checkConstraint, foreignKey)
	for _, word := range c.Omit {
		if !slices.Contains(known, word) {
			return fmt.Errorf("omit: there is no %q: use %s", word, strings.Join(known, ", "))
		}
	}
	return nil
}

// levelFor returns the weakest level of SQL that can satisfy a level of checker/txn.
func levelFor(isolation string) string {
	switch {
	case strings.HasSuffix(isolation, "serializable"):
		return serializable
	case strings.HasSuffix(isolation, "committed"):
		return readCommitted
	}
	return repeatableRead
}

// judgesPredicates reports whether a row count or a conflict counts as a read. At read committed it does not, because a
// statement may skip a row that another transaction changes meanwhile: see "Read Committed Isolation Level" in
// PostgreSQL's manual, and the semi-consistent reads in "Transaction Isolation Levels" in MySQL's.
func (c *Config) judgesPredicates() bool { return levelFor(c.Isolation) != readCommitted }

// redact removes the password from a message.
func (c *Config) redact(text string) string {
	if c.Password == "" {
		return text
	}
	return strings.NewReplacer(c.Password, "****", url.QueryEscape(c.Password), "****").Replace(text)
}
