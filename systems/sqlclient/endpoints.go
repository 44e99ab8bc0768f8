package sqlclient

import (
	"context"
	"database/sql/driver"
	"errors"

	"github.com/jackc/pgx/v5/pgconn"
)

// A Link is an open connection to a server that coup did not start. It has the driver's connection for its protocol.
type Link struct {
	PostgreSQL *pgconn.PgConn
	MySQL      driver.Conn // it must have been opened with ClientFoundRows
	// IsPrimary is an expression that is true on a server that may receive transactions.
	IsPrimary string
	// Current reports whether the node still stands for the address that the connection leads to.
	Current func() bool
}

// A linkSession is a session on a Link.
type linkSession struct {
	session
	link    Link
	retired error // why it must not be used again
}

func (s *linkSession) run(ctx context.Context, sql string) (result, error) {
	if s.retired != nil {
		return result{}, s.retired
	}
	return s.session.run(ctx, sql)
}

// openLink returns a session on a link that Config.Open has opened. It fails unless the server has the schema.
func openLink(ctx context.Context, c *Config, node string) (session, error) {
	link, err := c.Open(ctx, node)
	if err != nil {
		return nil, err
	}
	var inner session = &postgresqlSession{conn: link.PostgreSQL, prepared: map[string]string{}}
	if c.Protocol == MySQL {
		if inner, err = newMySQLSession(ctx, link.MySQL); err != nil {
			return nil, err
		}
	}
	s := &script{ctx: ctx, config: c, session: &linkSession{session: inner, link: link}}
	if found := s.send(c.Identify); s.err == nil && !found.isTrue() {
		s.err = errors.New("unknown_server: it lacks " + c.Schema + ", so it is another system or has lost all data of this run")
	}
	if c.Protocol == MySQL { // replicas filter statements by the default database
		s.do("USE %s", c.Schema)
	}
	if s.err != nil {
		s.close()
		return nil, s.err
	}
	return s.session, nil
}

// atPrimary reports whether a transaction may begin, and fails the script otherwise. A link is then retired, because a
// new one may reach the new primary. The server's own refusal is not enough: a former primary may be read-only only by
// default, or not for this user.
func (s *script) atPrimary() bool {
	held, linked := s.session.(*linkSession)
	if !linked {
		return true
	}
	if !held.link.Current() {
		held.retired = errors.New("the endpoint has another address now")
	} else if primary, err := held.run(s.ctx, "SELECT "+held.link.IsPrimary); err != nil {
		held.retired = err
	} else if !primary.isTrue() {
		held.retired = errReadOnly
	}
	s.err = held.retired
	return s.err == nil
}
