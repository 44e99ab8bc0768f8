package endpoints

import (
	"context"
	"database/sql/driver"
	"errors"
	"strings"

	"github.com/go-sql-driver/mysql"

	"coup/systems/sqlclient"
	"coup/workload/wire"
)

var mySQL = &protocol{name: "mysql", passwordVariable: "MYSQL_PWD", negotiatesTLS: true, workloads: sqlWorkloads,
	open: openMySQL, link: linkMySQL, vocabulary: mySQLVocabulary()}

var mySQLDialect = &dialect{
	isPrimary: "(" + wire.MySQLOff("read_only") + " and " + wire.MySQLOff("innodb_read_only") + ")",
	identify:  []string{"select concat('server ', @@global.server_id), null"},
	create:    "create database",
	has:       "select count(*) > 0 from information_schema.schemata where schema_name = ?",
	remove:    []string{"drop database if exists %s"},
	put:       "insert into @.coup_numbers values (?, ?) on duplicate key update v = values(v)",
	add:       "insert into @.coup_numbers values (?, ?) on duplicate key update v = v + values(v)",
	append:    "insert into @.coup_lists values (?, ?) on duplicate key update v = concat(v, values(v))",
	begin: func(level string) []string {
		return []string{"set transaction isolation level " + level, "start transaction"}
	},
	ignoresReadOnly: true,
	rebind:          func(statement string) string { return statement },
	enter:           "use",
	inspect:         surveyMySQL,
	catalog:         mySQLCatalog,
}

// mySQLConnector returns a connector. With matchedRows, an update counts the rows that it matches, changed or not.
func mySQLConnector(p endpoint, l *line, matchedRows bool) (_ driver.Connector, err error) {
	config := mysql.NewConfig()
	if config.TLS, err = tlsConfig(p); err != nil {
		return nil, err
	}
	config.Net, config.Addr, config.DialFunc = "tcp", l.address, l.dial
	config.User, config.Passwd, config.DBName = p.User, p.Password, p.Path
	config.AllowFallbackToPlaintext, config.InterpolateParams = p.SSLMode == sslPrefer, true
	if value, set := p.settings["enable_cleartext_plugin"]; set && p.atLeast(sslRequire) {
		config.AllowCleartextPasswords = onOff("on", "")[strings.ToLower(value)] != ""
	}
	config.Logger, config.ClientFoundRows = &mysql.NopLogger{}, matchedRows
	return mysql.NewConnector(config)
}

func linkMySQL(ctx context.Context, p endpoint, l *line) (sqlclient.Link, error) {
	connector, err := mySQLConnector(p, l, true)
	if err != nil {
		return sqlclient.Link{}, err
	}
	conn, err := connector.Connect(ctx)
	return sqlclient.Link{MySQL: conn, IsPrimary: mySQLDialect.isPrimary}, err
}

func openMySQL(ctx context.Context, p endpoint, l *line, namespace string) (session, error) {
	connector, err := mySQLConnector(p, l, false)
	if err != nil {
		return nil, err
	}
	s, err := openSQL(ctx, mySQLDialect, connector, namespace, p.Reader)
	if errors.Is(err, mysql.ErrCleartextPassword) {
		return nil, errors.New("the server asks for the password in clear text: add enable-cleartext-plugin=1 and " +
			"sslmode=verify-full to the URL")
	} else if err != nil {
		return nil, err
	}
	exec := func(statement string) error { return s.(*sqlSession).execAll(ctx, []string{statement}) }
	if err := wire.SetUpMySQL(exec, fromServer); err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}
