package command

import (
	"path/filepath"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"coup/docker"
	"coup/internal/command/testbed"
)

// Catches a run that claims to simulate power loss where a kill loses no unsynced data.
func TestPowerLossIsClaimedOnlyWhereItIsPossible(t *testing.T) {
	t.Setenv("DOCKER_HOST", "unix://"+filepath.Join(t.TempDir(), "none")) // a local daemon could lose data
	containers := testbed.Environment{Name: "docker", DryRun: docker.Environment{}.DryRun}
	for system, refused := range map[string]bool{"etcd": true, "raftnode": false} {
		f := testApp().newRunFlags()
		f.Options.System, f.faults.List = system, "none"
		var err error
		f.System, err = testApp().FindSystem(system)
		require.NoError(t, err)
		cmd := &cobra.Command{Use: "run"}
		cmd.SetContext(t.Context())
		cmd.Flags().Var((*unsynced)(&f.Options), "lose-unsynced", "")
		require.NoError(t, f.fit(cmd, containers))
		require.Equal(t, !refused, f.Options.LoseUnsynced, "the default asks for what there is")
		require.NoError(t, cmd.Flags().Set("lose-unsynced", "true"))
		err = f.fit(cmd, containers)
		if refused {
			require.ErrorContains(t, err, "--lose-unsynced: a killed node of etcd")
		} else {
			require.NoError(t, err)
		}
		for _, rules := range []string{"posix", "xfs"} {
			require.NoError(t, cmd.Flags().Set("lose-unsynced", rules))
			require.Equal(t, rules, cmd.Flags().Lookup("lose-unsynced").Value.String())
			require.Error(t, f.fit(cmd, containers), "containers have no such disks")
		}
	}
}
