package schedule

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/primitive"
	"coup/nemesis/strategy"
)

func TestCheckStrategies(t *testing.T) {
	own := []nemesis.Fault{{Name: "compact"}, {Name: "vacuum", Strategy: "joined"}}
	first := []move{{Fault: "compact"}, {Fault: "kill-leader"}}
	require.NoError(t, CheckStrategies([]strategy.Strategy{{Name: "listed", First: first}, {Name: "joined"}}, own))
	for want, strategies := range map[string][]strategy.Strategy{
		"has no name":                 {{First: first}},
		"two strategies":              {{Name: "a", First: first}, {Name: "a", First: first}},
		"finite and not negative":     {{Name: "a", First: first, Share: math.NaN()}},
		"no first move":               {{Name: "a"}},
		`unknown fault "kill-ledaer"`: {{Name: "a", First: []move{{Fault: "kill-ledaer"}}}},
	} {
		require.ErrorContains(t, CheckStrategies(strategies, own), want)
	}
}

func TestASystemsStrategyReplacesABuiltInOne(t *testing.T) {
	all := withBuiltIn([]strategy.Strategy{{Name: "failover", Share: 99}}, Spec{})
	require.Len(t, all, len(builtInFor(Spec{})))
	require.Equal(t, 99.0, all[slices.IndexFunc(all, func(s strategy.Strategy) bool { return s.Name == "failover" })].Share)
}

func TestBuiltInStrategiesIgnoreACustomFaultOfTheSameName(t *testing.T) {
	spec := Spec{Nodes: 3, Faults: catalogue.CustomAmong([]nemesis.Fault{{Name: "crash-point"}})}
	turn, first := newRotation(rand.New(rand.NewPCG(1, 1)), withBuiltIn(nil, spec), spec).next(0, time.Minute)
	require.Equal(t, fallback, turn.Name)
	require.Equal(t, move{Fault: "crash-point"}, first)
}

func TestACustomFaultDoesNotStandInForAFailover(t *testing.T) {
	faults := append(catalogue.CustomAmong([]nemesis.Fault{{Name: "kill-leader"}}), primitive.IsolateLeader)
	require.Equal(t, []string{"isolate-leader"}, Required(faults, func(nemesis.Fault) bool { return false }))
}
