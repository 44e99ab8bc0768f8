package command

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheRepeatCommandKeepsToOneKubernetesContext(t *testing.T) {
	f := runFlags{app: testApp()}
	cmd := f.app.newRun()
	f.app.Pods.Pods.Context = "my cluster" // as a run pins the current one
	require.Equal(t, "run --env kubernetes --seed 0 --context 'my cluster'", f.repeat(cmd, "kubernetes"))
	require.NoError(t, cmd.ParseFlags([]string{"--context", "other"}))
	require.Equal(t, "run --context other --env kubernetes --seed 0", f.repeat(cmd, "kubernetes"))
}
