package checker

import (
	"fmt"
	"strings"
	"time"
)

// Finding is what a checker of an invariant came to.
type Finding struct {
	Summary string   // what it looked at
	Broken  []string // where the invariant does not hold, a sentence each
	// At is when each of Broken showed, in its order, since the run began; the times of the last ones may be missing.
	At      []time.Duration
	Unknown []string // what could not be judged, a sentence each
	// Disputed is where two methods came to different answers, a sentence each: one of them is wrong, and not the system.
	Disputed []string
	// Told are violations that take more than a sentence.
	Told []Reason
	// Skipped reports that there was nothing to compare, so that the absence of violations proves nothing.
	Skipped bool
	// Notes are sentences for the scope of the verdict, such as a requirement that was waived.
	Notes []string
}

// accuse notes where the invariant does not hold, and when that showed.
func (f *Finding) accuse(at time.Duration, format string, arguments ...any) {
	f.Broken, f.At = append(f.Broken, fmt.Sprintf(format, arguments...)), append(f.At, at)
}

// clock writes a time of the run for people.
func clock(at time.Duration) string {
	return fmt.Sprintf("%.3f s", at.Seconds())
}

// enumerate lists the first few names.
func enumerate(names []string, most int) string {
	if len(names) <= most {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
}
