package exits

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"coup/checker/record"
	"coup/cluster"
	"coup/cluster/nodelog"
)

// Incident returns the record of an exit. onClock converts a time to the run's clock.
func (r Rules) Incident(d cluster.Death, onClock func(time.Time) time.Duration) record.Incident {
	i := record.Incident{Kind: record.IncidentExit, Node: d.Node, Log: relevantLines(exitLog(d, r.Patterns), r.Patterns),
		Exit: &record.Exit{Status: d.Exit, Starts: d.Life, Permit: d.Permit, StopRequested: d.Told,
			StoppedOutside: d.Stopped, RestartedBy: d.Again, KilledBy: d.Killed, ScriptWentOn: d.Setup,
			Planned: r.Leadership > 0 && r.Patterns.ReignOver != "" && d.Exit == r.Patterns.ReignOver}}
	if !d.Began.IsZero() {
		i.Since = onClock(d.Began)
	}
	i.At = onClock(d.At)
	return i
}

const (
	keptLines      = 200      // from the end of an exit's log
	keptCrashes    = 3        // the last ones in an exit's log
	keptBytes      = 2 << 10  // of a line
	keptTraceBytes = 32 << 10 // of a structured line that holds a stack trace
)

// exitLog returns the output of a process that exited. If it failed and its output does not say why, the end of the log
// file that does follows.
func exitLog(d cluster.Death, patterns Patterns) []string {
	if d.Told || cluster.IsRequestedExit(d.Exit) {
		return d.Log
	}
	var best []string
	weight := explains(d.Log, patterns)
	for _, file := range d.LogFiles {
		file = file[max(0, len(file)-maxExcerptLines):]
		if w := explains(file, patterns); w > weight {
			best = file
			weight = w
		}
	}
	if best != nil && cmp.Or(d.Log...) == "" {
		return best
	}
	return slices.Concat(d.Log, best)
}

// explains rates how well a log explains an exit: by a crash, an error, any last message, or not at all.
func explains(log []string, patterns Patterns) int {
	switch at := firstError(log); {
	case find(log, patterns.Broken) != "", len(crashes(log, patterns, false)) > 0,
		at >= 0 && fatalLine.MatchString(log[at]):
		return 3
	case at >= 0:
		return 2
	case nodelog.IsMessage(complaint(log)):
		return 1
	}
	return 0
}

// relevantLines returns the parts of a process's output that can explain its exit: the end, the last crashes, and the
// report of corrupt state.
func relevantLines(log []string, patterns Patterns) (lines []string) {
	log = sinceLastStart(log, patterns)
	var marks []int
	if broken := find(log, patterns.Broken); broken != "" {
		marks = append(marks, slices.Index(log, broken))
	}
	found := crashes(log, patterns, false)
	for _, c := range found[max(0, len(found)-keptCrashes):] {
		marks = append(marks, c.at)
		for i := reportEnd(log, c.at) - 1; i > c.at; i-- {
			if strings.HasPrefix(log[i], "Caused by:") { // the root cause
				marks = append(marks, i)
				break
			}
		}
	}
	for i, line := range log {
		if i >= len(log)-keptLines ||
			slices.ContainsFunc(marks, func(at int) bool { return at-tailLines <= i && i < at+maxExcerptLines }) {
			lines = append(lines, clip(line, patterns))
		}
	}
	return lines
}

// clip returns a copy of a line of bounded length that matches the same patterns.
func clip(line string, patterns Patterns) string {
	if len(line) <= keptBytes || len(line) <= keptTraceBytes && strings.Contains(line, `\n`) {
		return strings.Clone(line)
	}
	kept := strings.ToValidUTF8(line[:keptBytes/2]+" ... "+line[len(line)-keptBytes/2:], "")
	for _, word := range slices.Concat(patterns.Broken, patterns.Crashed) {
		if words := []string{word}; mentions(line, words) && !mentions(kept, words) {
			kept += " ... " + word
		}
	}
	return kept
}
