package checker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
	"coup/history/membership"
)

func TestVotersWhoseListsDifferWithoutAFaultAreUnavailable(t *testing.T) {
	const s = time.Second
	leaderFailure := func(healed time.Duration) func(*record.Evidence, *Options) {
		return func(e *record.Evidence, _ *Options) {
			e.Faults[0].Membership.Failures = []membership.Failure{{Start: 28 * s, End: 29 * s, Healed: healed}}
		}
	}
	otherFault := func(begun, cleared time.Duration) func(*record.Evidence, *Options) {
		return func(e *record.Evidence, _ *Options) {
			e.Faults = append(e.Faults, record.Fault{ID: 2, Attempt: record.Installed, Begun: begun, Cleared: cleared})
		}
	}
	for name, test := range map[string]struct {
		vary func(*record.Evidence, *Options)
		want record.Verdict // empty for no reason
	}{
		"nothing explains it":            {func(*record.Evidence, *Options) {}, record.Unavailable},
		"it outlasts a leader failure":   {leaderFailure(30 * s), record.Unavailable},
		"a leader failure ended late":    {leaderFailure(36 * s), ""},
		"a leader failure is active":     {leaderFailure(0), ""},
		"another fault follows":          {otherFault(56*s, 60*s), record.Unavailable},
		"another fault overlaps":         {otherFault(40*s, 41*s), ""},
		"a long fault ended just before": {otherFault(0, 25*s), ""},
		"the quorum was tested": {func(e *record.Evidence, _ *Options) {
			e.Faults[0].Isolation = record.Span{From: 34 * s, To: 36 * s}
		}, ""},
		"a node exited": {func(e *record.Evidence, _ *Options) {
			e.Incidents = []record.Incident{{At: 40 * s, Exit: &record.Exit{}}}
		}, ""},
		"failovers are slow":     {func(_ *record.Evidence, o *Options) { o.Failover = 20 * s }, ""},
		"with background faults": {func(_ *record.Evidence, o *Options) { o.Troubled = true }, ""},
		"no write succeeded":     {func(e *record.Evidence, _ *Options) { e.Ops = nil }, ""},
		"the machine stalled": {func(e *record.Evidence, _ *Options) {
			e.Stalls = []record.Span{{From: 31 * s, To: 54 * s}}
		}, record.Inconclusive},
	} {
		t.Run(name, func(t *testing.T) {
			listed := [2]membership.Config{{Voters: []string{"n1", "n2", "n3"}}, {Voters: []string{"n1", "n2"}}}
			requests := &membership.History{Version: membership.Version, Disagreements: []membership.Disagreement{
				{Nodes: [2]string{"n1", "n2"}, Listed: listed, From: 30 * s, To: 55 * s}}}
			e := record.Evidence{
				Ops: []history.Op{{F: history.Write, Outcome: history.OK, Invoke: 53 * s, Return: 54 * s}},
				Faults: []record.Fault{{ID: 1, Attempt: record.Indeterminate, Begun: 27 * s, Cleared: 56 * s,
					Membership: requests}},
			}
			var options Options
			test.vary(&e, &options)
			_, reasons := membershipRow.conclude(checkState{evidence: e, options: options})
			var got record.Verdict
			for _, r := range reasons {
				if r.Anomaly != nil && r.Anomaly.Kind == record.AnomalyMembersDiffer || r.Doubt != "" {
					got = r.Verdict
					require.Contains(t, r.Text, "n1 listed voters n1 n2 n3, but n2 listed voters n1 n2,")
				}
			}
			require.Equal(t, test.want, got)
		})
	}
}
