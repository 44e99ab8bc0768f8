package checker

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
	"coup/history/membership"
)

func TestScopeOfAPass(t *testing.T) {
	e := passingRun()
	e.Scope = record.Scope{Skipped: []record.SkippedFault{{Fault: "kill-all", Reason: "no time"}},
		Notes: []string{"Something was waived."}}
	for i := range e.Faults {
		e.Faults[i].Class = "network"
	}
	r := Check(t.Context(), e, Options{})
	require.Equal(t, record.Pass, r.Verdict)
	require.Contains(t, r.Scope.Injected, e.Faults[0].Name)
	require.Equal(t, e.Scope.Skipped, r.Scope.Skipped)
	require.Equal(t, []string{"process", "disk", "clock", "membership"}, r.Scope.UntestedClasses)
	require.Contains(t, r.Scope.Operations, history.Read)
	require.NotZero(t, r.Scope.MaxValueSize)
	require.Equal(t, r.Linearizability.Keys, r.Scope.PorcupineKeys)
	require.Equal(t, e.Scope.Notes, r.Scope.Notes)

	require.Zero(t, Check(t.Context(), e, Options{SkipCrossCheck: true}).Scope.PorcupineKeys)
}

func TestACheckWithNothingToCompareIsSkipped(t *testing.T) {
	e := passingRun()
	require.NotContains(t, Check(t.Context(), e, Options{}).Scope.SkippedChecks, NameLeaders)
	for i, o := range e.Observations {
		e.Observations[i] = record.Observation{Asked: o.Asked, Time: o.Time, Node: o.Node, Unsaved: true}
	}
	for i := range e.Ops {
		e.Ops[i].Revision, e.Ops[i].Term = 0, 0
	}
	r := Check(t.Context(), e, Options{})
	require.Equal(t, []string{NameLeaders, NameVotes, NameRevisions, NameStates}, r.Scope.SkippedChecks)
	for _, c := range r.Checkers {
		if c.Name == NameStates || c.Name == NameLinearizability {
			require.Equal(t, c.Name == NameStates, c.Skipped, c.Name)
		}
	}
}

// Catches a fault class that counts as tested although none of its faults was proven to have an effect.
func TestOnlyAProvenFaultTestsItsClass(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*record.Evidence, *record.Fault)
		tested bool
	}{
		"proven":        {func(*record.Evidence, *record.Fault) {}, true},
		"skipped":       {func(_ *record.Evidence, f *record.Fault) { f.Attempt = record.Skipped }, false},
		"not proven":    {func(_ *record.Evidence, f *record.Fault) { f.Attempt = record.Indeterminate }, false},
		"missed":        {func(_ *record.Evidence, f *record.Fault) { f.Missed = "hit the wrong node" }, false},
		"a step failed": {func(_ *record.Evidence, f *record.Fault) { f.StepError = "context deadline exceeded" }, false},
		"only in the background": {func(e *record.Evidence, f *record.Fault) {
			f.Attempt, e.Scope.Background = record.Skipped, []string{"clocks"}
		}, true},
	} {
		e := passingRun()
		e.Faults[0].Class, e.Faults[1].Class = "clock", "network"
		c.change(&e, &e.Faults[0])
		want := []string{"process", "disk", "clock", "membership"}
		if c.tested {
			want = []string{"process", "disk", "membership"}
		}
		require.Equal(t, want, conclude(e, allFindings{}, Options{}).Scope.UntestedClasses, name)
	}
}

func TestAFaultTestsEveryClassWhoseEffectItShowed(t *testing.T) {
	e := passingRun()
	e.Faults[0].Class, e.Faults[1].Class = "other", "other"
	untested := func() []string { return conclude(e, allFindings{}, Options{}).Scope.UntestedClasses }
	require.Equal(t, []string{"network", "process", "disk", "clock", "membership"}, untested())
	e.Scope.Injected = []string{"crash-point"}
	require.Equal(t, []string{"network", "clock", "membership"}, untested(), "it hit a first start")
	e.Scope.Injected, e.Faults[0].CrashHits = nil, []record.CrashHit{{Node: "n1", Point: "fsync log"}}
	require.Equal(t, []string{"network", "process", "clock", "membership"}, untested(), "it only failed a call")
	e.Faults[0].Halted, e.Faults[1].Cut = []string{"n1"}, []record.Link{{From: "n1", To: "n2"}}
	require.Equal(t, []string{"clock", "membership"}, untested())
	e.Faults[0].Halted, e.Faults[0].Restarted = nil, []string{"n1"}
	require.Equal(t, []string{"clock", "membership"}, untested(), "it restarted a node while it was active")
}

// Catches a class that counts as tested by a fault that disturbed only single connections, or by a membership change
// that a client may only have pretended to make.
func TestAFaultWithoutTheEffectOfItsClassDoesNotTestIt(t *testing.T) {
	for _, c := range []struct {
		fault record.Fault
		note  string // empty if the class was tested
	}{
		{record.Fault{Class: "network", Connections: true}, "single connections"},
		{record.Fault{Class: "network", Connections: true, Cut: []record.Link{{From: "n1", To: "n2"}}}, ""},
		{record.Fault{Class: "membership"}, "effect on the quorum was not tested"},
		{record.Fault{Class: "membership", Connections: true}, "effect on the quorum was not tested"},
		{record.Fault{Class: "membership", QuorumProven: true}, ""},
	} {
		e := passingRun()
		f := &e.Faults[0]
		f.Class, f.Connections, f.Cut, f.QuorumProven = c.fault.Class, c.fault.Connections, c.fault.Cut, c.fault.QuorumProven
		r := conclude(e, allFindings{}, Options{})
		require.Contains(t, r.Scope.Injected, f.Name)
		require.Equal(t, c.note != "", slices.Contains(r.Scope.UntestedClasses, f.Class), "%+v", c.fault)
		require.Equal(t, c.note != "", len(r.Scope.Notes) > 0, "%+v: %q", c.fault, r.Scope.Notes)
		require.Contains(t, strings.Join(r.Scope.Notes, " "), c.note)
	}
}

func TestLeadersAreCountedWithAndWithoutTerms(t *testing.T) {
	leader := func(node string, term uint64) record.Observation {
		return record.Observation{Node: node, Role: "leader", Term: term}
	}
	missed := record.Observation{Node: "n3", Reigns: []record.Leadership{{Term: 2}}}
	require.Equal(t, 3, countLeaders([]record.Observation{leader("n1", 1), leader("n1", 1), missed, leader("n1", 4)}))
	silent := record.Observation{Node: "n1", Error: "timeout"}
	require.Equal(t, 2, countLeaders([]record.Observation{leader("n1", 0), silent, leader("n1", 0), leader("n2", 0)}))
}

func TestARequestWithoutEffectIsNoMembershipChange(t *testing.T) {
	h := &membership.History{Initial: membership.Config{Voters: []string{"n1"}}}
	for _, op := range []membership.Op{membership.Add, membership.Remove, membership.Remove, membership.Add} {
		h.Requests = append(h.Requests, membership.Request{Op: op, Member: "n1", Result: membership.OK})
	}
	require.Equal(t, 2, countMembershipChanges([]record.Fault{{Membership: h}}))
}

func TestAChangeWithAnUnknownOutcomeCountsOnceItIsListed(t *testing.T) {
	listing := func(voters ...string) membership.Request {
		return membership.Request{Op: membership.List, Result: membership.OK, Consistency: membership.Converged,
			Listed: &membership.Config{Voters: voters}}
	}
	join := membership.Request{Op: membership.Join, Member: "n2", Result: membership.Unknown}
	lost := membership.Request{Op: membership.Remove, Member: "n2", Result: membership.Unknown}
	remove := membership.Request{Op: membership.Remove, Member: "n2", Result: membership.OK}
	for want, requests := range [][]membership.Request{
		{join, listing("n1")},
		{join, join, listing("n1", "n2"), listing("n1"), listing("n1", "n2")},
		{join, listing("n1", "n2"), remove, listing("n1")},
		{join, listing("n1", "n2"), lost, listing("n1"), remove, join, listing("n1", "n2")},
	} {
		h := &membership.History{Initial: membership.Config{Voters: []string{"n1"}}, Requests: requests}
		require.Equal(t, want, countMembershipChanges([]record.Fault{{Membership: h}}))
	}
}

func TestTheRemovalsOfAScriptAreCountedWithoutAHistory(t *testing.T) {
	listed := record.Fault{Attempt: record.Installed, Voters: []string{"n1", "n2"}}
	unproven := record.Fault{Attempt: record.Indeterminate, Voters: []string{"n1", "n2", "n3"}}
	script := record.Fault{Actions: []record.Fault{listed, unproven, {Attempt: record.Installed}, listed}}
	require.Equal(t, 2, countMembershipChanges([]record.Fault{script}))

	script.Membership = &membership.History{Initial: membership.Config{Voters: unproven.Voters}}
	for _, op := range []membership.Op{membership.Remove, membership.Add, membership.Remove} {
		script.Membership.Requests = append(script.Membership.Requests,
			membership.Request{Op: op, Member: "n3", Result: membership.OK})
	}
	require.Equal(t, 3, countMembershipChanges([]record.Fault{script}), "a removal counts once")
}
