//go:build linux

package sqlclient

import (
	"context"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/workload/sqlspec"
)

// A rewritingSession gives a server one behavior of another product.
type rewritingSession struct {
	session
	rewrite func(sql string) string
}

func (s rewritingSession) run(ctx context.Context, sql string) (result, error) {
	return s.session.run(ctx, s.rewrite(sql))
}

// probeThrough probes the server with a replacement in each statement. It also returns the statements.
func (b *bench) probeThrough(pattern, replacement string) (_ *features, sent string) {
	s, matcher := b.db.open(b.server.t.Context(), b.server.node()), regexp.MustCompile(pattern)
	defer s.close()
	s.session = rewritingSession{s.session, func(sql string) string {
		sent += sql + "\n"
		return matcher.ReplaceAllString(sql, replacement)
	}}
	f := s.probe(s.readMeta())
	require.NoError(b.server.t, s.err)
	return f, sent
}

// Catches a probe that believes the absence of an error, damages the real tables, or sends what is omitted.
func TestPostgreSQLProbeOnRealServers(t *testing.T) {
	t.Parallel()
	s := newServer(t, PostgreSQL)
	s.start()
	b := s.connect(Config{})
	require.Equal(t, inlineChanges, b.db.features.inline)
	for _, behavior := range []string{"$0; COMMIT; BEGIN", "COMMIT; BEGIN; $0"} {
		f, _ := b.probeThrough(`^ALTER TABLE.*`, behavior)
		require.Empty(t, f.inline)
		require.Contains(t, f.lacking, transactionalDDL)
		db := s.database(Config{})
		db.features = f
		require.ErrorContains(t, db.change(t.Context(), s.node(), opSwap), "supports no form")
	}
	f, _ := b.probeThrough(`(TRUNCATE \S+); ROLLBACK TO SAVEPOINT undone`, "$1")
	require.Len(t, f.inline, len(inlineChanges)-1)
	f, _ = b.probeThrough(`^MERGE .*`, "DO 'BEGIN RAISE internal_error; END'")
	require.Empty(t, f.lacking, "a form that is broken must stay in use")
	f, _ = b.probeThrough(`^(MERGE |SELECT .*ctid).*`, "SELECT absent")
	require.Equal(t, []string{"select by address"}, f.lacking, "only a system column may be missing")
	b.requireAudit(t, "")
	require.Equal(t, "0", b.sql("SELECT count(*) FROM pg_tables WHERE tablename LIKE 'scratch%'"))

	b.db.config.Omit = []string{sqlspec.InlineDDL, sqlspec.Merge}
	f, sent := b.probeThrough(`^EXPLAIN .*`, "SELECT 'a plan'")
	require.NotRegexp(t, "REINDEX|MERGE|ALTER|scratch", sent)
	b.db.features = f
	require.Contains(t, b.db.Notes()[0], "No index was tested")
	require.NoError(t, b.db.change(t.Context(), s.node(), opSwap))
}

func TestMariaDBProbeOnRealServers(t *testing.T) {
	t.Parallel()
	s := newServer(t, MySQL)
	s.start()
	f, _ := s.connect(Config{}).probeThrough(`^EXPLAIN SELECT`, "EXPLAIN FORMAT=JSON SELECT")
	require.True(t, f.forcesIndex())
}

func TestAPlanMayQuoteItsIndex(t *testing.T) {
	plan := result{rows: [][]string{{`Index Scan using "items_pkey" on "items"`}}}
	require.True(t, path{index: "items_pkey"}.proves(PostgreSQL, plan))
}

func TestWordsForReadOnly(t *testing.T) {
	for value, want := range map[string]bool{"0": false, "OFF": false, "1": true, "ON": true, "NO_LOCK_NO_ADMIN": true} {
		s := script{config: &Config{Protocol: MySQL}, session: cannedSession{result: result{rows: [][]string{{value}}}}}
		require.Equal(t, want, s.isReadOnly(), value)
	}
}

// Catches a replica that is called damaged before the tables have reached it, and one that loses them unnoticed.
func TestAReplicaThatIsBehindIsNotDamaged(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for _, hadTables := range []bool{false, true} {
		a := &audit{db: &Database{}, transaction: &transaction{features: &features{}, script: script{ctx: ctx,
			config: &Config{Protocol: PostgreSQL}, session: cannedSession{text: "meta", err: &serverError{class: missing}}}}}
		a.contentAfter(1, nil, nil, hadTables)
		a.conclude()
		_, damaged := a.err.(sqlspec.Findings)
		require.Error(t, a.err)
		require.Equal(t, hadTables, damaged)
	}
}
