package report

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/history/membership"
	"coup/internal/judge"
	"coup/internal/results/answers"
	"coup/internal/results/rundir"
	"coup/nemesis"
	"coup/nemesis/reconfig"
)

// The requests of a fault are split over its two events. A change from the first that is missing in a listing from the
// second must be a violation, and both reports must show the requests as text.
func TestMembershipRequestsAreCheckedAndShown(t *testing.T) {
	event := func(phase nemesis.Phase, result nemesis.Result, requests ...membership.Request) nemesis.Event {
		return nemesis.Event{ID: 1, Fault: reconfig.ConcurrentReconfig, Phase: phase, Result: result,
			Membership: &membership.History{Version: membership.Version, Initial: membership.Config{Voters: []string{"n1"}},
				Requests: requests}}
	}
	for result, want := range map[membership.Result]record.Verdict{
		membership.OK: record.Violation, membership.Unknown: record.Pass,
	} {
		faults, err := judge.JoinFaults([]nemesis.Event{
			event(nemesis.Install, nemesis.ResultInstalled,
				membership.Request{Client: 1, Op: membership.Add, Member: "n2", Node: "n1", Invoke: 1, Return: 2, Result: result},
				membership.Request{Client: 2, Op: membership.Remove, Member: "n1", Node: "n1", Invoke: 1, Return: 2,
					Result: membership.Refused, Error: "<b>busy</b>"}),
			event(nemesis.Heal, nemesis.ResultHealed,
				membership.Request{Op: membership.List, Node: "n1", Invoke: 3, Return: 4, Result: membership.OK,
					Listed: &membership.Config{Voters: []string{"n1"}}, Consistency: membership.Linearizable}),
		})
		require.NoError(t, err)
		evidence := record.Evidence{Faults: faults, Plan: []record.Plan{{Fault: reconfig.ConcurrentReconfig, Count: 1}}}
		verdict := checker.Judge(t.Context(), evidence, checker.Options{})
		var got record.Verdict
		for _, c := range verdict.Checkers {
			if c.Name == checker.NameMembership {
				got = c.Verdict
			}
		}
		require.Equal(t, want, got)

		var page, summary strings.Builder
		require.NoError(t, writeReport(&page, t.TempDir(), rundir.Info{}, evidence, verdict, "", nil, answers.Answers{}))
		require.NoError(t, writeSummary(&summary, rundir.Info{}, evidence, verdict, nil, answers.Answers{}))
		require.Contains(t, page.String(), "remove n1 at n1")
		require.Equal(t, 1, strings.Count(summary.String(), "busy"), "the summary lists each request once")
		for _, text := range []string{page.String(), summary.String()} {
			require.Contains(t, text, "busy")
			require.NotContains(t, text, "<b>busy")
		}
	}
}
