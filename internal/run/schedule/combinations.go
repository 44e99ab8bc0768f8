package schedule

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"coup/cluster"
	"coup/internal/random"
	"coup/nemesis"
	"coup/nemesis/strategy"
)

const (
	// steeredEvery is how many rounds there are for each steered one; see Spec.Steers.
	steeredEvery = 3
	// maxConditions is how many conditions an episode combines. Four cover four triples at once. More would hide bugs:
	// a restart repairs what is wrong in memory, and a snapshot what is wrong in the log.
	maxConditions = 4
	// maxTupleTries is how often a pair or triple is preferred although it was not reached. Some cannot occur.
	maxTupleTries = 2
	// conditionRest, times the number of misses, is how many episodes do without a condition that has missed maxMisses
	// times in a row. A system that has not taken a snapshot so far may take one later.
	conditionRest = 4
)

// Conditions returns the conditions that an adaptive run combines, or nil if it combines none.
func (s Spec) Conditions(traits cluster.Traits) []nemesis.Condition {
	f := s.ByName()[nemesis.CombinationFault]
	conditions, _ := nemesis.ConditionsAmong(s.Faults, traits)
	if !s.Adaptive || s.Recorded != nil || !f.Combines() || f.Value.Now != "" || len(conditions) < 2 {
		return nil
	}
	return conditions
}

// Steers reports whether the run steers some of its rounds into sets of conditions. Independent actors find more bugs
// in the same time, so it does that only if the user has named the fault, or if the cluster can have no actors.
func (s Spec) Steers() bool {
	return slices.Contains(s.Required, nemesis.CombinationFault) || !s.ByName()[nemesis.CombinationFault].HasActors()
}

// combinationStrategies returns the strategy for combinations, if the run has that fault. Other runs do not get it,
// because every strategy takes part in the random choices of the rotation.
func combinationStrategies(spec Spec) []strategy.Strategy {
	if !slices.ContainsFunc(spec.Faults, nemesis.Fault.Combines) {
		return nil
	}
	return []strategy.Strategy{{
		Name: nemesis.CombinationFault, Share: 300, Length: 5 * time.Second, Opening: -1,
		First: []move{{Fault: nemesis.CombinationFault, Load: strategy.Burst}},
		Episode: func(d dice, first move) []move {
			// The health probe has shown the damage in memory. A restart shows that on the disks.
			all := []move{{Fault: "kill-all", After: strategy.WhenServing}}
			return append([]move{first}, strategy.Pick(d, nil, killAgain(d), all)...)
		},
	}}
}

// nextRound returns the conditions and the script of the next round. Either may be missing.
func (a *adaptive) nextRound(rng *rand.Rand) (conditions string, script *nemesis.Round) {
	if a.combiner.conditions == nil { // the user has named them
		return "", nil
	}
	draw := func(steered bool) *nemesis.Round {
		seed := random.Stream(a.spec.Seed, fmt.Sprint("round ", a.lastID)).Uint64()
		return nemesis.DrawRound(seed, a.spec.Faults, a.spec.Nodes, a.run.Traits, steered)
	}
	a.combiner.rounds++
	if !a.spec.Steers() || a.combiner.rounds%steeredEvery != 0 {
		if script = draw(false); script != nil {
			return "", script
		}
	}
	return a.combiner.choose(rng), draw(true)
}

// A combiner chooses the conditions of each combination, by what the earlier ones have reached.
type combiner struct {
	conditions []nemesis.Condition
	operations []string
	claim      func(move string) bool // see Team; may be nil
	*combinationHistory
}

// A combinationHistory holds the results of the combinations on one cluster.
type combinationHistory struct {
	rounds    int
	episodes  int            // the rounds with steering
	played    map[string]int // episodes, by their set of conditions
	performed map[string]int // episodes, by their maintenance operation
	asked     map[string]int // by pair or triple
	reached   map[string]bool
	misses    map[nemesis.Condition]int // in a row
	resumes   map[nemesis.Condition]int // the episode from which it is used again
}

func newCombiner(spec Spec, run Run) combiner {
	_, operations := nemesis.ConditionsAmong(spec.Faults, run.Traits)
	return combiner{spec.Conditions(run.Traits), operations, run.Team.Claim, &combinationHistory{
		played: map[string]int{}, performed: map[string]int{}, asked: map[string]int{}, reached: map[string]bool{},
		misses: map[nemesis.Condition]int{}, resumes: map[nemesis.Condition]int{}}}
}

// Continue makes a schedule go on with the search of an earlier one on the same cluster, as in the windows of a soak.
func Continue(s, earlier Schedule) {
	next, adapts := s.(*adaptive)
	if previous, adapted := earlier.(*adaptive); adapts && adapted {
		next.combiner.combinationHistory = previous.combiner.combinationHistory
		next.backlog = previous.backlog.rest(next.spec, next.rotation)
	}
}

// choose returns the set with the most pairs and triples that were not reached yet. Once there are none, all sets take
// turns, including the small ones in which no further condition can hide a bug. It returns "" if there is no choice.
func (c combiner) choose(rng *rand.Rand) string {
	usable := slices.DeleteFunc(slices.Clone(c.conditions), func(k nemesis.Condition) bool {
		return c.episodes < c.resumes[k]
	})
	if len(usable) < 2 {
		usable = c.conditions
	}
	sets := nemesis.Subsets(usable, 2, maxConditions)
	if len(sets) == 0 {
		return ""
	}
	rng.Shuffle(len(sets), func(i, j int) { sets[i], sets[j] = sets[j], sets[i] })
	set := nemesis.ConditionSet{Conditions: c.claimBest(sets)}
	if slices.Contains(set.Conditions, nemesis.InMaintenance) {
		set.Operation = slices.MinFunc(nemesis.Shuffled(c.operations, rng), func(a, b string) int {
			return cmp.Compare(c.performed[a], c.performed[b])
		})
	}
	return set.String()
}

// claimBest returns the best of the sets that no other cluster of the team has played as often. Those of other clusters
// count as played, so that the team does one search.
func (c combiner) claimBest(sets [][]nemesis.Condition) []nemesis.Condition {
	for {
		best := slices.MinFunc(sets, func(a, b []nemesis.Condition) int {
			return cmp.Or(cmp.Compare(c.novelty(b), c.novelty(a)), cmp.Compare(c.turn(a), c.turn(b)))
		})
		if c.claim == nil || c.claim(fmt.Sprint(setName(best), " ", c.played[setName(best)])) {
			return best
		}
		c.countPlayed(best, maxTupleTries) // its owner tries again if it misses
	}
}

// turn returns when a set is due again. A set comes up in proportion to its pairs and triples. One with a restart does
// so half as often, because the restart erases what the other conditions have left in the target's memory. A lag behind
// a snapshot counts three times, since it is the only way to make a node install one.
func (c combiner) turn(set []nemesis.Condition) float64 {
	weight := float64(len(nemesis.Tuples(set)))
	if slices.Contains(set, nemesis.Restarted) {
		weight /= 2
	}
	if slices.Contains(set, nemesis.Lagging) && slices.Contains(set, nemesis.Snapshotted) {
		weight *= 3
	}
	return float64(c.played[setName(set)]+1) / weight
}

func (c combiner) countPlayed(set []nemesis.Condition, tries int) {
	c.played[setName(set)]++
	for _, tuple := range nemesis.Tuples(set) {
		c.asked[tuple] += tries
	}
}

func setName(conditions []nemesis.Condition) string {
	return nemesis.ConditionSet{Conditions: conditions}.String()
}

// novelty counts the remaining tries of the pairs and triples in a set that were not reached yet.
func (c combiner) novelty(set []nemesis.Condition) (tries int) {
	for _, tuple := range nemesis.Tuples(set) {
		if !c.reached[tuple] {
			tries += max(0, maxTupleTries-c.asked[tuple])
		}
	}
	return tries
}

// healed learns from the record of a fault, which may be nil. Only observed conditions count as reached.
func (c combiner) healed(record *nemesis.Combination) {
	if record == nil || record.Peak == 0 {
		return
	}
	set, observed := record.Set(), record.Reached()
	c.episodes++
	c.countPlayed(set.Conditions, 1)
	c.performed[set.Operation]++
	for _, tuple := range nemesis.Tuples(observed) {
		c.reached[tuple] = true
	}
	for _, condition := range set.Conditions {
		if c.misses[condition]++; slices.Contains(observed, condition) {
			c.misses[condition] = 0
		} else if c.misses[condition] >= maxMisses {
			c.resumes[condition] = c.episodes + conditionRest*c.misses[condition]
		}
	}
}
