package schedule

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/internal/random"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/reconfig"
)

// defaultSpec returns the settings of a default run on a cluster that supports every fault.
func defaultSpec(t *testing.T, nodes int) Spec {
	faults, err := catalogue.Parse(catalogue.Default)
	require.NoError(t, err)
	return Spec{Faults: faults, Nodes: nodes}
}

// Catches a strategy that names a fault which the default run does not have, and a fault that names no strategy.
func TestStrategiesAndDefaultFaultsMatch(t *testing.T) {
	spec := defaultSpec(t, 5)
	spec.Duration, spec.Floods = time.Hour, true
	names := []string{""}
	for _, s := range append(builtInFor(spec), clockStrategies(Spec{})...) {
		names = append(names, s.Name)
		for _, m := range s.First {
			require.Contains(t, nemesis.Names(spec.Faults), m.Fault)
		}
	}
	for _, f := range spec.Faults {
		require.Contains(t, names, f.Strategy, f.Name)
	}
}

func TestAFaultJoinsTheStrategyThatItNames(t *testing.T) {
	faults := []nemesis.Fault{{Name: "compact", Strategy: "power loss"}, {Name: "defragment"}, {Name: "pause-leader"}}
	joined := map[string][]string{}
	for _, turn := range newRotation(random.Stream(1, "test"), builtIn, Spec{Faults: faults, Nodes: 3}).turns {
		for _, m := range turn.First {
			joined[m.Fault] = append(joined[m.Fault], turn.Name)
		}
	}
	require.Equal(t, map[string][]string{"compact": {"power loss"}, "defragment": {fallback}, "pause-leader": {"failover"}},
		joined)
}

// Catches a single server that spends a fifth of its run dead, waiting for a leader to compact its log.
func TestAStrategyNeedsItsNumberOfNodes(t *testing.T) {
	for nodes, want := range map[int]bool{1: false, 3: true} {
		r := newRotation(random.Stream(1, "test"), builtIn, defaultSpec(t, nodes))
		require.Equal(t, want, slices.ContainsFunc(r.turns,
			func(t *turn) bool { return t.Name == "lagging node" && len(t.First) > 0 }))
	}
}

func TestAnyStrategyCanComeFirstAfterAShuffle(t *testing.T) {
	spec, first := defaultSpec(t, 5), map[string]bool{}
	for seed := range uint64(200) {
		r := newRotation(random.Stream(seed, "test"), builtIn, spec)
		r.shuffle()
		turn, _ := r.next(0, time.Minute)
		first[turn.Name] = true
	}
	require.Len(t, first, len(builtIn))
}

func TestALongEpisodeStartsBeforeTheRunEndsUnlessTheRunIsShort(t *testing.T) {
	next := func(elapsed, left time.Duration) string {
		r := newRotation(random.Stream(1, "test"), builtIn, defaultSpec(t, 5))
		for _, s := range builtIn {
			r.episodes[s.Name] = 1
		}
		delete(r.episodes, "reconfiguration")
		turn, _ := r.next(elapsed, left)
		return turn.Name
	}
	require.Equal(t, "failover", next(40*time.Second, 20*time.Second))
	require.Equal(t, "reconfiguration", next(55*time.Second, 5*time.Second))
	require.Equal(t, "failover", next(15*time.Second, 5*time.Second))
}

// Catches a window of a soak that begins a reconfiguration just before its end, and so lasts almost twice as long.
func TestALaterWindowBeginsALongEpisodeOnlyInItsFirstHalf(t *testing.T) {
	spec := defaultSpec(t, 5)
	spec.Duration = time.Minute
	spec.Continues = true
	spec.Shuffle = true
	spec.Turns = map[string]int{}
	for _, f := range spec.Faults {
		spec.Turns[f.Name] = 1
	}
	delete(spec.Turns, reconfig.ConcurrentReconfig)
	for left, want := range map[time.Duration]bool{30 * time.Second: true, 29 * time.Second: false, time.Second: false} {
		r := newRotation(random.Stream(1, "test"), builtIn, spec)
		r.shuffle()
		overdue := newBacklog(spec, r)
		require.Equal(t, want, overdue.next(r, left) == reconfig.ConcurrentReconfig, left)
		behind, _ := r.find(reconfig.ConcurrentReconfig)
		behind.spent = -1
		turn, _ := r.next(spec.Duration-left, left)
		require.Equal(t, want, turn == behind, left)
	}
}

// Catches a strategy with a large share that repeats its moves while another has had no episode.
func TestTheOpeningPlaysNoMoveTwice(t *testing.T) {
	r := newRotation(random.Stream(1, "test"), builtIn, defaultSpec(t, 5))
	_, taken := r.take("isolate-leader")
	played := []string{taken.Fault}
	for r.opens() {
		turn, first := r.next(0, time.Hour)
		require.NotContains(t, played, first.Fault)
		require.GreaterOrEqual(t, turn.Opening, 0, turn.Name)
		played = append(played, first.Fault)
	}
	require.Subset(t, played, []string{"rewind-leader", "fail-fsync", "kill-voters", "stall-leader", "split"})
}

func TestTheEssentialsAreThoseThatTheRunHas(t *testing.T) {
	for list, want := range map[string][]string{
		"default":                         {"isolate-leader", "isolate-pod", "kill-all-syncing", "concurrent-reconfig"},
		"default,-disk,-kubernetes":       {"isolate-leader", "kill-all", "concurrent-reconfig"},
		"default,-membership,-kubernetes": {"isolate-leader", "kill-all-syncing"},
		"crash-point":                     nil,
	} {
		faults, err := catalogue.Parse(list)
		require.NoError(t, err)
		require.Equal(t, want, Spec{Faults: faults}.Essentials(), list)
		require.Empty(t, Spec{Faults: faults, Continues: true}.Essentials(), list)
	}
}

func TestClockFaultsOpenOnlyRunsWithoutARewindOfTheLeader(t *testing.T) {
	for list, want := range map[string]string{"default": fallback, "default,-rewind-leader": "clock"} {
		faults, err := catalogue.Parse(list)
		require.NoError(t, err)
		spec := Spec{Faults: faults, Nodes: 5}
		turn, _ := newRotation(random.Stream(1, "test"), builtInFor(spec), spec).find("jump-clock")
		require.Equal(t, want, turn.Name, list)
	}
}

func TestARequiredFaultStandsInForItsEssential(t *testing.T) {
	spec := defaultSpec(t, 5)
	spec.Duration = time.Minute
	spec.EssentialsFrom = time.Minute
	require.Contains(t, spec.MustTest(), "kill-all-syncing")
	spec.Required = []string{"kill-all"}
	require.NotContains(t, spec.MustTest(), "kill-all-syncing")
}
