package checker

import (
	"fmt"
	"strings"
	"time"
)

// A Finding is the result of one checker.
type Finding struct {
	Summary string   // what was checked
	Broken  []string // violations, one sentence each
	// At holds the time at which each entry of Broken appeared, since the run began. It may be shorter than Broken.
	At      []time.Duration
	Unknown []string // what could not be checked, one sentence each
	// Disputed describes disagreements between two algorithms, one sentence each. They indicate a bug in coup, not in
	// the system under test.
	Disputed []string
	// Told holds violations that need more than one sentence.
	Told []Reason
	// Skipped reports that there was nothing to compare, so that the absence of violations proves nothing.
	Skipped bool
	// Notes are sentences for the scope of the verdict, such as a requirement that was waived.
	Notes []string
}

// accuse records a violation and the time at which it appeared.
func (f *Finding) accuse(at time.Duration, format string, arguments ...any) {
	f.Broken, f.At = append(f.Broken, fmt.Sprintf(format, arguments...)), append(f.At, at)
}

// clock formats a time since the start of the run.
func clock(at time.Duration) string {
	return fmt.Sprintf("%.3f s", at.Seconds())
}

// enumerate joins up to most names, and counts the rest.
func enumerate(names []string, most int) string {
	if len(names) <= most {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
}
