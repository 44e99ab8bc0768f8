package report

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
)

func TestAFailureNamesEachSignatureThatNeedsAnEntry(t *testing.T) {
	f := checker.Failure{Signature: "lost write", Variants: []checker.Variant{{Signature: "lost write"},
		{Signature: "outage", Cause: "kill"}, {Signature: "outage", Cause: "pause"}}}
	require.Contains(t, FailureLines(f), FailureLine{Label: "includes", Text: "outage"})
}
