package sqlclient

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"coup/workload/wire"
)

// A session is a connection to a server. It never retries a statement.
type session interface {
	// run sends SQL as text.
	run(ctx context.Context, sql string) (result, error)
	// runPrepared executes a statement that stays prepared for the session. plan tells apart statements with the same
	// text that must not share a plan.
	runPrepared(ctx context.Context, plan, sql string, arguments []any) (result, error)
	// exclusive reports whether the session keeps its server process between transactions, unlike one through a pooler.
	exclusive(ctx context.Context) (bool, error)
	close()
}

// MaxPrepared is the number of statements that a session keeps prepared. They take the server's memory, and in MySQL
// count toward a limit for all users.
const MaxPrepared = 64

// makeRoom releases an arbitrary statement if a session has MaxPrepared.
func makeRoom[T any](prepared map[string]T, release func(T) error) error {
	for key, statement := range prepared {
		if len(prepared) < MaxPrepared {
			break
		}
		delete(prepared, key)
		if err := release(statement); err != nil {
			return err
		}
	}
	return nil
}

// A result is the response to a statement.
type result struct {
	rows  [][]string // NULL is an empty string
	count int64      // the rows that it returned or, if it is not a query, matched
	// columns has the names of the columns, only in MySQL.
	columns []string
}

// value returns the first column of the first row, or "".
func (r result) value() string {
	if len(r.rows) == 0 || len(r.rows[0]) == 0 {
		return ""
	}
	return r.rows[0][0]
}

// isTrue reports whether the result is a true Boolean.
func (r result) isTrue() bool { return r.value() == "t" || r.value() == "1" }

// maxShown is the number of bytes of a statement or its result that the history keeps.
const maxShown = 600

func (r result) String() string {
	if len(r.rows) == 0 {
		return fmt.Sprintf("%d %s", r.count, map[bool]string{true: "row", false: "rows"}[r.count == 1])
	}
	var b strings.Builder
	for i, row := range r.rows {
		if b.Len() > maxShown/4 {
			fmt.Fprintf(&b, "and %d more", len(r.rows)-i)
			break
		}
		text := strings.Join(row, " | ")
		if len(text) > maxShown/4 { // the end of a list identifies its version
			text = text[:maxShown/16] + "…" + text[len(text)-maxShown/8:]
		}
		b.WriteString("(" + text + ") ")
	}
	return strings.TrimSpace(b.String())
}

// A serverError is an error that the server reported, as opposed to a failure of the connection.
type serverError struct {
	code, message string
	class         errorClass
}

func (e *serverError) Error() string { return fmt.Sprintf("%s (%s)", e.message, e.code) }

// An errorClass says what an error proves.
type errorClass = wire.Class

const (
	unknown     = wire.Unknown
	conflict    = wire.Conflict
	internal    = wire.Internal
	duplicate   = wire.Duplicate
	violated    = wire.Violated
	missing     = wire.Missing
	corrupt     = wire.Corrupt
	unsupported = wire.Unsupported
)

func classOf(err error) errorClass {
	if e := (*serverError)(nil); errors.As(err, &e) {
		return e.class
	}
	return unknown
}

func fromServer(err error) bool { return errors.As(err, new(*serverError)) }

// lacksFeature reports whether an error of a harmless statement is permanent. Compatible databases use all kinds of
// codes for what they do not implement.
func lacksFeature(err error) bool {
	return fromServer(err) && !classOf(err).Transient() && classOf(err) != corrupt
}

// A literal is a constant in a statement. Its marks let a prepared statement replace it with a parameter.
type literal string

const literalMark = "\x00"

func text(s string) literal { return literal(literalMark + "'" + s + "'" + literalMark) }

func number(n int64) literal { return literal(literalMark + strconv.FormatInt(n, 10) + literalMark) }

func withLiterals(sql string) string { return strings.ReplaceAll(sql, literalMark, "") }

// withParameters replaces the literals of a statement with parameters.
func withParameters(p Protocol, sql string) (_ string, arguments []any) {
	parts := strings.Split(sql, literalMark)
	for i := 1; i < len(parts); i += 2 {
		var argument any = strings.Trim(parts[i], "'")
		kind := "text"
		if n, err := strconv.ParseInt(parts[i], 10, 64); err == nil {
			argument, kind = n, "bigint"
		}
		if arguments, parts[i] = append(arguments, argument), "?"; p == PostgreSQL {
			parts[i] = fmt.Sprintf("$%d::%s", len(arguments), kind)
		}
	}
	return strings.Join(parts, ""), arguments
}
