package schedule

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/internal/random"
	"coup/nemesis"
)

func rotationOf(t *testing.T, faults string, s Share) *rotation {
	t.Helper()
	all, err := nemesis.Parse(faults)
	require.NoError(t, err)
	r := newRotation(random.Stream(uint64(s.Worker), "test"), builtIn, Spec{Faults: all, Nodes: 5})
	r.divide(s)
	return r
}

// Catches a strategy that no worker plays, workers that all play everything, and a worker that has nothing to play.
func TestWorkersTogetherPlayEachStrategyByItsShare(t *testing.T) {
	whole, opening, total := map[string]float64{}, map[string]bool{}, 0.0
	for _, turn := range rotationOf(t, nemesis.Default, Share{}).turns {
		if len(turn.First) > 0 {
			whole[turn.Name], total = turn.Share, total+turn.Share
			opening[turn.Name] = turn.opening > 0
		}
	}
	for _, workers := range []int{2, 3, 8, 64} {
		together, opened, played := map[string]float64{}, map[string]bool{}, 0
		for worker := range workers {
			own := 0.0
			for _, turn := range rotationOf(t, nemesis.Default, Share{Worker: worker, Workers: workers, Seed: 7}).turns {
				together[turn.Name] += turn.Share
				opened[turn.Name] = opened[turn.Name] || turn.opening > 0
				own, played = own+turn.Share, played+1
			}
			require.InDelta(t, total/float64(workers), own, 1e-6)
		}
		require.InDeltaMapValues(t, whole, together, 1e-6)
		require.Equal(t, opening, opened)
		require.Less(t, played, len(whole)+workers)
	}
}

func TestAWorkerWhoseFaultsHaveNoEffectTakesOverOthers(t *testing.T) {
	r := rotationOf(t, "kill-all,isolate-leader,jump-clock", Share{Workers: 64})
	_, own := r.next(0, time.Minute)
	r.drop(own.Fault)
	_, other := r.next(time.Second, time.Minute)
	require.NotContains(t, []string{"", own.Fault}, other.Fault)
}

func TestEachEssentialHasOneWorker(t *testing.T) {
	faults, err := nemesis.Parse(nemesis.Default)
	require.NoError(t, err)
	var duties []string
	for worker := range 2 {
		for _, d := range newDuties(Spec{Faults: faults, Share: Share{Worker: worker, Workers: 2}}) {
			duties = append(duties, d.fault)
		}
	}
	require.ElementsMatch(t, Spec{Faults: faults}.Essentials(), duties)
}

func TestEachRequiredFaultHasAWorker(t *testing.T) {
	required := []string{"a", "b", "c"}
	for workers, want := range map[int][][]string{
		1: {required}, 2: {{"a", "c"}, {"b"}}, 5: {{"a"}, {"b"}, {"c"}, {"a"}, {"b"}},
	} {
		for worker := range workers {
			require.Equal(t, want[worker], Share{Worker: worker, Workers: workers}.Of(required))
		}
	}
}
