package bisect

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster/crashpoint"
	"coup/internal/campaign/replay"
	"coup/nemesis"
)

func TestRoundsAreReducedToTheActionsThatMatter(t *testing.T) {
	harmless := nemesis.Crash{Point: "write wal", Mode: crashpoint.Torn}
	fatal := nemesis.Crash{Point: "unlink wal", Mode: crashpoint.After}
	var faults []nemesis.Planned
	for id := 1; id <= 3; id++ {
		round := new(nemesis.Round)
		for i := range 12 {
			round.Steps = append(round.Steps, nemesis.Step{Actor: fmt.Sprint(i % 4), Kind: nemesis.StepKill, Rank: 1,
				At: time.Duration(i) * time.Second, Crashes: []nemesis.Crash{harmless}})
		}
		faults = append(faults, nemesis.Planned{ID: id, Fault: nemesis.CombinationFault, Round: round})
	}
	faults[1].Round.Steps[5].Kind = nemesis.StepRemove
	faults[1].Round.Steps[6].Crashes = []nemesis.Crash{harmless, fatal, harmless}
	fails := func(p nemesis.Planned) bool {
		return p.Round != nil &&
			slices.ContainsFunc(p.Round.Steps, func(s nemesis.Step) bool { return s.Kind == nemesis.StepRemove }) &&
			slices.ContainsFunc(p.Round.Steps, func(s nemesis.Step) bool { return slices.Contains(s.Crashes, fatal) })
	}
	search := Search{Recorded: Candidate{Faults: faults}, Nodes: 3, Tries: 1, Jobs: 1,
		Tested: func(Candidate, Outcome, Result) {},
		Run: func(_ context.Context, c Candidate, _ time.Duration) (Outcome, error) {
			return Outcome{Failed: slices.ContainsFunc(c.Faults, fails)}, nil
		}}
	result, err := search.Find(t.Context())
	require.NoError(t, err)
	var texts []string
	for _, s := range replay.Steps(result.Smallest.Faults, nil, false) {
		texts = append(texts, s.Text)
	}
	require.Equal(t, []string{"0.0 s into a round, remove follower 1 from the members, and add it again at once.",
		"1.0 s into a round, kill follower 1, and restart it at once.",
		`As it returns, cut the power of follower 1 just after "unlink wal". Restart it.`}, texts)
}
