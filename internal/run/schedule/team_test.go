package schedule

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/nemesis/catalogue"
	"coup/nemesis/player"
	"coup/nemesis/reconfig"
)

// claims holds the owner of each move.
type claims map[string]int

func (c claims) of(cluster int) func(string) bool {
	return func(move string) bool {
		if c[move] == 0 {
			c[move] = cluster
		}
		return c[move] == cluster
	}
}

// open returns the next fault of a rotation's opening, or "" if that is over.
func open(r *rotation, claim func(string) bool) string {
	if r.claimOpening(claim); !r.opens() {
		return ""
	}
	_, first := r.next(0, time.Hour)
	return first.Fault
}

func wholeOpening(r *rotation, claim func(string) bool) (faults []string) {
	for fault := open(r, claim); fault != ""; fault = open(r, claim) {
		faults = append(faults, fault)
	}
	return faults
}

// Catches a move that no cluster plays or that several do, and an order that changes although no other cluster came.
func TestATeamPlaysEachMoveOfTheOpeningOnce(t *testing.T) {
	alone := wholeOpening(rotationOf(t, catalogue.Default, Share{}), nil)
	require.Equal(t, alone, wholeOpening(rotationOf(t, catalogue.Default, Share{}), claims{}.of(1)))

	var team []*rotation
	for seed := range 3 {
		team = append(team, rotationOf(t, catalogue.Default, Share{Worker: seed}))
	}
	var together []string
	owners := claims{}
	for round := range 2 * len(alone) {
		if fault := open(team[round%3], owners.of(1+round%3)); fault != "" {
			require.Len(t, together, round, "no cluster may be idle while moves are left")
			together = append(together, fault)
		}
	}
	require.ElementsMatch(t, alone, together)
}

func TestWithdrawnClaimsReturnToTheOpening(t *testing.T) {
	first, second := rotationOf(t, catalogue.Default, Share{}), rotationOf(t, catalogue.Default, Share{Worker: 1})
	owners := claims{}
	lost := []string{open(second, owners.of(2)), open(second, owners.of(2)), open(second, owners.of(2))}
	require.NotContains(t, wholeOpening(first, owners.of(1)), lost[0])
	maps.DeleteFunc(owners, func(_ string, owner int) bool { return owner == 2 })
	require.ElementsMatch(t, lost, wholeOpening(first, owners.of(1)))
}

func TestAnAdditionalClusterLeavesTheEssentialsToTheFirst(t *testing.T) {
	faults, err := catalogue.Parse(catalogue.Default)
	require.NoError(t, err)
	spec, dismissed := Spec{Faults: faults, Nodes: 5, Duration: time.Minute}, false
	a := newAdaptive(spec, Run{Team: Team{Additional: true, Dismissed: func() bool { return dismissed }}})
	require.Nil(t, a.nextDuty(0))
	require.False(t, a.Over(0, false))
	require.Equal(t, "pause-isolated-leader", a.nextEpisode(0)[0].Fault)
	dismissed = true
	require.True(t, a.Over(0, false))
	require.Empty(t, a.nextEpisode(0))
	opening := wholeOpening(a.rotation, nil)
	for _, fault := range spec.Essentials() {
		require.NotContains(t, opening, fault)
	}
}

func TestASmallAdditionalClusterLeavesTheCandidatesToTheFirst(t *testing.T) {
	faults, err := catalogue.Parse(catalogue.Default)
	require.NoError(t, err)
	opening := func(nodes int, additional bool) []string {
		spec := Spec{Faults: faults, Nodes: nodes, Duration: time.Minute}
		return wholeOpening(newAdaptive(spec, Run{Team: Team{Additional: additional}}).rotation, nil)
	}
	require.Subset(t, opening(3, false), weakerInSmallClusters)
	require.Subset(t, opening(5, true), weakerInSmallClusters)
	for _, fault := range weakerInSmallClusters {
		require.NotContains(t, opening(3, true), fault)
	}
}

// Catches scripts that claim a share of the time that slow essentials took.
func TestScriptsLeaveMostOfTheTimeToTheOpening(t *testing.T) {
	faults, err := catalogue.Parse(catalogue.Default)
	require.NoError(t, err)
	spec := Spec{Faults: faults, Nodes: 5, Duration: time.Minute, Adaptive: true}
	a := newAdaptive(spec, Run{})
	require.Contains(t, spec.Essentials(), a.nextEpisode(7 * time.Second)[0].Fault)
	a.duties = nil
	var scripts []int
	for second := 40; second < 60; second += 2 {
		if a.nextEpisode(time.Duration(second) * time.Second)[0].Fault == player.CombinationFault {
			scripts = append(scripts, second)
			a.scriptTime += 5 * time.Second
		}
	}
	require.Equal(t, []int{52}, scripts)
}

func TestALightClusterSharesTheOpeningAndThenPlaysOnlyRandomEpisodes(t *testing.T) {
	faults, err := catalogue.Parse(catalogue.Default)
	require.NoError(t, err)
	for light, first := range map[int]string{1: player.CombinationFault, 2: player.ChangeRoles} {
		claim := func(move string) bool {
			return move == "split vote: split-vote" || move == "forgotten vote: kill-voters"
		}
		a := newAdaptive(Spec{Faults: faults, Nodes: 3, Duration: time.Hour, Adaptive: true},
			Run{Team: Team{Additional: true, Light: light, Claim: claim}})
		var played []string
		for now := time.Second; now < 5*time.Minute; now += 5 * time.Second {
			played = append(played, a.nextEpisode(now)[0].Fault)
		}
		require.ElementsMatch(t, []string{"split-vote", "kill-voters"}, played[:2])
		played = played[2:]
		require.Equal(t, first, played[0])
		slices.Sort(played)
		require.Equal(t, []string{player.ChangeRoles, player.CombinationFault}, slices.Compact(played))
	}
}

// Catches a verdict that waits for the script of a light cluster, and a cluster that idles at the full rate.
func TestALightClusterEndsWhenNoScriptFits(t *testing.T) {
	faults, err := catalogue.Parse(catalogue.Default)
	require.NoError(t, err)
	opened := false
	team := Team{Additional: true, Light: 1, Claim: func(string) bool { return false }, Opened: func() { opened = true }}
	a := newAdaptive(Spec{Faults: faults, Nodes: 3, Duration: time.Minute, Adaptive: true}, Run{Team: team})
	require.Equal(t, player.CombinationFault, a.nextEpisode(54 * time.Second)[0].Fault)
	require.True(t, opened)
	require.False(t, a.Over(54*time.Second, false))
	require.Empty(t, a.nextEpisode(56*time.Second))
	require.True(t, a.Over(56*time.Second, false))
}

func TestTheFirstClusterBeginsWithTheMovesThatSmallerOnesLeave(t *testing.T) {
	faults, err := catalogue.Parse(catalogue.Default)
	require.NoError(t, err)
	a := newAdaptive(Spec{Faults: faults, Nodes: 5, Duration: time.Minute, Adaptive: true},
		Run{Team: Team{Failover: new(sharedDuration)}})
	a.duties = nil
	var played []string
	for range 5 {
		played = append(played, a.nextEpisode(time.Second)[0].Fault)
	}
	require.Subset(t, played, weakerInSmallClusters)
}

// Catches a run without any script, because its first cluster is busy with the essentials and its opening is long.
func TestTheFirstAdditionalClusterPlaysScriptsDuringTheOpening(t *testing.T) {
	faults, err := catalogue.Parse(catalogue.Default)
	require.NoError(t, err)
	for light, plays := range map[int]bool{1: true, 2: false} {
		a := newAdaptive(Spec{Faults: faults, Nodes: 3, Duration: time.Minute, Adaptive: true},
			Run{Team: Team{Additional: true, Light: light}})
		a.nextEpisode(time.Second)
		require.Equal(t, plays, a.nextEpisode(20 * time.Second)[0].Fault == player.CombinationFault)
	}
}

type sharedDuration struct{ time.Duration }

func (s *sharedDuration) Store(d time.Duration) { s.Duration = d }
func (s *sharedDuration) Load() time.Duration   { return s.Duration }

// Catches scripts of a light cluster that are too short for the elections of a slow system.
func TestAClusterTakesTheFailoverOfTheFirstUntilItHasMeasuredOne(t *testing.T) {
	faults, err := catalogue.Parse(catalogue.Default)
	require.NoError(t, err)
	shared := new(sharedDuration)
	begin := func(additional bool) *adaptive {
		a := newAdaptive(Spec{Faults: faults, Nodes: 3, Duration: time.Hour, Adaptive: true},
			Run{Team: Team{Additional: additional, Failover: shared}})
		a.Begin(Baseline{})
		return a
	}
	first, other := begin(false), begin(true)
	other.nextEpisode(time.Second)
	require.Equal(t, initialFailover, other.failover)
	first.noteFailover(5 * time.Second)
	other.nextEpisode(2 * time.Second)
	require.Equal(t, 3*time.Second, other.failover)
	other.noteFailover(time.Second)
	other.nextEpisode(3 * time.Second)
	require.Equal(t, []time.Duration{2 * time.Second, 3 * time.Second}, []time.Duration{other.failover, shared.Duration})
}

func TestARequiredReconfigurationIsNotRepeatedAtTheEnd(t *testing.T) {
	faults, err := catalogue.Parse(catalogue.Default)
	require.NoError(t, err)
	a := newAdaptive(Spec{Faults: faults, Nodes: 5, Duration: time.Minute, Adaptive: true,
		Required: []string{"split", reconfig.ConcurrentReconfig}}, Run{})
	require.Equal(t, shortestPartition, a.nextEpisode(time.Second)[0].Hold.AtLeast)
	require.Equal(t, reconfig.ConcurrentReconfig, a.nextEpisode(5 * time.Second)[0].Fault)
	a.required = nil
	a.duties = nil
	require.NotEqual(t, reconfig.ConcurrentReconfig, a.nextEpisode(58 * time.Second)[0].Fault)
}

// Catches a reconfiguration that keeps a single cluster from the opening, and an opening that crowds it out.
func TestTheReconfigurationYieldsToTheOpeningForAThirdOfTheRun(t *testing.T) {
	faults, err := catalogue.Parse(catalogue.Default)
	require.NoError(t, err)
	beginsAt := func(duration time.Duration) time.Duration {
		a := newAdaptive(Spec{Faults: faults, Nodes: 5, Duration: duration, Adaptive: true}, Run{})
		for now := time.Second; now < duration; now += 2 * time.Second {
			fault := a.nextEpisode(now)[0].Fault
			if fault == reconfig.ConcurrentReconfig {
				return now
			}
			if fault == player.CombinationFault {
				a.scriptTime += 2 * time.Second
			}
			a.duties.tested(fault, true)
		}
		return duration
	}
	const afterOtherEssentials = 7 * time.Second
	require.Equal(t, 21*time.Second, beginsAt(time.Minute))
	require.Equal(t, afterOtherEssentials, beginsAt(20*time.Second), "a short run has no time to wait")
	require.Less(t, beginsAt(time.Hour), 2*time.Minute, "it follows the opening")
}

func TestALateEssentialEarnsScriptsNoTime(t *testing.T) {
	faults, err := catalogue.Parse(catalogue.Default)
	require.NoError(t, err)
	spec := Spec{Faults: faults, Nodes: 5, Duration: time.Minute, Adaptive: true}
	a := newAdaptive(spec, Run{})
	a.duties = a.duties[len(a.duties)-1:]
	require.NotEqual(t, reconfig.ConcurrentReconfig, a.nextEpisode(18 * time.Second)[0].Fault)
	require.Equal(t, reconfig.ConcurrentReconfig, a.nextEpisode(20 * time.Second)[0].Fault)
	a.duties = nil
	require.NotEqual(t, player.CombinationFault, a.nextEpisode(45 * time.Second)[0].Fault)
}
