package endpoints

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"

	"coup/systems/sqlclient"
)

var postgreSQL = &protocol{name: "postgresql", passwordVariable: "PGPASSWORD", negotiatesTLS: true,
	workloads: sqlWorkloads, open: openPostgreSQL, link: linkPostgreSQL, vocabulary: postgreSQLVocabulary()}

var postgreSQLDialect = &dialect{
	isPrimary: "(not pg_is_in_recovery() and current_setting('default_transaction_read_only') = 'off')",
	identify: []string{
		// A promotion begins a new timeline, and a restart does not.
		"select 'timeline ' || ltrim(substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8), '0'), null::bigint",
		"select 'started ' || date_trunc('second', pg_postmaster_start_time()), " +
			"extract(epoch from now() - pg_postmaster_start_time())::bigint",
	},
	create: "create schema",
	has:    "select count(*) > 0 from pg_namespace where nspname = ?",
	// After a failover, the synchronous standby may be gone. The setting must end with the transaction, or a pooler would
	// pass it on to other clients.
	remove: []string{"begin", "set local synchronous_commit = local", "drop schema if exists %s cascade", "commit"},
	// Ours are the members of the schema, and their parts. Only a normal dependency (n) makes an object not a part.
	dependent: `with recursive ours (class, id) as (
			select tableoid, oid from pg_namespace where nspname = ?
			union select classid, objid from pg_depend join ours on refclassid = class and refobjid = id
			where deptype <> 'n' or class = 'pg_namespace'::regclass)
		select pg_describe_object(classid, objid, objsubid) from pg_depend join ours on refclassid = class and refobjid = id
		where (classid, objid) not in (select class, id from ours) limit 1`,
	put:    "insert into @.coup_numbers values (?, ?) on conflict (k) do update set v = excluded.v",
	add:    "insert into @.coup_numbers as t values (?, ?) on conflict (k) do update set v = t.v + excluded.v",
	append: "insert into @.coup_lists as t values (?, ?) on conflict (k) do update set v = t.v || excluded.v",
	begin:  func(level string) []string { return []string{"begin isolation level " + level} },
	rebind: func(statement string) string {
		for n := 1; strings.Contains(statement, "?"); n++ {
			statement = strings.Replace(statement, "?", fmt.Sprint("$", n), 1)
		}
		return statement
	},
	inspect: surveyPostgreSQL,
	watched: postgreSQLConsumers,
	catalog: postgreSQLCatalog,
}

func postgreSQLConfig(p endpoint, l *line) (*pgx.ConnConfig, error) {
	secure, err := tlsConfig(p)
	if err != nil {
		return nil, err
	}
	// The driver would read the TLS files by its own rules. It still reads the password file, for each connection.
	query := url.Values{"sslmode": {sslDisable}, "sslrootcert": {""}, "target_session_attrs": {"any"}}
	for _, name := range driverSettings {
		if value := p.settings[name]; value != "" {
			query.Set(name, value)
		}
	}
	at := url.URL{Scheme: "postgresql", Host: net.JoinHostPort(p.Host, strconv.Itoa(p.Port)),
		Path: "/" + cmp.Or(p.Path, p.User), RawQuery: strings.ReplaceAll(query.Encode(), "+", "%20")}
	if p.User != "" {
		at.User = url.User(p.User)
	}
	config, err := pgx.ParseConfig(at.String())
	if err != nil {
		return nil, err
	}
	if p.Password != "" {
		config.Password = p.Password
	}
	config.RuntimeParams = map[string]string{"application_name": cmp.Or(p.settings["application_name"], "coup")}
	if options := p.settings["options"]; options != "" {
		config.RuntimeParams["options"] = options
	}
	if secure != nil && config.SSLNegotiation == "direct" {
		secure.NextProtos = []string{"postgresql"}
	}
	config.TLSConfig, config.Fallbacks, config.DialFunc = secure, nil, l.dial
	config.LookupFunc = func(context.Context, string) ([]string, error) { return []string{l.address}, nil }
	if p.SSLMode == sslPrefer {
		config.Fallbacks = []*pgconn.FallbackConfig{{Host: config.Host, Port: config.Port}}
	}
	return config, nil
}

func openPostgreSQL(ctx context.Context, p endpoint, l *line, namespace string) (session, error) {
	config, err := postgreSQLConfig(p, l)
	if err != nil {
		return nil, err
	}
	config.DefaultQueryExecMode = pgx.QueryExecModeExec // a pooler does not keep prepared statements
	s, err := openSQL(ctx, postgreSQLDialect, stdlib.GetConnector(*config), namespace, p.Reader)
	return s, loginError(err)
}

func linkPostgreSQL(ctx context.Context, p endpoint, l *line) (sqlclient.Link, error) {
	config, err := postgreSQLConfig(p, l)
	if err != nil {
		return sqlclient.Link{}, err
	}
	conn, err := pgconn.ConnectConfig(ctx, &config.Config)
	return sqlclient.Link{PostgreSQL: conn, IsPrimary: postgreSQLDialect.isPrimary}, loginError(err)
}

// loginError shortens an error of the driver, which has a line for each attempt.
func loginError(err error) error {
	if refusal, is := errors.AsType[*pgconn.PgError](err); is {
		return refusal
	} else if err != nil {
		return errors.New(strings.TrimSpace(err.Error()[strings.LastIndexByte(err.Error(), '\n')+1:]))
	}
	return nil
}
