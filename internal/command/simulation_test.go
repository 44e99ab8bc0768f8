package command

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/docker"
	"coup/internal/command/cli"
	"coup/internal/command/testbed"
	"coup/nemesis/catalogue"
	"coup/raftlab/sim"
	"coup/raftlab/sweep"
	"coup/systems/raftnode"
)

// Catches a background fault that cannot be selected like other faults, or that is silently skipped when it is
// requested for real nodes.
func TestAmbientFaultsAreChosenAsOthers(t *testing.T) {
	for list, want := range map[string]string{
		"all": strings.Join(slices.Sorted(slices.Values(sim.Troubles())), " "), "split,disk": "disk",
		"messages,crashes": "crashes messages", "none": "",
		"all,-disk": "clocks crashes eclipses membership messages operator pauses", "kill-leader,partition": "",
		"membership": "membership",
	} {
		f := cli.FaultFlags{List: list}
		chosen, err := f.Choose()
		require.NoError(t, err, list)
		require.Equal(t, want, strings.Join(chosen.Background(), " "), list)
		_, _, err = chosen.On(sim.DryRun(5))
		require.NoError(t, err, list)
	}
	for _, list := range []string{"disk=5%", "crashes:2", "disk,-disk"} {
		f := cli.FaultFlags{List: list}
		_, err := f.Choose()
		require.Error(t, err, list)
	}
	chosen, err := (&cli.FaultFlags{List: "kill-leader,crashes"}).Choose()
	require.NoError(t, err)
	_, _, err = chosen.On(docker.Environment{}.DryRun(t.Context(), 5, raftnode.System{}))
	require.EqualError(t, err, "--faults: crashes needs the simulator: use --env sim")
}

// Catches a printed command line that does not reproduce the failed run.
func TestTheCommandOfARunIsThatRun(t *testing.T) {
	possible, err := catalogue.Parse("all,-half-open,loss=7%,split:2")
	require.NoError(t, err)
	o := sweep.Options{MinNodes: 3, MaxNodes: 7, Faults: possible, Troubles: sim.Troubles(), Ops: sweep.DefaultOps}
	for seed := range uint64(200) {
		run := o.Draw(seed)
		f := testApp().newRunFlags()
		cmd := f.command()
		require.NoError(t, cmd.ParseFlags(strings.Fields(run.Command())[2:]))
		require.NoError(t, f.parse(cmd))
		simulator, _ := f.app.FindEnvironment(testbed.Simulator)
		require.NoError(t, f.fit(cmd, simulator))
		got, want := f.Options, run.Options
		for _, o := range []*string{&got.Name, &got.Environment, &got.Repeat, &want.Name, &want.Environment, &want.Repeat} {
			*o = ""
		}
		slices.Sort(want.Trouble) // the order is irrelevant
		require.Equal(t, want, got)
	}
}
