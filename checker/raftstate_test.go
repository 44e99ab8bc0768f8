package checker

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
)

// Catches node reports that Raft forbids, and a record that lacks information that nodes always report.
func TestNodeStatusIsConsistent(t *testing.T) {
	for name, c := range map[string]struct {
		spoil func(*record.Evidence)
		want  string // part of the expected reason; empty for none
	}{
		"as it was": {func(*record.Evidence) {}, ""},
		"a commit index goes back": {func(e *record.Evidence) {
			e.Observations[1].Commit, e.Observations[1].Applied = 12, 12
		}, "I8: the commit index of n2 decreased from 12 at 1.000 s to 9 at 20.000 s."},
		"more is applied than committed": {func(e *record.Evidence) { e.Observations[1].Applied = 4 },
			"I8: n2 had applied 4 entries at 1.000 s, but its commit index was only 3."},
		"an acknowledged entry is missing": {func(e *record.Evidence) { e.Ops[0].Revision = 10 },
			"I8: entry 10 was acknowledged at 6.000 s"},
		"no majority voted": {func(e *record.Evidence) {
			for i := range e.Observations {
				if e.Observations[i].Node != "n1" {
					e.Observations[i].Vote = "n3"
				}
			}
		}, "I1: n1 was the leader of term 1, although 2 of 3 nodes reported another vote or none."},
		"a majority voted for another in the round that saw the leader": {func(e *record.Evidence) {
			e.Observations[1].Vote, e.Observations[2].Vote = "n3", "n3"
			for i := 3; i < 6; i++ {
				e.Observations[i].Term = 2
			}
			e.Ops[0].Term = 2
		}, "I1: n1 was the leader of term 1, although 2 of 3 nodes reported another vote or none."},
		"a majority had not voted yet in the round that saw the leader": {func(e *record.Evidence) {
			e.Observations[1].Vote, e.Observations[2].Vote = "", ""
		}, ""},
		"the leader voted for another": {func(e *record.Evidence) { e.Observations[0].Vote, e.Observations[3].Vote = "n2", "n2" },
			"I1: n1 was the leader of term 1 at 1.000 s, although it had voted for n2."},
		"no vote is left": {func(e *record.Evidence) {
			for i := range e.Observations {
				e.Observations[i].Vote, e.Observations[i].Term, e.Observations[i].Role = "", 0, "follower"
			}
		}, "No vote or term was recorded"},
		"no revision is left": {func(e *record.Evidence) { e.Ops[0].Revision = 0 },
			"1 of 1 acknowledged writes have no revision or no term"},
		"a node is not heard of": {func(e *record.Evidence) {
			e.Observations = append(e.Observations[:2:2], e.Observations[3:5]...)
		}, "No status of n3 was recorded"},
		"a state is gone": {func(e *record.Evidence) { e.Observations[2].State, e.Observations[5].State = "", "" },
			"n3 never reported its state"},
	} {
		t.Run(name, func(t *testing.T) {
			evidence, options := reportingRun(), Options{ReportsRaftState: true, Members: []string{"n1", "n2", "n3"},
				AllowNoFaults: true}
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
			options.ReportsRaftState = false
			require.Empty(t, reasons(), "other systems need not report their state")
		})
	}
}
