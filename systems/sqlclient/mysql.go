package sqlclient

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"net/url"
	"regexp"
	"strconv"

	"github.com/go-sql-driver/mysql"

	"coup/systems"
	"coup/workload/wire"
)

// mysqlConn is what the driver's connections implement.
type mysqlConn interface {
	driver.Conn
	driver.ConnPrepareContext
	driver.ExecerContext
	driver.QueryerContext
}

type mysqlStatement interface {
	io.Closer
	driver.StmtExecContext
	driver.StmtQueryContext
}

type mysqlSession struct {
	conn     mysqlConn
	prepared map[string]mysqlStatement
}

func dialMySQL(ctx context.Context, c *Config, address string) (session, error) {
	query := url.Values{}
	for name, value := range c.Parameters {
		query.Set(name, value)
	}
	config, err := mysql.ParseDSN("tcp(" + address + ")/?" + query.Encode())
	if err != nil {
		return nil, err
	}
	config.User, config.Passwd, config.DialFunc, config.Logger = c.User, c.Password, systems.Dial, &mysql.NopLogger{}
	config.ClientFoundRows = true // an update counts the rows that it matches, as in PostgreSQL
	connector, err := mysql.NewConnector(config)
	if err != nil {
		return nil, err
	}
	conn, err := connector.Connect(ctx)
	if err != nil {
		return nil, mysqlError(err)
	}
	return newMySQLSession(ctx, conn)
}

func newMySQLSession(ctx context.Context, conn driver.Conn) (session, error) {
	s := &mysqlSession{conn: conn.(mysqlConn), prepared: map[string]mysqlStatement{}}
	if err := wire.SetUpMySQL(func(statement string) error {
		_, err := s.run(ctx, statement)
		return err
	}, fromServer); err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

func mysqlError(err error) error {
	var e *mysql.MySQLError
	if !errors.As(err, &e) {
		return err
	}
	code := strconv.Itoa(int(e.Number))
	return &serverError{code: code, message: e.Message, class: wire.MySQL[code]}
}

// returnsRows matches the statements that the driver must send as queries.
var returnsRows = regexp.MustCompile(`^(?i:SELECT|WITH|EXPLAIN|CHECK|OPTIMIZE|ANALYZE|SHOW) `)

func mysqlCount(r driver.Result, err error) (found result, _ error) {
	if err == nil {
		found.count, err = r.RowsAffected()
	}
	return found, mysqlError(err)
}

func mysqlRows(rows driver.Rows, err error) (found result, _ error) {
	if err != nil {
		return found, mysqlError(err)
	}
	found.columns = rows.Columns()
	values := make([]driver.Value, len(found.columns))
	for err = rows.Next(values); err == nil; err = rows.Next(values) {
		row := make([]string, len(values))
		for i, value := range values {
			if bytes, ok := value.([]byte); ok {
				row[i] = string(bytes)
			} else if value != nil {
				row[i] = fmt.Sprint(value)
			}
		}
		found.rows, found.count = append(found.rows, row), found.count+1
	}
	if closed := rows.Close(); err == io.EOF {
		err = closed
	}
	return found, mysqlError(err)
}

func (s *mysqlSession) run(ctx context.Context, sql string) (result, error) {
	if returnsRows.MatchString(sql) {
		return mysqlRows(s.conn.QueryContext(ctx, sql, nil))
	}
	return mysqlCount(s.conn.ExecContext(ctx, sql, nil))
}

func (s *mysqlSession) runPrepared(ctx context.Context, _, sql string, arguments []any) (result, error) {
	if s.prepared[sql] == nil {
		if err := makeRoom(s.prepared, mysqlStatement.Close); err != nil {
			return result{}, mysqlError(err)
		}
		statement, err := s.conn.PrepareContext(ctx, sql)
		if err != nil {
			return result{}, mysqlError(err)
		}
		s.prepared[sql] = statement.(mysqlStatement)
	}
	values := make([]driver.NamedValue, len(arguments))
	for i, argument := range arguments {
		values[i] = driver.NamedValue{Ordinal: i + 1, Value: argument}
	}
	if returnsRows.MatchString(sql) {
		return mysqlRows(s.prepared[sql].QueryContext(ctx, values))
	}
	return mysqlCount(s.prepared[sql].ExecContext(ctx, values))
}

// exclusive is always true, because the proxies for MySQL track prepared statements.
func (s *mysqlSession) exclusive(context.Context) (bool, error) { return true, nil }

func (s *mysqlSession) close() { _ = s.conn.Close() } // the socket is closed in any case
