//go:build linux

package sqlclient

import (
	"context"
	"fmt"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/internal/namespace"
	"coup/systems"
)

// An interruptedSession stops working after a number of statements.
type interruptedSession struct {
	session
	left int
}

func (s *interruptedSession) run(ctx context.Context, sql string) (result, error) {
	if s.left--; s.left < 0 {
		return result{}, context.Canceled
	}
	return s.session.run(ctx, sql)
}

// checkOwnership gives the user tables with the client's names. It catches a run that changes them or leaves its own
// schema behind, whether it completes or is interrupted.
func checkOwnership(t *testing.T, s *server) {
	nodes := []cluster.Node{s.node()}
	user := s.database(Config{Schema: "shop"}).open(t.Context(), s.node())
	defer user.close()
	user.do("CREATE SCHEMA shop")
	for _, name := range []string{"meta", "lists", "items", "removed", "spare", "parents", ledger} {
		user.do("CREATE TABLE @%s (name varchar(20) PRIMARY KEY)", name)
		user.do("INSERT INTO @%s VALUES ('%s')", name, metaComplete)
	}
	state := func() (all []any) {
		for _, name := range user.listTables() {
			all = append(all, name, user.do("SELECT * FROM @%s", name).rows)
		}
		all = append(all, user.do("SELECT count(*) FROM information_schema.schemata").rows)
		if user.postgresql() {
			all = append(all, user.do("SELECT extname FROM pg_extension").rows)
		}
		require.NoError(t, user.err)
		return all
	}
	before := state()
	setUp := func(c Config, name string) (*bench, error) {
		db := s.database(c)
		db.UseNamespace(name)
		b := &bench{server: s, Connection: db.Connect(systems.Settings{}, func() []cluster.Node { return nodes })}
		t.Cleanup(b.Close)
		_, err := b.awaitSetup(t.Context(), s.node())
		return b, err
	}

	name := namespace.Of(namespace.NewPrefix())
	for _, refused := range []struct {
		Config
		namespace string
	}{{Config{Schema: "shop"}, name}, {Config{Schema: "shop"}, ""}, {Config{DefaultSchema: "shop"}, ""}} {
		b, err := setUp(refused.Config, refused.namespace)
		require.ErrorContains(t, err, "the schema shop has a table that coup has not marked")
		require.NoError(t, b.db.RemoveNamespace(t.Context(), name, nodes))
		require.Equal(t, before, state())
	}

	b, err := setUp(Config{DefaultSchema: "shop"}, name)
	require.NoError(t, err)
	b.load(1, 10)
	require.NotEqual(t, "0", b.sql(fmt.Sprintf("SELECT count(*) FROM %s.parents", name)))
	require.NoError(t, b.db.RemoveNamespace(t.Context(), name, nodes))
	require.Equal(t, before, state())

	for _, statements := range []int{1, 2, 6} {
		creating := b.db.open(t.Context(), s.node())
		creating.session = &interruptedSession{creating.session, statements}
		creating.createSchema()
		creating.close()
		require.ErrorIs(t, creating.err, context.Canceled)
		require.NoError(t, b.db.RemoveNamespace(t.Context(), name, nodes))
		require.Equal(t, before, state())
	}
}

// Catches a new table whose name the user's tables are not protected from.
func TestEveryDroppedTableHasAnOwnName(t *testing.T) {
	changed := regexp.MustCompile(`coup\.(\w+)`)
	for _, protocol := range []Protocol{PostgreSQL, MySQL} {
		db, err := New(Config{Protocol: protocol})
		require.NoError(t, err)
		var operations []string
		for _, m := range db.Maintenance() {
			operations = append(operations, m.Name)
		}
		for _, statement := range append(db.Describe(operations...), db.config.qualify(dropScratch)) {
			if regexp.MustCompile(`^(DROP|RENAME) TABLE`).MatchString(statement) {
				for _, name := range changed.FindAllStringSubmatch(statement, -1) {
					require.Regexp(t, ownName, name[1])
				}
			}
		}
	}
}
