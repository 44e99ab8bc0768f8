package catalogue_test

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/internal/testing/fakecluster"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/primitive"
)

func selected(t *testing.T, list string, own ...nemesis.Fault) []string {
	s, err := catalogue.Choose(list, own...)
	require.NoError(t, err)
	return nemesis.Names(append(s.Faults(), s.Ambient()...))
}

func TestAnExclusionFromDefaultRemovesTheWholeClass(t *testing.T) {
	for group, c := range map[string]struct{ gone, kept []string }{
		"clock": {[]string{"jump-clock", "rewind-leader", "clocks"}, []string{"isolate-leader", "torn-write"}},
		"kill": {[]string{"kill-node", "kill-all-syncing", "kill-isolated-leader", "kill-voters", "crash-bridge",
			"crash-point", "torn-write", "fail-fsync", "concurrent-reconfig", "power-off"},
			[]string{"pause-leader", "stop-leader", "split"}},
		"network": {[]string{"stale-candidate", "deposed-candidate", "pause-isolated-leader", "kill-voters", "rewind-leader",
			"concurrent-reconfig", "loss"}, []string{"kill-node", "pause-leader", "jump-clock", "crash-point"}},
		"process": {[]string{"kill-node", "kill-isolated-leader", "pause-isolated-leader"}, []string{"split", "jump-clock"}},
		"disk":    {[]string{"kill-all-syncing", "crash-point", "disk"}, []string{"kill-all", "clocks"}},
		"leader":  {[]string{"pause-isolated-leader", "rewind-leader", "leader-churn"}, []string{"kill-node"}},
	} {
		require.Subset(t, selected(t, "default"), c.gone)
		for _, list := range []string{"default,-" + group, "-" + group + ",default"} {
			left := selected(t, list)
			require.Subset(t, left, c.kept, list)
			for _, name := range c.gone {
				require.NotContains(t, left, name, list)
			}
		}
	}
	require.Contains(t, selected(t, "default,-clock,rewind-leader"), "rewind-leader", "it is named")
	require.Contains(t, selected(t, "all,-network"), "crash-bridge", "fixed lists keep their schedules")
}

func TestACustomFaultReplacesABuiltInName(t *testing.T) {
	command := func(cluster.Launch) []string { return nil }
	for _, name := range []string{"kill-node", "crash-point", "split", "default", "network", "corruption"} {
		own, err := nemesis.Own{Name: name, Begin: command, Proof: command}.Fault()
		require.NoError(t, err)
		s, err := catalogue.Choose(name, own)
		require.NoError(t, err)
		require.Len(t, s.Faults(), 1, name)
		require.False(t, s.Adaptive() || s.OnlySearches(), name)

		f := s.Faults()[0].Following(nil)
		require.Equal(t, nemesis.ClassOperator, f.Class)
		require.Equal(t, name, catalogue.Spell(f))
		require.Equal(t, nemesis.ClassOperator,
			catalogue.Recorded(nemesis.Event{Fault: name, Kind: catalogue.KindOf(f)}).Class)

		s, err = catalogue.Choose(catalogue.Builtin(catalogue.Default, []nemesis.Fault{own}), own)
		require.NoError(t, err)
		require.True(t, s.Adaptive())
		for _, f := range s.Faults() {
			require.Equal(t, f.Name == name, f.Custom, f.Name)
		}
	}
	voters, err := primitive.OfService("voters")
	require.NoError(t, err)
	require.Equal(t, []string{"kill-voters", "pause-voters", "isolate-voters"}, selected(t, "services", voters...))
	require.NotContains(t, selected(t, "default", voters...), "kill-voters", "a service is hit only on request")
}

// stubborn is a cluster whose nodes ignore the request to stop, and are killed after their grace period.
type stubborn struct{ *fakecluster.Cluster }

func (s stubborn) Stop(ctx context.Context, node string) error {
	return errors.Join(s.Kill(ctx, node), errors.New("it did not exit in time"))
}

func (s stubborn) Process(ctx context.Context, node string) (cluster.ProcessState, error) {
	state, err := s.Cluster.Process(ctx, node)
	state.Lost = &cluster.LostData{}
	return state, err
}

func TestPowerOffNeedsACleanStop(t *testing.T) {
	f, _ := catalogue.Find("power-off")
	active, outcome := f.Do(t.Context(), &nemesis.Scene{Cluster: stubborn{fakecluster.New(3)}})
	require.Equal(t, nemesis.ResultIndeterminate, outcome.Result)
	require.Contains(t, outcome.Reason, "did not exit in time")
	require.Equal(t, nemesis.ResultHealed, active.Heal(t.Context()).Result)
}
