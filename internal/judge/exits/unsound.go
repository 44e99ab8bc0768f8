package exits

import (
	"fmt"
	"regexp"

	"coup/checker/excuses"
)

var (
	segfault  = regexp.MustCompile(`(?i)segmentation fault|SIGSEGV|nil pointer dereference|^exit status 139$`)
	diskError = regexp.MustCompile(`(?i)no space left|disk (is )?full|(input/output|i/?o) ?error|read-only file|` +
		`\b(EIO|ENOSPC)\b|injected: `)
)

// unsound returns the value of excuses.Symptom.Unsound.
func (d diagnosis) unsound() bool {
	return d.broken && !diskError.MatchString(d.cited) ||
		segfault.MatchString(d.said.Status) || segfault.MatchString(d.cited)
}

// afterRefusedWrites returns a sentence if a symptom lacks an excuse only because it is unsound, and otherwise "". That
// proves no bug: some programs stop themselves with a segmentation fault, or call a partly written file corrupt.
func (j judge) afterRefusedWrites(s excuses.Symptom) string {
	s.Unsound = false
	if excuse, ok := j.run.Excuse(s); ok {
		return fmt.Sprintf(" %s only refused its writes, so it may mishandle that error.", excuse.Fault)
	}
	return ""
}
