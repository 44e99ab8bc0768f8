package sqlclient

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"coup/checker/requests"
	"coup/cluster"
	"coup/history"
	"coup/systems"
	"coup/workload"
	"coup/workload/sqlspec"
	"coup/workload/wire"
)

// A cannedSession gives one response to the statements that contain some text, and changes one row for the others.
type cannedSession struct {
	dryRun
	text string
	result
	err error
}

func (s cannedSession) run(_ context.Context, sql string) (result, error) {
	if strings.Contains(sql, s.text) {
		return s.result, s.err
	}
	return result{count: 1}, nil
}

func (cannedSession) close() {}

// respond performs a transaction with the named spelling on a canned session.
func respond(t *testing.T, c Config, name string, s session, ops ...history.Value) history.Event {
	db, err := New(c)
	require.NoError(t, err)
	connection := db.Connect(systems.Settings{}, func() []cluster.Node { return []cluster.Node{{ID: "n1"}} })
	defer connection.Close()
	connection.features, connection.node("n1").hasSchema = &features{modes: []string{""}}, true
	for _, spelled := range spellings {
		if spelled.name == name {
			connection.features.spellings = []spelling{spelled}
		}
	}
	client := connection.Client().(*client)
	client.sessions["n1"] = s
	return client.Do(t.Context(), workload.Op{F: history.Txn, Node: "n1", Value: history.ListOf(ops...)})
}

// Catches an error that is believed although the transaction may have committed, an impossible one that is taken for a
// refusal, and a lost race that is called impossible.
func TestErrorsDecideTheOutcome(t *testing.T) {
	pg := func(code string) error { return postgresqlError(&pgconn.PgError{Code: code, Message: "no"}) }
	my := func(code uint16) error { return mysqlError(&mysql.MySQLError{Number: code, Message: "no"}) }
	appendTo := func(key string) history.Value {
		return history.ListOf(history.Text("append"), history.Text(key), history.Int(sqlspec.Inserted))
	}
	for name, c := range map[string]struct {
		spelling, at string
		err          error
		want         history.Type
		impossible   bool
	}{
		"success":                        {"upsert", "nothing", nil, history.OK, false},
		"serialization failure":          {"upsert", "COMMIT", pg("40001"), history.Fail, false},
		"failed certification":           {"upsert", "COMMIT", my(1213), history.Fail, false},
		"unknown completion":             {"upsert", "COMMIT", pg("40003"), history.Info, false},
		"shutdown in a commit":           {"upsert", "COMMIT", pg("57P01"), history.Info, false},
		"error during commit":            {"upsert", "COMMIT", my(1180), history.Info, false},
		"lost connection in a commit":    {"upsert", "COMMIT", io.EOF, history.Info, false},
		"lost connection before it":      {"upsert", "INSERT", io.EOF, history.Fail, false},
		"unknown error before it":        {"upsert", "INSERT", pg("ZZ000"), history.Info, false},
		"standby":                        {"upsert", "BEGIN", pg("0A000"), history.Fail, false},
		"duplicate key from an upsert":   {"upsert", "INSERT", pg("23505"), history.Fail, true},
		"duplicate key from a merge":     {"merge", "MERGE", pg("23505"), history.Fail, false},
		"duplicate key from a fresh key": {"insert", "INSERT", my(1062), history.Fail, true},
		"duplicate key from an update":   {"update or insert", "UPDATE", pg("23505"), history.Fail, true},
		"missing table":                  {"upsert", "BEGIN", pg("42P01"), history.Fail, true},
		"corrupt index":                  {"upsert", "INSERT", my(1712), history.Fail, true},
		"deferred constraint":            {"insert", "COMMIT", pg("23503"), history.Info, true},
		"no row changed":                 {"upsert", "INSERT", nil, history.Fail, true},
	} {
		key := map[bool]string{true: "k1/1", false: "k1"}[c.spelling == "insert"]
		done := respond(t, Config{Protocol: PostgreSQL}, c.spelling, cannedSession{text: c.at, err: c.err}, appendTo(key))
		require.Equal(t, c.want, done.Type, name)
		require.Equal(t, c.impossible, strings.HasPrefix(done.Error, history.ErrorImpossible), "%s: %s", name, done.Error)
	}
}

// Catches a commit whose error is taken for more than the shared table says it proves, and a missed internal error.
func TestCommitsFollowTheTableOfErrors(t *testing.T) {
	all := map[error]wire.Class{}
	for code, class := range wire.PostgreSQL {
		all[postgresqlError(&pgconn.PgError{Code: (code + "000")[:5]})] = class
	}
	for code, class := range wire.MySQL {
		n, _ := strconv.Atoi(code)
		all[mysqlError(&mysql.MySQLError{Number: uint16(n)})] = class
	}
	for err, class := range all {
		done := respond(t, Config{Protocol: PostgreSQL}, "upsert", cannedSession{text: "COMMIT", err: err},
			history.ListOf(history.Text("append"), history.Text("k1"), history.Int(1)))
		require.Equal(t, class == conflict, done.Type == history.Fail, err)
		require.True(t, class != internal || requests.IsInternal(done.Error), err)
	}
}

// Catches a wrong row that is passed on as the requested one.
func TestReadsCheckTheirRows(t *testing.T) {
	for want, rows := range map[string][][]string{
		"": {{"k1", "1,2"}}, "several rows": {{"k1", "1"}, {"k1", "1"}}, "does not match": {{"k2", "1"}},
		"not a list": {{"k1", ""}},
	} {
		done := respond(t, Config{Protocol: MySQL}, "select", cannedSession{text: "SELECT", rows: rows},
			workload.ReadOf("k1"))
		if require.Contains(t, done.Error, want); want == "" {
			require.Equal(t, `[["r","k1",[1,2]]]`, done.Value.(history.List).String())
			require.Contains(t, done.SQL, "SELECT k, v FROM coup.lists WHERE k = 'k1'; -- (k1 | 1,2)\nCOMMIT;")
		}
	}
}

func TestThePasswordIsNotRecorded(t *testing.T) {
	done := respond(t, Config{Protocol: MySQL, Password: "s3cret"}, "select",
		cannedSession{text: "SELECT", err: errors.New("bad password s3cret")}, workload.ReadOf("k1"))
	require.Contains(t, done.Error, "bad password")
	require.NotContains(t, done.Error+done.SQL, "s3cret")
}

// Catches predicates that are judged at read committed, and an omitted kind that is used all the same.
func TestRunsUseOnlyWhatTheyMay(t *testing.T) {
	all := &features{spellings: spellings, has: map[string]bool{sqlspec.Prepared: true},
		proven: map[string][]path{indexScans: postgresqlPaths()}}
	bare := all.without(&Config{Isolation: "serializable"}, sqlspec.Kinds())
	require.Empty(t, bare.has)
	actions := map[action]bool{}
	for _, s := range bare.spellings {
		require.Empty(t, s.kind)
		actions[s.action] = true
	}
	require.Len(t, actions, 4, "all but readItem and findItem are needed")
	for _, p := range bare.paths[indexScans] {
		require.Empty(t, p.kind)
	}
	for _, s := range all.without(&Config{Isolation: "read-committed"}, nil).spellings {
		require.False(t, s.predicate || s.action == findItem, s.name)
	}
}

func TestInvalidSettingsAreRefused(t *testing.T) {
	for want, c := range map[string]Config{
		"no SQL protocol": {Protocol: "oracle"}, "not a valid name": {Protocol: MySQL, Schema: "a; drop"},
		"not an isolation level": {Protocol: MySQL, Level: "snapshot"}, "omit:": {Protocol: MySQL, Omit: []string{"x"}},
		"environment": {Protocol: PostgreSQL, Parameters: map[string]string{"password": "x"}},
	} {
		_, err := New(c)
		require.ErrorContains(t, err, want)
	}
}

// Catches clients that log in for every operation, and so keep a server from recovering.
func TestLoginsAreSpacedOutAndOutliveTheirOperation(t *testing.T) {
	for name, refuses := range map[string]bool{"refused": true, "slow": false} {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		defer listener.Close()
		var logins atomic.Int64
		go func() {
			for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
				defer conn.Close()
				if logins.Add(1); refuses {
					conn.Close()
				}
			}
		}()
		db, err := New(Config{Protocol: MySQL})
		require.NoError(t, err)
		connection := db.Connect(systems.Settings{}, func() []cluster.Node {
			return []cluster.Node{{ID: "n1", ClientURL: "http://" + listener.Addr().String()}}
		})
		defer connection.Close()
		client, begun := connection.Client().(*client), time.Now()
		defer client.Close()
		for range 30 {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Millisecond)
			done := client.Do(ctx, workload.Op{F: history.Txn, Node: "n1", Value: history.ListOf()})
			cancel()
			require.Equal(t, history.Fail, done.Type, name)
			require.Contains(t, done.Error, "could not connect", name)
		}
		require.LessOrEqual(t, logins.Load(), 1+int64(time.Since(begun)/loginRetry), name)
	}
}

// Catches statements that miss a row, and are then taken for a lost race or a stale snapshot.
func TestAStatementMustNotMissAVisibleRow(t *testing.T) {
	const missed = "missed a row that its transaction can read"
	for name, c := range map[string]struct {
		isolation, spelling string
		ops                 []history.Value
		want                string
	}{
		"delete":                 {"serializable", "delete", []history.Value{step("append", "k1/1", 2)}, missed},
		"delete, read committed": {"read-committed", "delete", []history.Value{step("append", "k1/1", 2)}, errNoRow.Error()},
		"update": {"serializable", "update or insert",
			slices.Repeat([]history.Value{step("append", "k1", 1)}, 40), missed},
		"locking read": {"snapshot-isolation", "select for update", []history.Value{step("r", "k1/1", 0)}, missed},
		"own write": {"read-committed", "insert", []history.Value{step("append", "k1/1", 1), step("scan", "k1/", 0)},
			"did not see its own write"},
	} {
		done := respond(t, Config{Protocol: MySQL, Isolation: c.isolation}, c.spelling, missingSession{}, c.ops...)
		require.Contains(t, done.Error, c.want, name)
	}
	done := respond(t, Config{Protocol: MySQL}, "delete", missingSession{isNew: true}, step("append", "k1/1", 2))
	require.Equal(t, errNoRow.Error(), done.Error, "the row was inserted after the delete")
}

func step(f, key string, element int) history.Value {
	return history.ListOf(history.Text(f), history.Text(key), history.Int(element))
}

// A missingSession accepts inserts, but finds a row only by a plain read of its primary key.
type missingSession struct {
	cannedSession
	isNew bool // a locking read finds it too
}

func (s missingSession) run(_ context.Context, sql string) (result, error) {
	switch {
	case strings.HasPrefix(sql, "INSERT"):
		return result{count: 1}, nil
	case strings.HasPrefix(sql, "SELECT k FROM") && (strings.HasSuffix(sql, "'") || s.isNew):
		return result{rows: [][]string{{"k"}}}, nil
	}
	return result{}, nil
}
