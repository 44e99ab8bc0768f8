package sqlclient

import (
	"fmt"
	"slices"

	"coup/workload/sqlspec"
)

// auditStatements is how many statements an audit shows for a finding or an error.
const auditStatements = 6

// findings are the impossible responses that an audit has seen. It goes on after each, so that a known one does not
// hide the others.
type findings struct {
	all        sqlspec.Findings
	statements []string // the last ones before each finding
}

// impossible is like the method of a script, but does not end the audit. It keeps one finding of each signature.
func (a *audit) impossible(f finding, format string, arguments ...any) {
	known := slices.ContainsFunc(a.found.all, func(other finding) bool { return other.Signature() == f.Signature() })
	if a.err == nil && !known {
		f.Detail = fmt.Sprintf(format, arguments...)
		a.found.add(findings{sqlspec.Findings{f}, a.tail()})
		a.log = nil
	}
}

func (s *script) tail() []string { return s.log[max(0, len(s.log)-auditStatements):] }

// phase runs a part of an audit. An error of one of the classes is a finding, after which the next part can run.
func (a *audit) phase(run func(), classes ...errorClass) {
	run()
	if err := a.err; a.tolerate(classes...) {
		a.impossible(finding{Code: sqlspec.AuditFailed, Subject: err.Error(), Damage: true}, "")
		a.do("ROLLBACK")
	}
}

// conclude makes the findings the script's error, and keeps only the statements that led to them or to another error.
func (a *audit) conclude() {
	switch {
	case len(a.found.all) > 0:
		a.err, a.log = a.found.all, a.found.statements
	case a.err != nil:
		a.log = a.tail()
	default:
		a.log = nil
	}
}

func (f *findings) add(other findings) {
	f.all, f.statements = append(f.all, other.all...), append(f.statements, other.statements...)
}

// complain keeps what a schema change has found at a node. The node's next audit puts that into the history.
func (d *Database) complain(node string, f findings) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.complaints[node].all) == 0 {
		d.complaints[node] = f
	}
}

func (d *Database) takeComplaint(node string) findings {
	d.mu.Lock()
	defer d.mu.Unlock()
	defer delete(d.complaints, node)
	return d.complaints[node]
}
