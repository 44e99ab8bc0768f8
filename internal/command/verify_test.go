package command

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/internal/command/testbed"
	"coup/internal/run/runner"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/reconfig"
)

func TestVerifyCannotPassInASimulatorThatWasNotAskedFor(t *testing.T) {
	f := testApp().newRunFlags()
	cmd := f.command()
	cmd.SetContext(t.Context())
	require.NoError(t, cmd.ParseFlags([]string{"--nodes", "5", "--env", testbed.Simulator}))
	reconfig, _ := catalogue.Find(reconfig.ConcurrentReconfig)
	f.IfPossible = []nemesis.Fault{reconfig}
	e, err := f.chooseEnvironment(cmd)
	require.NoError(t, err)
	require.NoError(t, f.fit(cmd, e))
	findings := func() []record.Reason {
		info, err := runner.Setup{Options: f.Options, System: f.System, Skipped: f.Skipped}.Info(time.Now())
		require.NoError(t, err)
		return info.Findings
	}
	require.Empty(t, findings())

	e.Why = "docker cannot be used"
	f.requireSkipped(e)
	require.Len(t, findings(), 1)
	require.Equal(t, record.Inconclusive, findings()[0].Verdict)
	require.Contains(t, findings()[0].Text, e.Why)
	require.Contains(t, findings()[0].Waiver, "--env sim")
}
