package imagetrial

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/judge/exits"
	"coup/nemesis"
)

func TestAKnownFailureDoesNotHideAnotherOnTheSameImage(t *testing.T) {
	r := Record{Members: []string{"n1", "n2"}, Events: []nemesis.Event{{ID: 1}}}
	var reasons []record.Reason
	for i, status := range []string{"signal: aborted", "signal: segmentation fault"} {
		exit := record.Incident{Kind: record.IncidentExit, Node: r.Members[i], At: 9, Exit: &record.Exit{Status: status}}
		reasons = append(reasons, React(exits.Rules{}, []record.Incident{exit}).Reason)
	}
	first := r.Failure(reasons, nil, nil)
	known := []checker.KnownFailure{{Signature: first.Signature, Causes: []string{first.Cause}, Link: "report"}}
	require.Equal(t, "report", r.Failure(reasons[:1], nil, known).Known)
	require.Empty(t, r.Failure(reasons, nil, known).Known)
}

func TestAFailureWarnsOfFilesThatItsImageLacks(t *testing.T) {
	r := Record{Members: []string{"n1"}, Events: []nemesis.Event{{ID: 1}}}
	reasons := []record.Reason{outage(record.Incident{At: 9})}
	require.Empty(t, r.Failure(reasons, nil, nil).Hint)
	r.ChangedWorkDir = true
	require.Contains(t, r.Failure(reasons, nil, nil).Hint, "working directory")
}
