package answers

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"coup/checker"
	"coup/internal/results/rundir"
)

// A Range holds a commit that passed a test, and a later one that failed it. Both have the form of rundir.Info.Commit,
// and may be empty.
type Range struct {
	Good string `json:"good,omitempty"`
	Bad  string `json:"bad,omitempty"`
}

// rangeOf returns the range from the last other commit that passed a test which could have shown a failure of a run.
func rangeOf(info rundir.Info, f checker.Failure) Range {
	for _, p := range slices.Backward(info.EarlierPasses) {
		if p.Commit != info.Commit && p.CouldShow(f) {
			return Range{Good: p.Commit, Bad: info.Commit}
		}
	}
	return Range{Bad: info.Commit}
}

// commitPattern keeps anything but a hash out of the commands, since a stored file may come from anywhere.
var commitPattern = regexp.MustCompile(`^([0-9a-f]{4,64})(\+\w*)?$`)

// hashOf returns the hash of a commit without the mark of uncommitted changes, or "" if it has none.
func hashOf(commit string) string {
	if match := commitPattern.FindStringSubmatch(commit); match != nil {
		return match[1]
	}
	return ""
}

func describeCommit(commit string) string {
	if strings.Contains(commit, "+") {
		return hashOf(commit) + " with uncommitted changes"
	}
	return hashOf(commit)
}

// String says what is known about the commit that broke the test.
func (r Range) String() string {
	good, bad := hashOf(r.Good), hashOf(r.Bad)
	switch {
	case bad == "":
		return "unknown, because the system's commit was not recorded"
	case good == "":
		return "failed at " + describeCommit(r.Bad) + "; no earlier commit is known to pass this test"
	case good == bad:
		return fmt.Sprintf("%s passed earlier, so look at uncommitted changes and at the build", good)
	}
	return fmt.Sprintf("passed at %s, failed at %s: `%s`", describeCommit(r.Good), describeCommit(r.Bad), r.Log())
}

// Log returns the command that lists the commits of the range, or "" if it has none.
func (r Range) Log() string { return r.command("git log %s..%s") }

// Bisect is like Log for the command that starts a search of them.
func (r Range) Bisect() string { return r.command("git bisect start %[2]s %[1]s") }

func (r Range) command(layout string) string {
	good, bad := hashOf(r.Good), hashOf(r.Bad)
	if good == "" || bad == "" || good == bad {
		return ""
	}
	return fmt.Sprintf(layout, good, bad)
}
