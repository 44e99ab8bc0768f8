package sqlclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"coup/checker/txn"
	"coup/cluster"
	"coup/workload/sqlspec"
)

// closeTimeout bounds the goodbye to a server that may be gone.
const closeTimeout = 100 * time.Millisecond

// A Database is what the connections to the clusters of one product share. It is safe for concurrent use.
type Database struct {
	config   Config
	stamping chan struct{} // is held by the schema change that leaves a generation

	mu           sync.Mutex
	features     *features         // nil until a server has been probed
	used         map[string]bool   // the spellings, paths and schema changes that have succeeded
	refused      map[string]bool   // the schema changes that the server does not support
	failed       map[string]target // by operation: the schema change to repeat
	strange      map[string]string // by code: the first message of each error that coup does not know
	connections  map[*Connection]bool
	generation   int64            // the latest that was issued
	uncertain    map[int64]bool   // the generations of failed changes, which may still take effect
	acknowledged []acknowledgment // in order
	changes      uint64           // the number of schema changes so far
	seed         uint64
	complaints   map[string]findings // by node: those of schema changes, until an audit has reported them
	partial      bool                // an audit has covered only a part of a table
}

// New validates a configuration. It does not connect.
func New(c Config) (*Database, error) {
	if err := c.complete(); err != nil {
		return nil, err
	}
	return &Database{config: c, stamping: make(chan struct{}, 1), used: map[string]bool{}, refused: map[string]bool{},
		connections: map[*Connection]bool{}, uncertain: map[int64]bool{}, strange: map[string]string{},
		complaints: map[string]findings{}, failed: map[string]target{}}, nil
}

// CheckAt sets the level that transactions must satisfy, and keeps the one that they request. It must precede Connect.
func (d *Database) CheckAt(isolation string) { d.config.Isolation = cmp.Or(isolation, txn.Strictest) }

// Kinds returns the kinds of statements that the client may use, for [coup/systems.Declarer].
func (d *Database) Kinds() []string {
	kinds := map[string]bool{sqlspec.Savepoint: true, sqlspec.Prepared: true,
		sqlspec.InlineDDL: d.config.Protocol == PostgreSQL}
	for _, s := range spellings {
		if (s.protocol == "" || s.protocol == d.config.Protocol) && (!s.predicate || d.config.judgesPredicates()) {
			kinds[s.kind] = true
		}
	}
	for _, p := range pathsOf(d.config.Protocol) {
		kinds[p.kind] = true
	}
	return slices.DeleteFunc(sqlspec.Kinds(),
		func(kind string) bool { return !kinds[kind] || slices.Contains(d.config.Omit, kind) })
}

// Notes returns sentences for the scope of a verdict, about what the client has not tested so far.
func (d *Database) Notes() (notes []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.features == nil {
		return nil
	}
	if !d.features.forcesIndex() {
		notes = append(notes, sqlspec.NoIndex)
	}
	if lacking := slices.AppendSeq(slices.Clone(d.features.lacking), maps.Keys(d.refused)); len(lacking) > 0 {
		notes = append(notes, fmt.Sprintf("SQL was tested without what the server did not offer, or no plan showed: %s.",
			list(lacking)))
	}
	var unused []string
	for c := range d.connections {
		unused = append(unused, c.unused(d.used)...)
	}
	if len(unused) > 0 {
		notes = append(notes, fmt.Sprintf("These forms of SQL never succeeded: %s.", list(unused)))
	}
	if len(d.strange) > 0 {
		notes = append(notes, fmt.Sprintf("The SQL client does not know these errors: %s.",
			list(slices.Collect(maps.Values(d.strange)))))
	}
	if len(d.config.Omit) > 0 {
		notes = append(notes, fmt.Sprintf("The system file omits these forms of SQL: %s.", list(d.config.Omit)))
	}
	if !d.config.judgesPredicates() {
		notes = append(notes, "Row counts and conflicts were not used as reads, because the isolation level allows "+
			"statements to miss rows.")
	}
	if d.partial {
		notes = append(notes, fmt.Sprintf("Each audit of a table with more than %d rows compared a random part of it.",
			auditedRows))
	}
	return notes
}

// maxStrange is the number of unknown errors that the scope lists.
const maxStrange = 10

// noteError remembers an error for the scope, if it came from the server and coup does not know it, or if it
// denies a feature that has worked.
func (d *Database) noteError(err error) {
	if e, is := errors.AsType[*serverError](err); is && (e.class == unknown || e.class == unsupported) {
		d.mu.Lock()
		defer d.mu.Unlock()
		if d.strange[e.code] == "" && len(d.strange) < maxStrange {
			d.strange[e.code] = fmt.Sprintf("%.100q (%s)", d.config.redact(e.message), e.code)
		}
	}
}

// open connects to a node, and returns a script for the new session. If that fails, the script has the error.
func (d *Database) open(ctx context.Context, node cluster.Node) *script {
	s := &script{ctx: ctx, config: &d.config}
	switch at, err := url.Parse(node.ClientURL); {
	case err != nil || at.Host == "":
		s.err = fmt.Errorf("%s is down", node.ID)
	case s.config.Open != nil:
		s.session, s.err = openLink(ctx, s.config, node.ID)
	case s.postgresql():
		s.session, s.err = dialPostgreSQL(ctx, s.config, at.Host)
	default:
		s.session, s.err = dialMySQL(ctx, s.config, at.Host)
	}
	if s.err != nil { // a refused login proves nothing about the data
		s.err = fmt.Errorf("could not connect: %s", strings.Join(strings.Fields(d.config.redact(s.err.Error())), " "))
	}
	return s
}

func (s *script) close() {
	if s.session != nil {
		s.session.close()
	}
}

// nextGeneration returns a number above all earlier ones, also those of an earlier process.
func (d *Database) nextGeneration() int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.generation = max(d.generation+1, time.Now().UnixMilli())
	return d.generation
}

// A dryRun is a session that only accepts statements.
type dryRun struct{ session }

func (dryRun) run(context.Context, string) (result, error) { return result{}, nil }

// Describe returns the statements that create the schema, followed by those of the named maintenance operations.
func (d *Database) Describe(operations ...string) []string {
	s := &script{config: &d.config, session: dryRun{}}
	s.createSchema()
	all := &features{indexes: pathsOf(d.config.Protocol)}
	for _, v := range schemaChanges {
		if slices.Contains(operations, v.operation) && (v.protocol == "" || v.protocol == d.config.Protocol) {
			s.log = append(s.log, "", fmt.Sprintf("-- One form of %s: %s", v.operation, v.name))
			v.do(&change{script: s, features: all, generation: 1, table: "lists", acknowledge: func(...property) {}})
		}
	}
	return s.log
}
