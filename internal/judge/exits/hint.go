package exits

import (
	"regexp"
	"slices"

	"coup/checker/excuses"
	"coup/checker/record"
)

// alreadyInitialized matches the errors of commands that work only once, such as mkdir and initdb.
var alreadyInitialized = regexp.MustCompile(`(?i)file exists|already exists|not empty`)

const repeatableStart = "The node found files of its earlier start. Check that its start command works twice on the " +
	"same data: use `mkdir -p`, and initialize only an empty directory."

// hintAtStart adds a hint to the reason for an exit that suggests a start command which works only once.
func hintAtStart(reason *record.Reason, e *exit) {
	if e.Answered || !slices.ContainsFunc(e.Log[max(0, len(e.Log)-tailLines):], alreadyInitialized.MatchString) {
		return
	}
	addHint(reason, repeatableStart)
}

func addHint(reason *record.Reason, hint string) {
	if reason.Verdict == record.Violation || reason.Verdict == record.Unavailable {
		reason.Hint = hint
	} else { // only a failure shows its hint
		reason.Text = sentence(reason.Text) + " " + hint
	}
}

// crossDevice matches the error of a rename from one file system to another.
var crossDevice = regexp.MustCompile(`(?i)cross-device link|\bEXDEV\b|CrossesDevices`)

const impossibleRename = "coup's mounts may have prevented a rename. The node's data is on a file system of its own, " +
	"and outside containers, the overlay that protects your files cannot rename an existing " +
	"directory. Use `mv`, which copies instead, or keep both paths in {data}."

// hintAtRename adds a hint to the reason for an exit after a rename that may work without coup. A violation needs none,
// because the judge puts it in doubt.
func hintAtRename(reason *record.Reason, e *exit) {
	if reason.Verdict != record.Violation &&
		slices.ContainsFunc(e.Log[max(0, len(e.Log)-tailLines):], crossDevice.MatchString) {
		addHint(reason, impossibleRename)
	}
}

// failedJoin matches the errors of a node that needs a running cluster in order to start.
var failedJoin = regexp.MustCompile(
	`(?i)(fail|cannot|can't|could not|unable|error).*\bjoin|\bjoin.*(fail|error)|connection refused|no leader|not (the )?leader`)

// hintAtJoin returns advice for a node that never served and seems to have started before its cluster, or "".
func hintAtJoin(e *exit) string {
	if e.Node == "n1" || !slices.ContainsFunc(e.Log[max(0, len(e.Log)-tailLines):], failedJoin.MatchString) {
		return ""
	}
	return " It may have tried to join too early. All nodes start at once, unless the system file has `formation.join`, " +
		"with the arguments for joining or as `[]`. Each node then waits until the cluster has a leader. " +
		"In a compose file, use depends_on with the condition service_healthy instead."
}

// restartedBefore reports whether a node had already come back from a kill before one of its exits.
func (j judge) restartedBefore(e *exit) bool {
	return slices.Contains(j.Past.Served, e.Node) || slices.ContainsFunc(j.run.Faults, func(f record.Fault) bool {
		return excuses.Kills(f, e.Node) && j.run.RespondedAt(e.Node, f.To) < e.At
	})
}
