// Package age measures how much a cluster has been through. Some bugs show only in an old cluster, so a replay on a
// younger one says nothing about them.
package age

import (
	"fmt"
	"strings"
	"time"

	"coup/checker/record"
	"coup/history"
	"coup/internal/format"
	"coup/internal/judge/actions"
)

// An Age is what a cluster has been through since its first start.
type Age struct {
	Term     uint64        `json:"term"`     // the highest one that a node reported; 0 if they report none
	Restarts int           `json:"restarts"` // planned exits and kills; a fixed program would lack the crashes
	Writes   int           `json:"writes"`   // acknowledged changes
	Time     time.Duration `json:"time_ns"`  // under a workload
}

// After returns the age of a cluster that began a run at age a, at a time of that run. record.Never means its end.
func (a Age) After(run record.Evidence, until time.Duration) Age {
	for _, o := range run.Observations {
		if o.Time <= until && o.Error == "" {
			a.Term = max(a.Term, o.Term)
		}
	}
	for _, i := range run.Incidents {
		if i.Exit != nil && i.Exit.Planned && i.At <= until {
			a.Restarts++
		}
	}
	for _, action := range actions.Of(run) {
		if action.Begun <= until {
			a.Restarts += len(action.Killed)
		}
	}
	for i := range run.Ops {
		if op := &run.Ops[i]; op.Outcome == history.OK && op.Return <= until && record.IsChange(op) {
			a.Writes++
		}
	}
	if load := record.LoadPhase(run); load.From > 0 {
		a.Time += max(0, min(until, load.To)-load.From)
	}
	return a
}

// Doubled returns twice the age.
func (a Age) Doubled() Age { return Age{2 * a.Term, 2 * a.Restarts, 2 * a.Writes, 2 * a.Time} }

// Lacks returns text such as "12 of 41 terms", for each respect in which a is younger than other. It returns "" if a is
// at least as old.
func (a Age) Lacks(other Age) string {
	var parts []string
	add := func(has, needs int, noun string) {
		if has < needs {
			parts = append(parts, format.Count(has)+" of "+format.Of(needs, noun))
		}
	}
	add(int(a.Term), int(other.Term), "term")
	add(a.Restarts, other.Restarts, "restart")
	add(a.Writes, other.Writes, "write")
	if a.Time < other.Time {
		parts = append(parts, fmt.Sprintf("%s of %s under load", format.Time(a.Time), format.Time(other.Time)))
	}
	return strings.Join(parts, ", ")
}

// String returns text such as "41 terms, 40 restarts, 9,000 writes and 4m10s under load".
func (a Age) String() string {
	text := fmt.Sprintf("%s, %s and %s under load", format.Of(a.Restarts, "restart"), format.Of(a.Writes, "write"),
		format.Time(a.Time))
	if a.Term == 0 {
		return text
	}
	return format.Of(int(a.Term), "term") + ", " + text
}
