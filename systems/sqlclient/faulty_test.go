//go:build linux

package sqlclient

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/txn"
	"coup/cluster"
	"coup/history"
	"coup/systems"
	"coup/workload"
	"coup/workload/sqlspec"
)

// anomalies returns the names of those in the history that the configured level forbids, and the impossible responses.
func (b *bench) anomalies(settled time.Duration) (found []string) {
	ops, err := history.Ops(b.events)
	require.NoError(b.server.t, err)
	h := txn.New()
	h.Settled = settled
	for i := range ops {
		require.NoError(b.server.t, h.Add(&ops[i]))
		if strings.HasPrefix(ops[i].Error, history.ErrorImpossible) {
			found = append(found, ops[i].Error+"\n"+ops[i].SQL)
		}
	}
	level, _ := txn.FindLevel(b.db.config.Isolation)
	for _, a := range h.Check().Anomalies {
		if level.Forbids(a) {
			found = append(found, a.Name)
			b.server.t.Log(strings.Join(a.Story, "\n"))
		}
	}
	return found
}

// finish performs the final reads, and returns the anomalies.
func (b *bench) finish(load workload.Load) []string {
	settled := time.Since(b.begun)
	final := load.Final(workload.FinalReadOptions{Nodes: []string{"n1"}, Concurrency: 1, Pause: time.Millisecond})
	b.drive(final, 2*final.Wanted())
	require.Empty(b.server.t, final.Missing(), b.events[len(b.events)-1].Error)
	return b.anomalies(settled)
}

func (b *bench) requireAudit(t *testing.T, complaint string) {
	t.Helper()
	done := b.do(sqlspec.Audit)
	if complaint == "" {
		require.Equal(t, history.OK, done.Type, "%s\n%s", done.Error, done.SQL)
		return
	}
	require.Regexp(t, "^"+history.ErrorImpossible, done.Error)
	require.Contains(t, done.Error, "an audit found "+complaint)
	require.NotEmpty(t, done.SQL)
}

// checkCorrect runs every spelling, path and schema change on an undamaged server. It catches one that is invalid, is
// not equivalent to the others, or makes an audit fail.
func checkCorrect(t *testing.T, s *server, isolation string) {
	b := s.connect(Config{Schema: "correct", Isolation: isolation})
	require.Empty(t, b.db.features.lacking)
	// PostgreSQL before 15.20 has bugs in these two.
	b.features.inline = slices.DeleteFunc(b.features.inline, func(s string) bool { return strings.Contains(s, "CLUSTER") })
	b.features.spellings = slices.DeleteFunc(b.features.spellings,
		func(s spelling) bool { return s.name == "select by address" })
	checkPreparedAreBounded(t, b)
	load := b.load(3, 600)
	for _, f := range schemaChanges {
		if f.protocol == s.protocol {
			require.NoError(t, b.db.perform(t.Context(), s.node(), &change{features: b.db.features, table: "lists"}, f), f.name)
			b.requireAudit(t, "")
		}
	}
	b.operations.Store(broadMixes * mixLength)
	b.drive(load, 300)
	require.Empty(t, b.finish(load))
	for _, p := range b.features.indexes {
		require.Equal(t, b.features.isProven(p), b.db.used[p.audited()], p.String())
	}
	for _, e := range b.events {
		require.NotEqual(t, history.Info, e.Type, e.Error)
	}
	require.NoError(t, b.db.Drop(t.Context(), s.node()))
}

func checkPreparedAreBounded(t *testing.T, b *bench) {
	s := b.db.open(t.Context(), b.server.node())
	defer s.close()
	s.prepared = true
	for i := range 2 * MaxPrepared {
		s.do("SELECT %d + %s", i, number(1))
	}
	held := s.do("%s", s.either("SELECT count(*) FROM pg_prepared_statements",
		"SELECT sum(if(variable_name = 'COM_STMT_CLOSE', -1, 1) * variable_value) FROM information_schema.session_status "+
			"WHERE variable_name IN ('COM_STMT_PREPARE', 'COM_STMT_CLOSE')"))
	require.Equal(t, fmt.Sprint(MaxPrepared), held.value(), s.err)
}

// checkDamage damages a new schema for each case, and expects the audit's complaint.
func checkDamage(t *testing.T, s *server, cases [][]string) {
	for _, c := range cases {
		b := s.connect(Config{Schema: "damaged"})
		b.load(1, 20)
		b.requireAudit(t, "")
		b.sql(c[1:]...)
		b.requireAudit(t, c[0])
		require.NoError(t, b.db.Drop(t.Context(), s.node()))
	}
}

func TestMariaDBOnRealServers(t *testing.T) {
	t.Parallel()
	s := newServer(t, MySQL)
	s.start()
	// No setting that changes the results of correct statements may cause a finding.
	s.connect(Config{Schema: "settings"}).sql("SET GLOBAL sql_mode = 'EMPTY_STRING_IS_NULL'",
		"SET GLOBAL sql_select_limit = 5", "SET GLOBAL sql_safe_updates = 1")
	checkOwnership(t, s)
	checkCorrect(t, s, "serializable")
	checkDamage(t, s, [][]string{
		{"that a check constraint is not enforced", "ALTER TABLE @items DROP CONSTRAINT items_check"},
		{"a half-applied schema change", "ALTER TABLE @lists ALTER gen SET DEFAULT 7"},
	})
	checkConfiguredDelay(t, s)
}

// checkConfiguredDelay makes a MariaDB server a delayed replica, which never connects.
func checkConfiguredDelay(t *testing.T, s *server) {
	session := s.database(Config{}).open(t.Context(), s.node())
	defer session.close()
	require.Zero(t, session.configuredDelay())
	session.do("CHANGE MASTER TO master_host = '127.0.0.1', master_delay = 3600")
	require.Equal(t, time.Hour, session.configuredDelay())
	require.NoError(t, session.err)
}

func TestPostgreSQLOnRealServers(t *testing.T) {
	t.Parallel()
	s := newServer(t, PostgreSQL)
	s.start("--gin_fuzzy_search_limit=1")
	checkOwnership(t, s)
	checkCorrect(t, s, "snapshot-isolation") // some versions are not serializable
	checkDamage(t, s, [][]string{
		{"that a unique constraint is not enforced", "ALTER TABLE @items DISABLE TRIGGER ALL"},
		{"a half-applied schema change", "ALTER TABLE @lists ALTER gen SET DEFAULT 7"},
		{"a half-applied schema change", "ALTER TABLE @lists SET UNLOGGED"},
		{"that a constant table has changed", "UPDATE @spare SET id = 7 WHERE id = 2"},
		{"two rows with one unique value", "ALTER TABLE @items DISABLE TRIGGER ALL",
			"INSERT INTO " + row{key: sqlspec.Rival("g/u1", 0)}.newItem(),
			"INSERT INTO " + row{key: sqlspec.Rival("g/u1", 1)}.newItem()},
		ignoring("a unique constraint", "UPDATE", "NEW.id <> OLD.id"),
		ignoring("a foreign key", "UPDATE", "NEW.parent <> OLD.parent"),
		ignoring("a check constraint", "INSERT", "NEW.n < 0"),
		{"that NOT NULL is not enforced", "ALTER TABLE @lists ALTER v DROP NOT NULL"},
		{"that a deferred unique constraint is not enforced",
			"CREATE FUNCTION @immediate() RETURNS trigger AS $$BEGIN IF current_query() LIKE 'SET%' " +
				"THEN RETURN NULL; END IF; RETURN NEW; END$$ LANGUAGE plpgsql",
			"CREATE TRIGGER immediate BEFORE INSERT ON @items FOR EACH ROW EXECUTE FUNCTION @immediate()"},
		{"that the GIN of lists is missing", "DROP INDEX @lists_gin"},
		{"that a check constraint is not enforced", "DROP INDEX @lists_gin", "ALTER TABLE @items DROP CONSTRAINT items_check"},
	})
	checkFuzzySearch(t, s)
	checkChangedPayload(t, s)
	checkRollbackThatCommits(t, s)
	checkLostSchemaChange(t, s)
	checkPhantom(t, s)
	checkStaleIndex(t, s)
	checkDivergentReplica(t, s)
	checkLostCommit(t, s)
}

// ignoring returns a case for checkDamage in which one kind of statement succeeds although it violates a constraint.
func ignoring(constraint, statement, condition string) []string {
	return []string{"that " + constraint + " is not enforced",
		"CREATE FUNCTION @skip() RETURNS trigger AS $$BEGIN RETURN NULL; END$$ LANGUAGE plpgsql",
		fmt.Sprintf("CREATE TRIGGER skip BEFORE %s ON @items FOR EACH ROW WHEN (%s) EXECUTE FUNCTION @skip()", statement,
			condition)}
}

// checkFuzzySearch looks up a large group on a server whose GIN indexes are set to return only some of their matches.
func checkFuzzySearch(t *testing.T, s *server) {
	b := s.connect(Config{Schema: "fuzzy"})
	b.sql("INSERT INTO @items SELECT i, i, 1, 0 FROM generate_series(1, 100) i", "VACUUM @items")
	lookup := &transaction{script: *b.db.open(t.Context(), s.node()), features: b.features}
	defer lookup.close()
	lookup.planner = bitmapScans
	lookup.beginPostgreSQL(false)
	found := lookup.do("SELECT k FROM @items WHERE ARRAY[grp] @> ARRAY[1::bigint] AND n + 0 >= 0")
	require.EqualValues(t, 100, found.count)
}

func checkChangedPayload(t *testing.T, s *server) {
	b := s.connect(Config{Schema: "payload"})
	c := b.Client().(*client)
	defer c.Close()
	perform := func(form string, op history.Value) history.Event {
		done := b.perform(c, workload.Op{F: history.Txn, Value: history.ListOf(op), Node: "n1", Form: form})
		require.Contains(t, done.Forms, form)
		return done
	}
	require.Equal(t, history.OK, perform("insert of a large value on items", step("append", "k1/1", 1)).Type)
	b.requireAudit(t, "")
	b.sql("UPDATE @items SET payload = reverse(payload)")
	require.Contains(t, perform("select of a large value on items", workload.ReadOf("k1/1")).Findings,
		sqlspec.LargeValueChanged)
	require.Contains(t, b.do(sqlspec.Audit).Findings, sqlspec.LargeValueChanged)
	b.sql("UPDATE @items SET payload = NULL, bytes = NULL")
	require.Contains(t, b.do(sqlspec.Audit).Findings, sqlspec.LargeValueChanged)
	require.Equal(t, "k1/1", damagedPayload(result{rows: [][]string{{"k1/1", "", ""}}}, false))
	for _, form := range []string{"count of an update of a large value", "count of an update", "count of a merge",
		"update returning"} {
		require.Equal(t, history.OK, perform(form+" on items", workload.ReadOf("k1/1")).Type)
	}
	b.requireAudit(t, "")
	b.sql("UPDATE @items SET n = n - 1")
	b.requireAudit(t, "that an increment was lost")
}

// A committingSession commits when it is asked to roll back.
type committingSession struct{ session }

func (s committingSession) run(ctx context.Context, sql string) (result, error) {
	if sql == "ROLLBACK" {
		sql = "END"
	}
	return s.session.run(ctx, sql)
}

func checkRollbackThatCommits(t *testing.T, s *server) {
	b := s.connect(Config{Schema: "committing"})
	c := b.Client().(*client)
	defer c.Close()
	c.sessions["n1"] = committingSession{b.db.open(t.Context(), s.node()).session}
	done := b.perform(c, workload.Op{F: history.Txn, Value: history.ListOf(), Node: "n1", Class: sqlspec.Audit})
	require.Contains(t, done.Error, "a rollback did not undo an insert")
}

func checkLostSchemaChange(t *testing.T, s *server) {
	b := s.connect(Config{Schema: "reverted"})
	before := time.Now()
	require.NoError(t, b.db.change(t.Context(), s.node(), opIndex))
	b.requireAudit(t, "")
	b.sql("ALTER INDEX @" + b.sql("SELECT indexname FROM pg_indexes WHERE schemaname = 'reverted' AND "+
		"indexname LIKE '%rebuilt%'") + " RENAME TO " + rebuiltIndex + "0")
	b.db.uncertain[0] = true // a failed change is no excuse once it has been seen in effect
	const missing = "that an acknowledged change of the rebuilt index of lists is missing"
	b.requireAudit(t, missing)
	audit := func(ctx context.Context, node cluster.Node) string { // through a new connection, as on a crash image
		connection := b.db.Connect(systems.Settings{}, func() []cluster.Node { return []cluster.Node{node} })
		defer connection.Close()
		c := connection.Client().(*client)
		defer c.Close()
		return c.Do(ctx, workload.Op{F: history.Txn, Value: history.ListOf(), Node: node.ID, Class: sqlspec.Audit}).Error
	}
	now, promoted := time.Now(), s.node()
	promoted.ID = "n2"
	require.Contains(t, audit(sqlspec.OnImage(t.Context(), sqlspec.Past{From: before, To: now}), s.node()), missing)
	require.Contains(t, audit(sqlspec.OnImage(t.Context(), sqlspec.Past{From: before, To: now}), promoted), missing)
	require.Empty(t, audit(sqlspec.OnImage(t.Context(), sqlspec.Past{To: before}), s.node()), "it crashed before that")
	require.Empty(t, audit(t.Context(), s.node()), "it is a later cluster")
	require.NoError(t, b.db.change(t.Context(), s.node(), opIndex))
	b.requireAudit(t, missing) // although that change has replaced it
	b.requireAudit(t, "")
}

func micro(f, key string, value history.Value) history.Value {
	return history.ListOf(history.Text(f), history.Text(key), value)
}

// checkPhantom inserts an item between the two scans of a transaction.
func checkPhantom(t *testing.T, s *server) {
	for level, want := range map[string][]string{repeatableRead: nil, readCommitted: {"phantom"}} {
		b := s.connect(Config{Schema: "phantom", Isolation: "snapshot-isolation", Level: level})
		op := workload.Op{F: history.Txn, Value: history.ListOf(micro("scan", "k1/", nil), micro("scan", "k1/", nil))}
		ops, _ := parseTransaction(op.Value)
		scans := &transaction{script: *b.db.open(t.Context(), s.node()), features: b.features,
			random: rand.New(rand.NewPCG(0, 0))}
		scans.wait = func() {
			if len(scans.log) == 3 { // after BEGIN and the two statements of a scan
				require.Equal(t, history.OK, b.do("", micro("append", "k1/1", history.Int(sqlspec.Inserted))).Type)
			}
		}
		done := b.record(op.Invocation(0))
		done.Type, done.Value = history.OK, history.ListOf(scans.perform(ops)...)
		require.NoError(t, scans.err)
		scans.close()
		b.record(done)
		require.Equal(t, want, slices.Compact(b.anomalies(0)), level)
		require.NoError(t, b.db.Drop(t.Context(), s.node()))
	}
}

// checkStaleIndex loses the latest writes to each of the indexes of lists in a crash, and repairs them one by one.
func checkStaleIndex(t *testing.T, s *server) {
	b := s.connect(Config{Schema: "stale"})
	load, key := b.load(1, 30), "new"
	b.sql("REINDEX INDEX @lists_brin", "CHECKPOINT") // it now has a summary
	for n := 0; idOf(key) > maxID/10000; n++ {       // and this key is outside of that
		key = fmt.Sprint("new", n)
	}
	old := map[string][]byte{}
	indexes := slices.DeleteFunc(slices.Clone(b.features.indexes), func(p path) bool { return p.table != "lists" })
	name := func(p path) string { return "@" + strings.Replace(p.index, rebuiltIndex, rebuiltIndex+"0", 1) }
	for _, p := range indexes {
		file := filepath.Join(s.dir, "data", b.sql("SELECT pg_relation_filepath('"+name(p)+"')"))
		var err error
		old[file], err = os.ReadFile(file)
		require.NoError(t, err)
	}
	require.Equal(t, history.OK, b.do("", micro("append", key, history.Int(1))).Type)
	b.sql("CHECKPOINT")
	s.crash()
	for file, content := range old {
		require.NoError(t, os.WriteFile(file, content, 0))
	}
	s.start()
	for _, p := range indexes {
		b.requireAudit(t, "that the "+p.String()+" disagrees with its table. It lacks ("+key+" | 1)")
		b.sql("REINDEX INDEX " + name(p))
	}
	b.drive(load, 10)
	b.requireAudit(t, "")
}

// checkDivergentReplica compares two independent servers, of which the second has every barrier.
func checkDivergentReplica(t *testing.T, primary *server) {
	replica := newServer(t, PostgreSQL)
	replica.start("--recovery_min_apply_delay=1h") // only a standby obeys it
	other := replica.node()
	other.ID = "n2"
	b, own := primary.connect(Config{Schema: "divergent"}, other), replica.connect(Config{Schema: "divergent"})
	own.sql("UPDATE @meta SET value = 1e18")
	for _, on := range []*bench{b, own} {
		on.sql(row{key: "k1"}.newList("1"))
	}
	require.Equal(t, history.OK, b.do(sqlspec.Comparison).Type)
	own.sql("UPDATE @meta SET value = 0 WHERE name = '" + metaBarrier + "'")
	require.Regexp(t, "^"+history.ErrorDelayedReplica+": .* after 1h0m0s. The node is n2", b.do(sqlspec.Comparison).Error)
	own.sql("UPDATE @meta SET value = 1e18", "UPDATE @lists SET n = n + 100")
	require.Contains(t, b.do(sqlspec.Comparison).Error, history.ErrorImpossible+": replicas at rest differ")
	own.sql("UPDATE @lists SET n = n - 100", "DROP INDEX @lists_gin")

	b.db.config.Identify = "SELECT true" // as with endpoints, where no other audit of a replica has to succeed
	b.db.config.Open = func(ctx context.Context, node string) (Link, error) {
		at := map[string]*server{"n1": primary, "n2": replica}[node]
		opened := own.db.open(ctx, at.node())
		if opened.err != nil {
			return Link{}, opened.err
		}
		return Link{PostgreSQL: opened.session.(*postgresqlSession).conn}, nil
	}
	require.Contains(t, b.do(sqlspec.Comparison).Error, "the GIN of lists is missing or invalid. The node is n2")
	own.sql("DROP TABLE @spare")
	require.Regexp(t, "^"+history.ErrorImpossible+`.*"divergent.spare" does not exist.*The node is n2`,
		b.do(sqlspec.Comparison).Error)
}

// checkLostCommit crashes a server that acknowledges commits before it writes them.
func checkLostCommit(t *testing.T, s *server) {
	b := s.connect(Config{Schema: "lost", Isolation: "snapshot-isolation"})
	s.crash()
	s.start("--synchronous_commit=off", "--wal_writer_delay=10s", "--wal_writer_flush_after=1GB")
	load := b.load(1, 20)
	require.Equal(t, history.OK, b.do("", micro("append", "k1", history.Int(1000))).Type)
	s.crash()
	s.start()
	require.Contains(t, b.finish(load), "lost")
}
