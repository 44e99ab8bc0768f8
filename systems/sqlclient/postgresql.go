package sqlclient

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"sync/atomic"

	"github.com/jackc/pgx/v5/pgconn"

	"coup/systems"
	"coup/workload/wire"
)

type postgresqlSession struct {
	conn     *pgconn.PgConn
	prepared map[string]string // names by plan and text
	named    int               // the number of names so far
}

func dialPostgreSQL(ctx context.Context, c *Config, address string) (session, error) {
	query := url.Values{"application_name": {"coup"}}
	for name, value := range c.Parameters {
		query.Set(name, value)
	}
	at := url.URL{Scheme: "postgresql", User: url.User(c.User), Host: address, Path: "/" + c.Database,
		RawQuery: query.Encode()}
	config, err := pgconn.ParseConfig(at.String())
	if err != nil {
		return nil, err
	}
	if c.Password != "" {
		config.Password = c.Password
	}
	// The driver cancels a statement that it abandons, through a second connection. That would make a commit visible that
	// is still waiting for a synchronous standby; see "Planning for High Availability" in the manual.
	var connected atomic.Bool
	config.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		if connected.Load() {
			return nil, errors.ErrUnsupported
		}
		return systems.Dial(ctx, network, address)
	}
	conn, err := pgconn.ConnectConfig(ctx, config)
	if err != nil {
		return nil, postgresqlError(err)
	}
	connected.Store(true)
	return &postgresqlSession{conn: conn, prepared: map[string]string{}}, nil
}

func postgresqlError(err error) error {
	var e *pgconn.PgError
	if !errors.As(err, &e) {
		return err
	}
	return &serverError{code: e.Code, message: e.Message, class: wire.PostgreSQLClass(e.Code, e.Message)}
}

func postgresqlResult(r *pgconn.Result) result {
	found := result{count: r.CommandTag.RowsAffected()}
	for _, row := range r.Rows {
		columns := make([]string, len(row))
		for i, column := range row {
			columns[i] = string(column)
		}
		found.rows = append(found.rows, columns)
	}
	return found
}

// run returns the result of the last of the statements in sql.
func (s *postgresqlSession) run(ctx context.Context, sql string) (result, error) {
	all, err := s.conn.Exec(ctx, sql).ReadAll()
	if err != nil || len(all) == 0 {
		return result{}, postgresqlError(err)
	}
	last := all[len(all)-1]
	if sql == "COMMIT" && last.CommandTag.String() == "ROLLBACK" {
		return result{}, &serverError{code: "ROLLBACK", message: "the commit was a rollback", class: conflict}
	}
	return postgresqlResult(last), nil
}

func (s *postgresqlSession) runPrepared(ctx context.Context, plan, sql string, arguments []any) (result, error) {
	name, known := s.prepared[plan+sql]
	if !known {
		if err := makeRoom(s.prepared, func(name string) error { return s.conn.Deallocate(ctx, name) }); err != nil {
			return result{}, postgresqlError(err)
		}
		s.named++
		name = fmt.Sprint("coup_", s.named)
		if _, err := s.conn.Prepare(ctx, name, sql, nil); err != nil {
			return result{}, postgresqlError(err)
		}
		s.prepared[plan+sql] = name
	}
	values := make([][]byte, len(arguments))
	for i, argument := range arguments {
		values[i] = fmt.Append(nil, argument)
	}
	r := s.conn.ExecPrepared(ctx, name, values, nil, nil).Read()
	return postgresqlResult(r), postgresqlError(r.Err)
}

// exclusive relies on a pooler's inventing the process ID that it announces.
func (s *postgresqlSession) exclusive(ctx context.Context) (bool, error) {
	r, err := s.run(ctx, "SELECT pg_backend_pid()")
	return r.value() == strconv.FormatUint(uint64(s.conn.PID()), 10), err
}

func (s *postgresqlSession) close() {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	_ = s.conn.Close(ctx) // the socket is closed in any case
}
