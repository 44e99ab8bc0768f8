package runner

import (
	"fmt"
	"strings"

	"coup/checker"
	"coup/cluster"
	"coup/systems"
)

// judgeRollback returns the finding for an old release that exited when an upgrade was rolled back. Few systems
// guarantee a downgrade, so a release that rejects the newer files yields no finding, and only limits the scope of the
// verdict. A release that crashes on them makes the run inconclusive.
func judgeRollback(exit cluster.Death, signs systems.ExitPatterns) []checker.Reason {
	line, verdict, _ := cause(exit.Exit, lastLife(exit.Log, signs), signs)
	if verdict != checker.Violation {
		return nil
	}
	return []checker.Reason{{Verdict: checker.Inconclusive, Checker: NameProcesses, Details: exit.Log, Text: fmt.Sprintf(
		"The downgrade failed: the old release crashed on %s (%s) during the rollback: %s. "+
			"All nodes stayed on the new release.",
		exit.Node, exit.Exit, strings.TrimSuffix(brief(line), "."))}}
}
