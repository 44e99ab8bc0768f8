package runner

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/cluster"
	"coup/internal/results/report"
	"coup/internal/results/rundir"
	"coup/systems/inprocess"
)

// remoteLog is a cluster whose node's log arrives only when it is collected.
type remoteLog struct {
	inprocess.Cluster
	dir, text string
}

func (*remoteLog) KeepsLogsRemotely() {}

func (c *remoteLog) Collect(context.Context, bool) error {
	if err := os.MkdirAll(filepath.Join(c.dir, "nodes", "n1"), 0o755); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(c.dir, "nodes", "n1", "node.log"), []byte(c.text), 0o644)
}

// Catches a soak that does not search its logs, reports a line twice, or misses one after its last window.
func TestASessionSearchesItsLogsToTheEnd(t *testing.T) {
	c := &remoteLog{dir: t.TempDir(), text: "WARNING: DATA RACE\n"}
	setup := Setup{Options: oneSecondOptions(t), System: inprocess.NewRegisters(), Observer: Silent{},
		Start: func(context.Context, cluster.Options) (cluster.Cluster, error) { return c, nil }}
	session := StartSession(t.Context(), setup, rundir.Info{}, c.dir)
	defer session.Close()
	run, err := session.Run(t.Context(), t.Context(), setup, "windows", nil, nil, nil)
	require.NoError(t, err)
	require.Equal(t, record.AnomalyCorruptState, run.Report.Reasons[0].Anomaly.Kind)
	again, err := report.Check(t.Context(), run.Dir)
	require.NoError(t, err)
	require.Equal(t, run.Report.Reasons, again.Reasons)

	c.text += "panic: gap\n"
	rest := session.Finish(t.Context()).Reasons()
	require.Len(t, rest, 1)
	require.Equal(t, record.AnomalyLoggedCrash, rest[0].Anomaly.Kind)
}

// Catches a check that misses what a node logged just before coup was killed.
func TestTheLogsOfAKilledRunAreSearched(t *testing.T) {
	rules := Setup{System: inprocess.NewRegisters()}.exitRules()
	run, err := rundir.Create(t.TempDir(), rundir.Info{Name: "killed", Check: rundir.CheckOptions{Processes: rules}})
	require.NoError(t, err)
	require.NoError(t, run.Close())
	require.NoError(t, (&remoteLog{dir: run.Dir(), text: "WARNING: DATA RACE\n"}).Collect(t.Context(), false))
	checked, err := report.Check(t.Context(), run.Dir())
	require.NoError(t, err)
	require.Equal(t, record.AnomalyCorruptState, checked.Reasons[0].Anomaly.Kind)
}
