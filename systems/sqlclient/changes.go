package sqlclient

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"coup/cluster"
	"coup/nemesis"
	"coup/systems"
	"coup/workload/sqlspec"
)

// A property is a part of the schema that shows the generation of the latest change to it. Generations increase, so an
// audit can tell whether an acknowledged change is present.
type property string

const (
	ofLists property = "the default of lists.gen"
	ofSpare property = "the default of spare.gen"
	ofIndex property = "the rebuilt index of lists"
)

// A change is a schema change in progress.
type change struct {
	*script
	features   *features
	generation int64
	table      string // lists or items, for the forms that apply to either
	// acknowledge records that the properties now show the generation.
	acknowledge func(...property)
}

// A form is one way to perform a maintenance operation. None changes the data that transactions see.
type form struct {
	operation, name string
	protocol        Protocol // empty for both
	needs           string   // a feature, or ""
	stamps          bool     // it leaves a generation
	transactional   bool     // nobody may see its intermediate states
	do              func(*change)
}

// The maintenance operations.
const (
	opIndex   = "sql-index"
	opReindex = "sql-reindex"
	opVacuum  = "sql-vacuum"
	opRewrite = "sql-rewrite"
	opSwap    = "sql-swap"
)

// statements returns a form that sends each statement, with the table in the place of TABLE_NAME.
func statements(operation string, p Protocol, name string, all ...string) form {
	return form{operation: operation, name: name, protocol: p, do: func(c *change) {
		for _, statement := range all {
			c.checkMessages(c.do("%s", strings.ReplaceAll(statement, "TABLE_NAME", c.table)))
		}
	}}
}

// inTransaction marks a form that needs transactional DDL.
func inTransaction(f form) form {
	f.transactional = true
	return f
}

// checkMessages turns the errors into failures that MySQL's table maintenance statements return as rows.
func (s *script) checkMessages(r result) {
	for _, row := range r.rows {
		if len(row) == 4 && strings.EqualFold(row[2], "error") && s.err == nil {
			if s.err = errors.New(row[3]); strings.Contains(strings.ToLower(row[3]), "corrupt") {
				s.err = &serverError{code: row[1], message: row[3], class: corrupt}
			}
		}
	}
}

// buildIndex returns a form that builds a new generation of the rebuilt index, and then drops the older ones.
func buildIndex(p Protocol, name, create, drop string) form {
	return form{operation: opIndex, name: name, protocol: p, needs: rebuiltIndex, stamps: true, do: func(c *change) {
		c.do(create, rebuiltIndex+strconv.FormatInt(c.generation, 10))
		c.acknowledge(ofIndex)
		for _, index := range c.indexes("lists") {
			if generation, is := index.generation(); is && generation < c.generation {
				c.do(drop, index.name)
			}
		}
	}}
}

// reindexConcurrently first drops what interrupted calls have left, as the manual of REINDEX advises.
func reindexConcurrently(name string, targets ...string) form {
	return form{operation: opReindex, name: name, protocol: PostgreSQL, do: func(c *change) {
		for _, index := range c.indexes(c.table) {
			if !index.valid && (strings.Contains(index.name, "_ccnew") || strings.Contains(index.name, "_ccold")) {
				c.do("DROP INDEX CONCURRENTLY IF EXISTS @%s", index.name)
			}
		}
		for _, target := range targets {
			c.do("REINDEX %s", strings.ReplaceAll(target, "TABLE_NAME", c.table))
		}
	}}
}

func alterMySQL(algorithm string) form {
	return form{operation: opRewrite, name: "replace a column with ALGORITHM=" + algorithm, protocol: MySQL, stamps: true,
		do: func(c *change) {
			c.do("ALTER TABLE @lists DROP COLUMN gen, ADD COLUMN gen bigint NOT NULL DEFAULT %d, ALGORITHM=%s", c.generation,
				algorithm)
			c.acknowledge(ofLists)
		}}
}

var schemaChanges = []form{
	buildIndex(PostgreSQL, "CREATE INDEX", "CREATE INDEX %s ON @lists ((id | 0))", "DROP INDEX IF EXISTS @%s"),
	buildIndex(PostgreSQL, "CREATE INDEX CONCURRENTLY", "CREATE INDEX CONCURRENTLY %s ON @lists ((id | 0))",
		"DROP INDEX CONCURRENTLY IF EXISTS @%s"),
	buildIndex(MySQL, "CREATE INDEX", "CREATE INDEX %s ON @lists (id)", "DROP INDEX %s ON @lists"),
	buildIndex(MySQL, "ADD INDEX with ALGORITHM=COPY", "ALTER TABLE @lists ADD INDEX %s (id), ALGORITHM=COPY",
		"ALTER TABLE @lists DROP INDEX %s"),

	statements(opReindex, PostgreSQL, "REINDEX", "REINDEX TABLE @TABLE_NAME"),
	reindexConcurrently("REINDEX TABLE CONCURRENTLY", "TABLE CONCURRENTLY @TABLE_NAME"),
	reindexConcurrently("REINDEX INDEX CONCURRENTLY", "INDEX CONCURRENTLY @lists_pkey", "INDEX CONCURRENTLY @items_pkey"),
	statements(opReindex, MySQL, "replace the primary key",
		"ALTER TABLE @lists DROP PRIMARY KEY, ADD PRIMARY KEY (k), FORCE"),
	{operation: opReindex, name: "replace an index", protocol: MySQL, needs: "items_covering", do: func(c *change) {
		c.do("ALTER TABLE @items DROP INDEX items_covering, ADD INDEX items_covering (grp, k DESC)")
		c.do("ALTER TABLE @items DROP INDEX items_covering, ADD INDEX items_covering (grp, k)")
	}},

	statements(opVacuum, PostgreSQL, "VACUUM", "VACUUM (INDEX_CLEANUP ON, ANALYZE) @lists, @items, @removed"),
	statements(opVacuum, PostgreSQL, "VACUUM FREEZE", "VACUUM (FREEZE) @lists, @items, @removed, @parents"),
	statements(opVacuum, PostgreSQL, "CHECKPOINT", "VACUUM @TABLE_NAME", "CHECKPOINT"),
	statements(opVacuum, MySQL, "OPTIMIZE TABLE", "OPTIMIZE TABLE @TABLE_NAME"),
	statements(opVacuum, MySQL, "ANALYZE TABLE", "ANALYZE TABLE @lists, @items, @removed"),

	statements(opRewrite, PostgreSQL, "VACUUM FULL", "VACUUM FULL @TABLE_NAME"),
	statements(opRewrite, PostgreSQL, "CLUSTER", "CLUSTER @TABLE_NAME USING TABLE_NAME_pkey"),
	{operation: opRewrite, name: "ALTER COLUMN TYPE", protocol: PostgreSQL, needs: lockTable, stamps: true,
		do: func(c *change) {
			c.do("ALTER TABLE @lists ALTER gen TYPE bigint USING %d, ALTER gen SET DEFAULT %[1]d", c.generation)
			c.acknowledge(ofLists)
		}},
	inTransaction(form{operation: opRewrite, name: "SET UNLOGGED and SET LOGGED", protocol: PostgreSQL, needs: lockTable,
		do: func(c *change) { c.do("BEGIN; ALTER TABLE @lists SET UNLOGGED; ALTER TABLE @lists SET LOGGED; COMMIT") }}),
	statements(opRewrite, MySQL, "ALTER TABLE FORCE", "ALTER TABLE @TABLE_NAME FORCE"),
	alterMySQL("INSTANT"), alterMySQL("INPLACE"), alterMySQL("COPY"),

	inTransaction(statements(opSwap, PostgreSQL, "rename a table", "BEGIN", "ALTER TABLE @items RENAME TO items_moved",
		"ALTER TABLE @items_moved RENAME TO items", "COMMIT")),
	inTransaction(form{operation: opSwap, name: "replace a table with a copy", protocol: PostgreSQL, needs: lockTable,
		stamps: true, do: swapLists}),
	// RENAME TABLE is atomic; see "Atomic DDL" in the manuals of MariaDB 10.6 and MySQL 8.
	statements(opSwap, MySQL, "swap two tables twice", "RENAME TABLE @lists TO @items_moved, @removed TO @lists, "+
		"@items_moved TO @removed, @lists TO @items_moved, @removed TO @lists, @items_moved TO @removed"),
	{operation: opSwap, name: "replace a table with a new one", protocol: MySQL, stamps: true, do: func(c *change) {
		c.do("DROP TABLE IF EXISTS @spare_next, @spare_old")
		next := "spare_next"
		c.createSpare(next, c.generation)
		c.do("RENAME TABLE @spare TO @spare_old, @%s TO @spare", next)
		c.acknowledge(ofSpare)
		c.do("DROP TABLE @spare_old")
	}},
}

func swapLists(c *change) {
	c.do("BEGIN ISOLATION LEVEL READ COMMITTED")
	c.do("LOCK @lists")
	c.createLists("lists_next", c.generation)
	c.do("INSERT INTO @lists_next (k, id, v, n) SELECT k, id, v, n FROM @lists")
	c.do("DROP TABLE @lists")
	c.do("ALTER TABLE @lists_next RENAME TO lists")
	c.do("ALTER INDEX @lists_next_pkey RENAME TO lists_pkey")
	changed := []property{ofLists}
	for _, p := range c.features.indexes {
		if p.table == "lists" && p.create != "" {
			c.do("%s", strings.Replace(p.create, rebuiltIndex+"0", rebuiltIndex+strconv.FormatInt(c.generation, 10), 1))
		}
		if p.index == rebuiltIndex {
			changed = append(changed, ofIndex)
		}
	}
	c.do("COMMIT")
	c.acknowledge(changed...)
}

// changeTimeout is the timeout of one schema change.
const changeTimeout = 10 * time.Second

// Maintenance returns the schema changes, as maintenance operations of the workload sql.
func (d *Database) Maintenance() (all []systems.Maintenance) {
	for _, operation := range []string{opIndex, opReindex, opVacuum, opRewrite, opSwap} {
		m := systems.Maintenance{Name: operation, Timeout: changeTimeout, Workloads: []string{sqlspec.Workload},
			Blocks: operation != opVacuum || d.config.Protocol == MySQL,
			Do: func(ctx context.Context, at cluster.Node, _ []cluster.Node) error {
				return d.change(ctx, at, operation)
			}}
		if d.config.SinglePrimary {
			m.On = "leader"
		}
		all = append(all, m)
	}
	return all
}

// change performs a form of an operation. If the server does not support that form, it tries another.
func (d *Database) change(ctx context.Context, at cluster.Node, operation string) error {
	for range schemaChanges {
		c, f, ok := d.chooseForm(operation)
		if !ok {
			break
		}
		err := d.perform(ctx, at, c, f)
		d.mu.Lock()
		d.used[f.name] = d.used[f.name] || err == nil
		refused := classOf(err) == unsupported && !d.used[f.name]
		if refused {
			d.refused[f.name] = true
		}
		if err == nil && d.failed[operation] == (target{f.name, c.table}) || refused {
			delete(d.failed, operation)
		} else if fromServer(err) && classOf(err) != conflict {
			d.failed[operation] = target{f.name, c.table}
		}
		d.mu.Unlock()
		if refused {
			continue
		}
		if d.noteError(err); classOf(err) == corrupt {
			damage := finding{Code: sqlspec.SchemaChangeFailed, Subject: err.Error(), Damage: true}
			d.complain(at.ID, findings{sqlspec.Findings{damage}, c.tail()})
		}
		if err != nil {
			err = errors.New(f.name + ": " + d.config.redact(err.Error()))
		}
		return err
	}
	return systems.Failed(errors.New("the tables do not exist yet, or the server supports no form of this operation"))
}

// A target is a form of a schema change, and the table to which it applies.
type target struct{ form, table string }

// chooseForm repeats a form that the server has rejected until it succeeds. The other forms of its operation would
// otherwise hide that it no longer works.
func (d *Database) chooseForm(operation string) (_ *change, _ form, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	forms := slices.DeleteFunc(slices.Clone(schemaChanges), func(f form) bool {
		return f.operation != operation || f.protocol != d.config.Protocol || d.refused[f.name] || d.features == nil ||
			f.needs != "" && !d.features.has[f.needs] || f.transactional && !d.features.has[transactionalDDL]
	})
	if len(forms) == 0 {
		return nil, form{}, false
	}
	failed := d.failed[operation]
	if i := slices.IndexFunc(forms, func(f form) bool { return f.name == failed.form }); i >= 0 {
		return &change{features: d.features, table: failed.table}, forms[i], true
	}
	d.changes++
	random := rand.New(rand.NewPCG(d.seed, d.changes))
	return &change{features: d.features, table: tables[random.IntN(2)].name}, forms[random.IntN(len(forms))], true
}

func (d *Database) perform(ctx context.Context, at cluster.Node, c *change, f form) error {
	probes := f.transactional && slices.Contains(d.config.Omit, sqlspec.InlineDDL)
	if f.stamps || probes { // generations must take effect in order, and probes share their tables
		select {
		case d.stamping <- struct{}{}:
			defer func() { <-d.stamping }()
		case <-ctx.Done():
			return ctx.Err()
		}
		c.generation = d.nextGeneration()
		d.mu.Lock()
		d.uncertain[c.generation] = true
		d.mu.Unlock()
	}
	c.script = d.open(ctx, at)
	defer c.close()
	if c.isReadOnly() {
		return errReadOnly
	}
	if probes {
		c.requireTransactionalDDL()
	}
	var before map[property]int64
	if f.stamps {
		before = d.checkEarlier(c, at.ID)
	}
	c.acknowledge = func(properties ...property) {
		if c.err == nil {
			d.acknowledge(acknowledgment{time.Now(), at.ID, c.generation, properties, before})
		}
	}
	if c.postgresql() && strings.Contains(f.name, "CONCURRENTLY") {
		defer d.prolongPhases(ctx, at)()
	}
	f.do(c)
	return c.err
}

// checkEarlier checks the acknowledged changes before c overwrites their traces, and returns those.
func (d *Database) checkEarlier(c *change, node string) map[property]int64 {
	d.mu.Lock()
	var opened time.Time
	for connection := range d.connections {
		if connection.opened.After(opened) {
			opened = connection.opened
		}
	}
	d.mu.Unlock()
	changes := d.acknowledgedIn(sqlspec.Past{From: opened, To: time.Now()})
	a := &audit{db: d, node: node, transaction: &transaction{script: *c.script, features: c.features}}
	a.catchUp(changes)
	a.beginSnapshot()
	shown := a.generations()
	a.do("COMMIT")
	if a.requireChanges(changes, shown); len(a.found.all) > 0 {
		d.complain(node, a.found)
	}
	c.err = a.err
	return shown
}

// phaseTime is how long each transaction of prolongPhases lasts.
const phaseTime = 150 * time.Millisecond

// prolongPhases keeps a transaction open until stop is called. A concurrent schema change waits for the open ones
// between its phases, so clients and faults then meet each of its intermediate states. On a small table, those would be
// over at once.
func (d *Database) prolongPhases(ctx context.Context, at cluster.Node) (stop func()) {
	s := d.open(ctx, at)
	stopped, stop := context.WithCancel(ctx)
	go func() {
		defer s.close()
		for s.err == nil && stopped.Err() == nil {
			s.do("BEGIN; LOCK @lists, @items IN ROW EXCLUSIVE MODE")
			nemesis.Pause(stopped, phaseTime)
			s.do("ROLLBACK")
		}
	}()
	return stop
}

// An acknowledgment records that a node has set properties to a generation.
type acknowledgment struct {
	at         time.Time
	node       string
	generation int64
	properties []property
	before     map[property]int64 // what the schema showed until then
}

func (d *Database) acknowledge(a acknowledgment) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.uncertain, a.generation)
	d.acknowledged = append(d.acknowledged, a)
}

// acknowledged returns the changes that the cluster has acknowledged. On a crash image, only those before the crash
// count.
func (c *Connection) acknowledged(ctx context.Context) []acknowledgment {
	past, onImage := sqlspec.PastOf(ctx)
	if !onImage {
		past = sqlspec.Past{From: c.opened, To: time.Now()}
	}
	return c.db.acknowledgedIn(past)
}

func (d *Database) acknowledgedIn(past sqlspec.Past) []acknowledgment {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(d.acknowledged),
		func(a acknowledgment) bool { return a.at.Before(past.From) || a.at.After(past.To) })
}
