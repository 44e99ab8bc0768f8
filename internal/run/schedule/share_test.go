package schedule

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/internal/random"
	"coup/nemesis/catalogue"
)

func rotationOf(t *testing.T, faults string, s Share) *rotation {
	t.Helper()
	all, err := catalogue.Parse(faults)
	require.NoError(t, err)
	return newRotation(random.Stream(uint64(s.Worker), "test"), builtIn, Spec{Faults: all, Nodes: 5})
}

func TestEachEssentialHasOneWorker(t *testing.T) {
	faults, err := catalogue.Parse(catalogue.Default)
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
