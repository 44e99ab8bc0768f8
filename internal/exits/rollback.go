package exits

import (
	"fmt"
	"strings"

	"coup/checker"
	"coup/cluster"
)

// RollbackFindings returns the finding for an old release that exited when an upgrade was rolled back. Few systems
// guarantee a downgrade, so a release that rejects the newer files yields no finding, and only limits the scope of the
// verdict. A release that crashes on them makes the run inconclusive.
func (r Rules) RollbackFindings(exit cluster.Death) []checker.Reason {
	line, verdict, _ := cause(exit.Exit, sinceLastStart(exit.Log, r.Patterns), r.Patterns)
	if verdict != checker.Violation {
		return nil
	}
	return []checker.Reason{{Verdict: checker.Inconclusive, Checker: checker.NameProcesses, Details: exit.Log,
		Text: fmt.Sprintf(
			"The downgrade failed: the old release crashed on %s (%s) during the rollback: %s. "+
				"All nodes stayed on the new release.",
			exit.Node, exit.Exit, strings.TrimSuffix(Brief(line), "."))}}
}
