package sqlclient

import (
	"context"
	"fmt"
	"regexp"
	"strings"

	"coup/internal/format"
	"coup/workload/sqlspec"
)

// A script sends a sequence of statements, and writes down each with its result. After an error it sends nothing more,
// and returns empty results, so a caller needs to check only at the end.
type script struct {
	ctx      context.Context
	config   *Config
	session  session
	prepared bool   // statements with literals are sent as prepared statements
	planner  string // the planner mode in effect
	sameKeys bool   // no update changes a unique column
	wait     func() // is called before each statement, if it is set
	log      []string
	err      error
}

type finding = sqlspec.Finding

// impossible ends the script with a finding, unless it has already failed. The format gives the detail.
func (s *script) impossible(f finding, format string, arguments ...any) {
	if s.err == nil {
		f.Detail = fmt.Sprintf(format, arguments...)
		s.err = sqlspec.Findings{f}
	}
}

// qualify replaces each @ with the schema. Nothing else confines the client, because a pooler would lose a search path.
func (c *Config) qualify(sql string) string {
	return strings.NewReplacer("@>", "@>", "@@", "@@", "@", c.Schema+".").Replace(sql)
}

// do sends a statement, in which @ stands for the schema.
func (s *script) do(statement string, arguments ...any) result {
	if s.err != nil {
		return result{}
	}
	return s.send(s.config.qualify(fmt.Sprintf(statement, arguments...)))
}

// send is like do for a statement that is complete.
func (s *script) send(sql string) (r result) {
	if s.err != nil {
		return r
	}
	if s.wait != nil {
		s.wait()
	}
	var remarks []string
	if s.prepared && strings.Contains(sql, literalMark) && !strings.HasPrefix(sql, "DECLARE") {
		parameterized, values := withParameters(s.config.Protocol, sql)
		r, s.err = s.session.runPrepared(s.ctx, s.planner, parameterized, values)
		remarks = append(remarks, "prepared")
	} else {
		r, s.err = s.session.run(s.ctx, withLiterals(sql))
	}
	if s.err != nil {
		r, remarks = result{}, append(remarks, "error: "+s.config.redact(s.err.Error()))
	} else if len(r.rows) > 0 || r.count > 0 || strings.Contains(sql, literalMark) {
		remarks = append(remarks, r.String())
	}
	line := format.Truncate(withLiterals(sql), maxShown) + ";"
	if len(remarks) > 0 {
		line += " -- " + strings.Join(remarks, ", ")
	}
	s.log = append(s.log, strings.Join(strings.Fields(line), " "))
	if s.sameKeys && s.err != nil && insertsNothing.MatchString(sql) {
		s.forbidDuplicate("", sqlspec.DuplicateFromNoInsert)
	}
	return r
}

// insertsNothing matches the client's queries, updates and deletes.
var insertsNothing = regexp.MustCompile(`^(SELECT|WITH|UPDATE|DELETE) `)

// tolerate clears the error if it is of one of the classes, and reports whether it was.
func (s *script) tolerate(classes ...errorClass) bool {
	for _, class := range classes {
		if s.err != nil && classOf(s.err) == class {
			s.err = nil
			return true
		}
	}
	return false
}

// forbid makes the error an impossible one if it is of one of the classes.
func (s *script) forbid(classes ...errorClass) {
	if err := s.err; s.tolerate(classes...) {
		s.impossible(finding{Code: sqlspec.StatementFailed, Subject: err.Error(),
			Damage: classOf(err) == corrupt || classOf(err) == missing}, "")
	}
}

// forbidDuplicate is like forbid for a duplicate key. The name of the index is not part of the signature, because it
// changes during a rebuild. kind is that of the statement, which a search then avoids; it may be empty.
func (s *script) forbidDuplicate(kind string, code sqlspec.Code) {
	if err := s.err; s.tolerate(duplicate) {
		s.impossible(finding{Code: code, Kind: kind}, "The error is: %v", err)
	}
}

// rollBack ends the open transaction, and reports whether the session can be used again. It keeps the script's error.
func (s *script) rollBack() bool {
	err := s.err
	s.err, s.wait, s.planner = nil, nil, ""
	s.do("ROLLBACK")
	usable := s.err == nil
	if err != nil {
		s.err = err
	}
	return usable
}

// postgresql reports whether the dialect is PostgreSQL's.
func (s *script) postgresql() bool { return s.config.Protocol == PostgreSQL }

// either returns the first text for PostgreSQL, and the second for MySQL.
func (s *script) either(postgresql, mysql string) string {
	if s.postgresql() {
		return postgresql
	}
	return mysql
}
