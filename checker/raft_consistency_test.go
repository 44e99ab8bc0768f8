package checker

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/history"
)

// told is a run of three nodes that tell all that raftnodes do: n1 leads term 1, and after everything has healed all
// have applied 9 entries.
func told() (Evidence, Options) {
	at := func(s int) time.Duration { return time.Duration(s) * time.Second }
	var e Evidence
	for _, s := range []int{1, 20} {
		for _, node := range []string{"n1", "n2", "n3"} {
			o := Observation{Asked: at(s), Time: at(s) + 1, Node: node, Role: "follower", Term: 1, Leader: "n1", Vote: "n1",
				Commit: 3, Applied: 3, State: 7}
			if s == 20 {
				o.Commit, o.Applied, o.State = 9, 9, 8
			}
			if node == "n1" {
				o.Role = "leader"
			}
			e.Observations = append(e.Observations, o)
		}
	}
	e.Ops = []history.Op{{F: history.Write, Key: "k", In: history.Int(1), Invoke: at(5), Return: at(6),
		Outcome: history.OK, Node: "n1", Revision: 8, Term: 1}}
	e.Timeline = Timeline{Load: at(2), Quiet: at(19), Final: at(21), End: at(22)}
	return e, Options{Telling: true, Members: []string{"n1", "n2", "n3"}, AllowNoFaults: true}
}

// Catches what nodes say of themselves and Raft forbids, and what they always say and a record lacks.
func TestWhatNodesTellFitsTogether(t *testing.T) {
	for name, c := range map[string]struct {
		spoil func(*Evidence)
		want  string // a part of a reason; empty for none
	}{
		"as it was": {func(*Evidence) {}, ""},
		"a commit index goes back": {func(e *Evidence) {
			e.Observations[1].Commit, e.Observations[1].Applied = 12, 12
		}, "I8: n2 knew 12 entries to be committed at 1.000 s, and 9 at 20.000 s."},
		"more is applied than committed": {func(e *Evidence) { e.Observations[1].Applied = 4 },
			"I8: n2 had applied 4 entries at 1.000 s, and knew only 3 to be committed."},
		"an acknowledged entry is missing": {func(e *Evidence) { e.Ops[0].Revision = 10 },
			"I8: entry 10 was acknowledged at 6.000 s"},
		"no majority voted": {func(e *Evidence) {
			for i := range e.Observations {
				if e.Observations[i].Node != "n1" {
					e.Observations[i].Vote = "n3"
				}
			}
		}, "I1: n1 led term 1, and 2 of 3 nodes had not voted for it."},
		"a majority voted for another in the round that saw the leader": {func(e *Evidence) {
			e.Observations[1].Vote, e.Observations[2].Vote = "n3", "n3"
			for i := 3; i < 6; i++ {
				e.Observations[i].Term = 2
			}
			e.Ops[0].Term = 2
		}, "I1: n1 led term 1, and 2 of 3 nodes had not voted for it."},
		"a majority had not voted yet in the round that saw the leader": {func(e *Evidence) {
			e.Observations[1].Vote, e.Observations[2].Vote = "", ""
		}, ""},
		"the leader voted for another": {func(e *Evidence) { e.Observations[0].Vote, e.Observations[3].Vote = "n2", "n2" },
			"I1: n1 led term 1 at 1.000 s, and had voted for n2."},
		"no vote is left": {func(e *Evidence) {
			for i := range e.Observations {
				e.Observations[i].Vote, e.Observations[i].Term, e.Observations[i].Role = "", 0, "follower"
			}
		}, "No vote or term was recorded"},
		"no revision is left": {func(e *Evidence) { e.Ops[0].Revision = 0 },
			"1 of 1 acknowledged writes have no revision or no term"},
		"a node is not heard of": {func(e *Evidence) {
			e.Observations = append(e.Observations[:2:2], e.Observations[3:5]...)
		}, "No status of n3 was recorded"},
		"a state is gone": {func(e *Evidence) { e.Observations[2].State, e.Observations[5].State = 0, 0 },
			"n3 never reported its state"},
	} {
		t.Run(name, func(t *testing.T) {
			evidence, options := told()
			c.spoil(&evidence)
			reasons := func() string {
				var all []string
				for _, r := range Judge(t.Context(), evidence, options).Reasons {
					if r.Checker != NameCoverage && r.Checker != NameAvailability {
						all = append(all, r.Text)
					}
				}
				return strings.Join(all, "\n")
			}
			require.Contains(t, reasons(), c.want)
			options.Telling = false
			require.Empty(t, reasons(), "other systems need not tell")
		})
	}
}

// Catches a node that is accused of what it may forget in a restart.
func TestARestartedNodeMayKnowLess(t *testing.T) {
	evidence, options := told()
	back := Observation{Asked: 10 * time.Second, Time: 10*time.Second + 1, Node: "n2", Role: "follower", Term: 1,
		Vote: "n1", Commit: 1, Applied: 1}
	evidence.Observations = append(evidence.Observations[:3:3],
		append([]Observation{back}, evidence.Observations[3:]...)...)
	require.NotEmpty(t, Indexes(evidence, options).Broken)
	evidence.Faults = []Fault{{Name: "kill-leader", Attempt: Installed, Targets: []string{"n2"}, Begun: 8 * time.Second,
		From: 8 * time.Second, To: 9 * time.Second, Cleared: 9 * time.Second}}
	require.Empty(t, Indexes(evidence, options).Broken)
}

// Catches a newcomer that is accused of what it lacked while the fault that had brought it was still being healed.
func TestHealingMayTakeLongerThanTheWorkload(t *testing.T) {
	evidence, options := told()
	quiet := evidence.Timeline.Quiet
	evidence.Observations = append(evidence.Observations, Observation{Asked: quiet + 1, Time: quiet + 2, Node: "n4",
		Role: "follower", Term: 1, Commit: 1, Applied: 1})
	require.NotEmpty(t, Indexes(evidence, options).Broken)
	evidence.Faults = []Fault{{Name: "grow", Attempt: Installed, Healing: Healed, Targets: []string{"n4"}, Begun: 1,
		From: 2, To: quiet, Cleared: quiet + 3}}
	require.Empty(t, Indexes(evidence, options).Broken)
}

// Catches a fault that was perhaps not in force, or hit another node than it is for, and counts as covered.
func TestOnlyAProvenFaultThatHitCounts(t *testing.T) {
	fault := Fault{Name: "kill-leader", Attempt: Installed, Healing: Healed, Begun: 1, From: 2, To: 3, Cleared: 4}
	unproven, missed := fault, fault
	unproven.Attempt, missed.Missed = Indeterminate, "killed n1, while n2 led"
	for _, c := range []struct {
		fault   Fault
		windows int
	}{{fault, 1}, {unproven, 0}, {missed, 0}} {
		covered := Cover(Evidence{Faults: []Fault{c.fault}, Plan: []Plan{{Fault: "kill-leader", Count: 1}},
			Timeline: Timeline{Load: 1, Quiet: 9}}, Options{})
		require.Equal(t, c.windows, covered.Rows[0].Windows)
	}
}
