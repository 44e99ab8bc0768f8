package judge

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/doubt"
	"coup/checker/record"
	"coup/internal/results/rundir"
	"coup/nemesis"
	"coup/nemesis/player"
)

func doubtful(doubts ...string) checker.Report {
	r := checker.Report{Verdict: record.Inconclusive, Scope: &record.Scope{},
		Checkers: []checker.Result{{Name: checker.NameRun, Verdict: record.Inconclusive}}}
	for _, id := range doubts {
		r.Reasons = append(r.Reasons, record.Reason{Verdict: record.Inconclusive, Checker: checker.NameRun, Doubt: id})
	}
	return r
}

func TestADoubtNamesTheLineThatAcceptsIt(t *testing.T) {
	finished := record.Evidence{Timeline: record.Timeline{Final: time.Second, End: time.Minute}}
	waivers := &rundir.Waivers{Doubts: []string{doubt.SilentNode}}
	r := doubtful(doubt.SilentNode, doubt.LaggingLearner)
	applyWaivers(waivers, finished, &r)
	require.Equal(t, record.Inconclusive, r.Verdict)
	require.Equal(t, []string{"set `accepted_doubts = [\"silent-node\", \"lagging-learner\"]` in the system file"},
		Waivers(r.Reasons))

	r = doubtful(doubt.SilentNode)
	applyWaivers(waivers, finished, &r)
	require.Equal(t, record.Pass, r.Verdict)
	require.Equal(t, record.Pass, r.Checkers[0].Verdict)
	require.Len(t, r.Scope.Notes, 1)

	r = doubtful(doubt.SilentNode)
	applyWaivers(waivers, record.Evidence{Timeline: record.Timeline{End: time.Minute}}, &r)
	require.Equal(t, record.Inconclusive, r.Verdict, "the run has no final reads")

	r = doubtful(doubt.Undecided)
	applyWaivers(&rundir.Waivers{Doubts: []string{doubt.Undecided}}, finished, &r)
	require.Equal(t, record.Inconclusive, r.Verdict, "an unchecked history cannot be accepted")
}

func TestWaiversSetEachKeyOnce(t *testing.T) {
	var reasons []record.Reason
	for _, waiver := range []string{
		"add `expected_errors = [\"a, \\\"b\\\"\"]` to the system file", "omit `readd`", "",
		"add `expected_errors = [\"c\", \"d\"]` to the system file", "omit `readd`",
		"add `expected_errors = [\"c\"]` to the system file",
	} {
		reasons = append(reasons, record.Reason{Waiver: waiver})
	}
	require.Equal(t, []string{"add `expected_errors = [\"a, \\\"b\\\"\", \"c\", \"d\"]` to the system file", "omit `readd`"},
		Waivers(reasons))
}

func TestDroppedChangesAndLaggingLearnersAreDoubts(t *testing.T) {
	events := []nemesis.Event{
		{ID: 1, Fault: "readd", Result: nemesis.ResultSkipped, DroppedChanges: []string{"a", "b"}},
		{ID: 2, Fault: player.ChangeRoles, LaggingLearners: "n4 does not respond"},
	}
	reasons := membershipDoubts(record.Evidence{}, events)
	require.Len(t, reasons, 2)
	require.Equal(t, []string{doubt.LaggingLearner, doubt.DroppedChange}, []string{reasons[0].Doubt, reasons[1].Doubt})
	require.Contains(t, reasons[1].Text, "2 acknowledged membership changes")

	active := func(id int) record.Fault {
		return record.Fault{ID: id, Attempt: record.Installed, Begun: time.Second, From: time.Second, To: time.Minute,
			Cleared: time.Minute}
	}
	require.Len(t, membershipDoubts(record.Evidence{Faults: []record.Fault{active(2)}}, events), 2)
	require.Len(t, membershipDoubts(record.Evidence{Faults: []record.Fault{active(2), active(3)}}, events), 1)
}
