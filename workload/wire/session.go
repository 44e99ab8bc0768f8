package wire

import "strings"

// MySQLSettings are the assignments with which each session starts. By default, a statement waits for a row for 50 s,
// and for a table for a day or more. The others override defaults by which a server would keep a transaction open,
// shorten a result, or refuse a write without a key.
//
// PostgreSQL has no such list, because a pooler would pass a session's settings on to other clients.
var MySQLSettings = []string{"innodb_lock_wait_timeout = 1", "lock_wait_timeout = 1", "autocommit = 1",
	"completion_type = 0", "sql_select_limit = 18446744073709551615", "sql_safe_updates = 0"}

// SetUpMySQL applies MySQLSettings, except those that the server rejects. fromServer tells such an error from a failure
// of the connection.
func SetUpMySQL(exec func(statement string) error, fromServer func(error) bool) error {
	if err := exec("SET SESSION " + strings.Join(MySQLSettings, ", ")); err == nil || !fromServer(err) {
		return err
	}
	for _, setting := range MySQLSettings {
		if err := exec("SET SESSION " + setting); err != nil && !fromServer(err) {
			return err
		}
	}
	return nil
}

// MySQLOff returns an expression that is true if a global variable is off. Such a variable may be a number or, like
// read_only since MariaDB 12, one of several words, all of which count as 0 in arithmetic.
func MySQLOff(variable string) string { return "(concat(@@global." + variable + ") in ('0', 'OFF'))" }
