package report

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/internal/judge/failure"
	"coup/nemesis"
)

func TestFailuresOfImagesKeepTheirSignatureAndCanBeKnown(t *testing.T) {
	found := checker.Failure{Signature: "lost write after a crash", Cause: "crash point fsync log", At: 5,
		Verdict: checker.Violation, Proof: []string{"k1 is not linearizable."}, Suspects: []checker.Suspect{{ID: 7}}}
	info := Info{ImageFailures: []ImageFailure{{found, []nemesis.Event{{ID: 7}}}}}
	reasons := []checker.Reason{{Verdict: checker.Inconclusive},
		{Verdict: checker.Violation, Checker: checker.NameCrashPoints, Text: found.Proof[0], At: 5}}
	failures := info.groupFailures(reasons,
		failure.Run{Known: []checker.KnownFailure{{Signature: found.Signature, Link: "report"}}})
	found.Reasons, found.Known = []int{1}, "report"
	require.Equal(t, []checker.Failure{found}, failures)
	_, ok := info.ImageFailureOf(failures[0])
	require.True(t, ok)
}
