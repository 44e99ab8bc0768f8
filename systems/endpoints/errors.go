package endpoints

import (
	"errors"
	"fmt"
	"strings"

	"github.com/go-sql-driver/mysql"
	"github.com/gomodule/redigo/redis"
	"github.com/jackc/pgx/v5/pgconn"

	"coup/systems"
	"coup/workload/wire"
)

// classify returns the code and the class of an error. The code is empty unless a server has sent it.
func classify(err error) (code string, class wire.Class) {
	if e, is := errors.AsType[*pgconn.PgError](err); is {
		return "SQLSTATE " + e.Code, wire.PostgreSQLClass(e.Code, e.Message)
	}
	if e, is := errors.AsType[*mysql.MySQLError](err); is {
		return fmt.Sprint("error ", e.Number), wire.MySQL[fmt.Sprint(e.Number)]
	}
	if e, is := errors.AsType[redis.Error](err); is {
		code, _, _ = strings.Cut(string(e), " ")
		return code, wire.RedisClass(string(e))
	}
	return "", wire.Unknown
}

func fromServer(err error) bool {
	code, _ := classify(err)
	return code != ""
}

func isMissing(err error) bool {
	_, class := classify(err)
	return class == wire.Missing
}

// A codedError is a server's error whose message begins with its code, by which reports group errors.
type codedError struct {
	code  string
	cause error
}

func (e codedError) Error() string {
	return e.code + ": " + strings.TrimPrefix(e.cause.Error(), e.code+" ")
}
func (e codedError) Unwrap() error { return e.cause }

// classified marks the error of a single statement or command with what it proves.
func classified(err error) error {
	switch code, class := classify(err); {
	case code == "":
		return err
	case class == wire.Conflict:
		return systems.Failed(fmt.Errorf("%w: %w", errConflict, err))
	case class == wire.Corrupt:
		return systems.Impossible(codedError{code, err})
	case class.Undone():
		return systems.Failed(codedError{code, err})
	default:
		return codedError{code, err}
	}
}
