// Package wire holds what all of coup's clients for PostgreSQL, MySQL and Redis must agree on: what each error proves,
// and how a session is set up. It imports no driver.
package wire

import (
	"regexp"
	"slices"
	"strings"
)

// A Class says what an error proves.
type Class int

// The classes of errors. After a commit, only Conflict proves that the transaction had no effect.
const (
	Unknown     Class = iota // nothing: coup does not know it, or it did not come from the server
	Conflict                 // the transaction was rolled back, even if this was its commit
	Unavailable              // the request failed, but may still take effect
	Refused                  // the server's present state kept it from executing the request
	Duplicate                // a unique constraint would be violated
	Violated                 // another constraint would be violated
	Missing                  // a schema, table, column or index does not exist
	Corrupt                  // the server found its data damaged
	Unsupported              // the server lacks a feature, or the user a privilege
	Internal                 // the protocol itself calls it an internal error
	Login                    // the server does not accept the user or the password
	Full                     // a limit on connections or requests has been reached
)

// Undone reports whether a single statement or command certainly had no effect.
func (c Class) Undone() bool {
	return slices.Contains([]Class{Conflict, Refused, Missing, Unsupported, Login, Full}, c)
}

// Transient reports whether the error is about the server's present state, and not about the request.
func (c Class) Transient() bool {
	return slices.Contains([]Class{Conflict, Unavailable, Refused, Login, Full}, c)
}

// A Table holds the errors of a protocol by code.
type Table map[string]Class

// Codes returns the codes of the classes that a function accepts, in order.
func (t Table) Codes(accept func(Class) bool) (codes []string) {
	for code, class := range t {
		if accept(class) {
			codes = append(codes, code)
		}
	}
	slices.Sort(codes)
	return codes
}

// PostgreSQL has SQLSTATE codes and their first two characters, as listed in appendix A of PostgreSQL's manual.
var PostgreSQL = Table{
	"40001": Conflict, "40P01": Conflict, "55P03": Conflict,
	"08": Unavailable, "25": Unavailable, "53": Unavailable, "55": Unavailable, "57": Unavailable, "58": Unavailable,
	"25006": Refused, "42P06": Refused, // the transaction is read-only; the schema exists
	"23505": Duplicate, "23502": Violated, "23503": Violated, "23514": Violated,
	"3F000": Missing, "42P01": Missing, "42703": Missing,
	"XX001": Corrupt, "XX002": Corrupt, "XX": Internal,
	"0A000": Unsupported, "42501": Unsupported, "42601": Unsupported, "42704": Unsupported, "42883": Unsupported,
	"28": Login, "53300": Full,
}

// dataFile matches the messages about a file of a table, an index or the status of transactions.
var dataFile = regexp.MustCompile(`\b(base|global|pg_tblspc)/\d|status of transaction`)

// PgBouncer reports all of its own errors as protocol violations.
var (
	poolerLogin = regexp.MustCompile(`(?i)authentication failed|no such user|login rejected`)
	poolerFull  = regexp.MustCompile(`no more connections allowed|client connections exceeded`)
)

var ownLimit = regexp.MustCompile(`too many connections for (role|database)|max_connections_per_hour|max_user_connections`)

// IsOwnLimit reports whether PostgreSQL or MySQL has refused a login for a limit of the user or its database, which
// leaves the server open to others.
func IsOwnLimit(text string) bool { return ownLimit.MatchString(text) }

// PostgreSQLClass returns the class of an error.
func PostgreSQLClass(code, message string) Class {
	switch {
	case code == "08P01" && poolerLogin.MatchString(message):
		return Login
	case code == "08P01" && poolerFull.MatchString(message):
		return Full
	}
	if code == "58P01" { // a file does not exist, which may also belong to an extension
		if dataFile.MatchString(message) {
			return Corrupt
		}
		return Unknown
	}
	if class, listed := PostgreSQL[code]; listed {
		return class
	}
	return PostgreSQL[code[:min(2, len(code))]]
}

// MySQL has the codes in "MariaDB Error Code Reference" and in MySQL's "Server Error Message Reference".
var MySQL = Table{
	"1020": Conflict, // the row has changed since the snapshot
	"1213": Conflict, // a deadlock, or in Galera a failed certification

	"1021": Unavailable, "1030": Unavailable, "1047": Unavailable, "1053": Unavailable, "1114": Unavailable,
	"1180": Unavailable, "1205": Unavailable, "1317": Unavailable, "1927": Unavailable,
	"159": Unavailable, "1412": Unavailable, "1615": Unavailable, // a table or index has been rebuilt meanwhile

	"1007": Refused, "1290": Refused, "1792": Refused, "1836": Refused, // the database exists; read-only

	"1062": Duplicate, "1586": Duplicate,
	"1048": Violated, "1216": Violated, "1452": Violated, "3819": Violated, "4025": Violated,
	"1049": Missing, "1054": Missing, "1146": Missing, "1176": Missing, "1932": Missing,
	"1032": Corrupt, "1034": Corrupt, "1194": Corrupt, "1195": Corrupt, "1712": Corrupt, "1877": Corrupt,
	"1105": Internal, "1815": Internal,

	"1044": Unsupported, "1064": Unsupported, "1142": Unsupported, "1193": Unsupported, "1227": Unsupported,
	"1235": Unsupported, "1800": Unsupported, "1845": Unsupported, "1846": Unsupported,

	"1045": Login, "1129": Login, "1130": Login, "1698": Login, "1820": Login, "1862": Login, "3118": Login,
	"3955": Login, "4150": Login, "4151": Login, "1040": Full, "1203": Full, "1226": Full,
}

// MySQLWrongPassword is the code of the refusals that count toward locking an account.
const MySQLWrongPassword = "1045"

// Redis has the first words of error replies.
var Redis = Table{
	"READONLY": Refused, "LOADING": Refused, "MASTERDOWN": Refused, "NOREPLICAS": Refused, "OOM": Refused,
	"MISCONF": Refused, "EXECABORT": Refused,
	// A Raft store may send these when it loses its leadership, for a write that still commits.
	"CLUSTERDOWN": Unavailable, "MOVED": Unavailable, "ASK": Unavailable, "TRYAGAIN": Unavailable,

	"WRONGTYPE": Corrupt, // coup uses each key for one type

	"NOPERM": Unsupported, "ERR unknown command": Unsupported,
	"NOAUTH": Login, "WRONGPASS": Login, "ERR invalid password": Login, "ERR max number of clients": Full,
}

// RedisClass returns the class of an error reply.
func RedisClass(reply string) Class {
	for start, class := range Redis {
		if strings.HasPrefix(reply, start) {
			return class
		}
	}
	return Unknown
}
