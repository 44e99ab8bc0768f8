package failure

import (
	"slices"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/results/migrate"
)

// groupSentences is like Group for reasons that may have only a sentence, as those of a stored verdict.
func groupSentences(reasons []record.Reason, run Run) []checker.Failure {
	reasons = slices.Clone(reasons)
	migrate.Reasons(reasons, run.nodes())
	return Group(reasons, run)
}
