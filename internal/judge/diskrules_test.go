package judge

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster"
	"coup/internal/results/rundir"
	"coup/nemesis"
)

func TestAFailureAfterAnUncommonLossHasANote(t *testing.T) {
	notes := func(options string, lost cluster.LostData, failures ...checker.Failure) []string {
		kill := nemesis.Event{Processes: map[string]cluster.ProcessState{"n1": {Lost: &lost}}}
		info := rundir.Info{Options: []byte(options), ImageFailures: []rundir.ImageFailure{{Events: []nemesis.Event{kill}}}}
		report := checker.Report{Scope: &record.Scope{}, DistinctFailures: failures}
		noteStrictDisks(rundir.Record{Info: info}, &report)
		return report.Scope.Notes
	}
	torn, whole := cluster.LostData{Pages: 1, TornPages: 1}, cluster.LostData{Pages: 1}
	require.Equal(t, []string{noteTornPage}, notes(`{}`, torn, checker.Failure{}))
	require.Equal(t, []string{notePOSIX}, notes(`{"posix_names": true}`, whole, checker.Failure{}))
	require.Empty(t, notes(`{}`, whole, checker.Failure{}))
	require.Empty(t, notes(`{}`, torn))
}
