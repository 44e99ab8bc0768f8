package nemesis

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/nemesis/script"
)

// A Condition is an unusual state of a cluster that the fault [CombinationFault] can hold together with others.
type Condition string

// The conditions.
const (
	Lagging       Condition = "lagging"      // the target is partitioned, and has missed writes
	Restarted     Condition = "restarted"    // the target, or maybe a peer if it lags, has just restarted
	Snapshotted   Condition = "snapshotted"  // the target, or a peer if it lags, has just made a snapshot
	MidElection   Condition = "mid-election" // the nodes have lost their leader, and have not elected another
	HeldRequest   Condition = "held-request" // a client has given up on a request that has yet to arrive
	Reconfigured  Condition = "reconfigured" // a member other than the target has just been removed
	InMaintenance Condition = "maintenance"  // a maintenance operation runs
)

// allConditions has the order in which conditions are listed.
var allConditions = []Condition{Lagging, Restarted, Snapshotted, MidElection, HeldRequest, Reconfigured, InMaintenance}

// operationPrefix precedes the name of the operation in the spelling of InMaintenance.
const operationPrefix = "in-"

// A ConditionSet holds the conditions that one injection asks for.
type ConditionSet struct {
	Conditions []Condition
	Operation  string // the maintenance operation of InMaintenance
}

// ParseConditions parses the result of [ConditionSet.String], in any order.
func ParseConditions(text string) (set ConditionSet, err error) {
	var named []Condition
	for word := range strings.SplitSeq(text, "+") {
		c := Condition(word)
		if operation, is := strings.CutPrefix(word, operationPrefix); is && customName.MatchString(operation) {
			c, set.Operation = InMaintenance, operation
		} else if c == InMaintenance || !slices.Contains(allConditions, c) {
			return ConditionSet{}, fmt.Errorf("%q is not a condition: use %s", word, conditionWords)
		}
		if slices.Contains(named, c) {
			return ConditionSet{}, fmt.Errorf("%q repeats a condition: remove it", word)
		}
		named = append(named, c)
	}
	set.Conditions = inOrder(named)
	return set, nil
}

const conditionWords = "lagging, restarted, snapshotted, mid-election, held-request, reconfigured or in-OPERATION"

func inOrder(conditions []Condition) []Condition {
	absent := func(c Condition) bool { return !slices.Contains(conditions, c) }
	return slices.DeleteFunc(slices.Clone(allConditions), absent)
}

// String returns the set as in "lagging+restarted+in-compact".
func (s ConditionSet) String() string {
	var words []string
	for _, c := range s.Conditions {
		if c == InMaintenance {
			c = Condition(operationPrefix + s.Operation)
		}
		words = append(words, string(c))
	}
	return strings.Join(words, "+")
}

func (s ConditionSet) has(c Condition) bool { return slices.Contains(s.Conditions, c) }

// Subsets returns the subsets of conditions that have from least to most elements. Each keeps their order.
func Subsets(conditions []Condition, least, most int) (all [][]Condition) {
	for bits := 1; bits < 1<<len(conditions); bits++ {
		var subset []Condition
		for i, c := range conditions {
			if bits&(1<<i) != 0 {
				subset = append(subset, c)
			}
		}
		if least <= len(subset) && len(subset) <= most {
			all = append(all, subset)
		}
	}
	return all
}

// Tuples returns the pairs and triples among the conditions, by which coverage is measured, as in "lagging+restarted".
func Tuples(conditions []Condition) (names []string) {
	for _, subset := range Subsets(inOrder(conditions), 2, 3) {
		name := string(subset[0])
		for _, c := range subset[1:] {
			name += "+" + string(c)
		}
		names = append(names, name)
	}
	return names
}

// ConditionsAmong returns the conditions that a run with these faults may cause, and the operations for InMaintenance.
// A condition needs the fault that causes it alone, so whatever a user excludes is also excluded from combinations.
func ConditionsAmong(faults []Fault, traits cluster.Traits) (conditions []Condition, operations []string) {
	var impossible []Condition
	for _, f := range faults {
		switch {
		case f.custom:
		case f.Combines():
			impossible = f.combination.impossible
		case f.scenario == UnderLoad:
			conditions, operations = append(conditions, InMaintenance), append(operations, f.Maintenance())
		case f.Name == "isolate-follower":
			conditions = append(conditions, Lagging)
		case f.Name == "kill-node":
			conditions = append(conditions, Restarted)
		case f.Name == "isolate-leader" && traits.Leader:
			conditions = append(conditions, MidElection)
		case f.Name == "late-after-restart" && f.Value.Now == "":
			conditions = append(conditions, HeldRequest)
		case f.Name == "late-after-reconfig":
			conditions = append(conditions, Reconfigured)
		case f.UsesCrashPoints():
			conditions = append(conditions, Snapshotted)
		}
	}
	conditions = slices.DeleteFunc(conditions, func(c Condition) bool { return slices.Contains(impossible, c) })
	return inOrder(conditions), operations
}

// possible is the Ability that a condition needs.
func (c Condition) possible(on cluster.Cluster) error {
	disks, seesDisks := on.(crashpoint.Cluster)
	_, supervised := on.(cluster.Supervised)
	switch {
	case (c == Lagging || c == MidElection) && len(on.Nodes()) < 3:
		return errors.New("at least 3 nodes")
	case c == Lagging:
		return ToCut(on)
	case c == MidElection:
		return errors.Join(ToCut(on), toReportLeader(on))
	case c == Restarted && supervised: // a supervisor may wait for readiness, which a partition prevents
		return errors.New("nodes that coup restarts itself")
	case c == Restarted:
		return ToKill(on)
	case c == Snapshotted && !seesDisks:
		return errors.New("to see the file operations of the nodes")
	case c == Snapshotted:
		return disks.CrashPointsPossible(crashpoint.Rename)
	case c == HeldRequest:
		return toIntercept(on)
	case c == Reconfigured:
		return toRemoveBystander(on)
	}
	return toWait(on)
}

// possibleConditions returns the conditions that a cluster supports, apart from those that must be named.
func possibleConditions(on cluster.Cluster) []Condition {
	return slices.DeleteFunc(slices.Clone(allConditions), func(c Condition) bool {
		return c == InMaintenance || c == Reconfigured || c.possible(on) != nil
	})
}

// A Combination records an injection of [CombinationFault] or [ScriptFault]. The install event has only Requested,
// Round and Script.
type Combination struct {
	Requested string `json:"requested"` // see ConditionSet.String; empty if the round has no steering
	// Round is the script of the other actors and, on healing, the steps that they took. It is nil if there are none.
	Round *Round `json:"round,omitempty"`
	// Script is the script of a [ScriptFault], in one line.
	Script string `json:"script,omitempty"`
	// Actions lists all changes to the cluster. One that is not recorded as healed has lasted until the round was.
	Actions []RoundAction `json:"actions,omitempty"`
	// Peak is when all conditions had been caused, and none had been ended. It is 0 if the fault was healed before that.
	Peak time.Duration `json:"peak_ns,omitempty"`
	// Observed holds the conditions that were seen to hold at the peak.
	Observed []ObservedCondition `json:"observed,omitempty"`

	Links   []cluster.Link                  `json:"links,omitempty"`   // those that were cut at the peak
	Probes  []cluster.Probe                 `json:"probes,omitempty"`  // of that partition
	Catches []cluster.Catch                 `json:"catches,omitempty"` // the connections that were held at the peak
	Killed  map[string]cluster.ProcessState `json:"killed,omitempty"`  // the restarted node just after its first kill

	Removed string   `json:"removed,omitempty"` // the member whose removal was requested and not refused
	Voters  []string `json:"voters,omitempty"`  // as the leader last listed them, before or after that
	// Unrestored means that all else was healed, but that the member could not be added again.
	Unrestored bool `json:"unrestored,omitempty"`
}

// An ObservedCondition is a condition with the observation that shows it.
type ObservedCondition struct {
	Condition Condition `json:"condition"`
	Evidence  string    `json:"evidence"` // a clause, such as "n2 was a candidate"
}

// Reached returns the conditions that were observed. c may be nil.
func (c *Combination) Reached() (conditions []Condition) {
	if c == nil {
		return nil
	}
	for _, o := range c.Observed {
		conditions = append(conditions, o.Condition)
	}
	return inOrder(conditions)
}

// Set returns the conditions that were requested. c may be nil.
func (c *Combination) Set() (set ConditionSet) {
	if c != nil {
		set, _ = ParseConditions(c.Requested) // a set of a later release counts as empty
	}
	return set
}

// Restarts reports whether the entry is a combination that kills and restarts a node.
func (p Planned) Restarts() bool {
	set, _ := ParseConditions(p.Conditions)
	return set.has(Restarted) || p.Round.kills() || p.Steps().Has(script.Crash)
}

// FewerConditions returns the entry with each of its conditions removed in turn. It returns nil unless the entry
// combines several.
func (p Planned) FewerConditions() (all []Planned) {
	set, err := ParseConditions(p.Conditions)
	if err != nil || len(set.Conditions) < 2 {
		return nil
	}
	for i := range set.Conditions {
		p.Conditions = ConditionSet{slices.Delete(slices.Clone(set.Conditions), i, i+1), set.Operation}.String()
		all = append(all, p)
	}
	return all
}
