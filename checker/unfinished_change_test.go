package checker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
	"coup/history/membership"
)

func TestAChangeThatAHealthyQuorumNeverFinishesIsUnavailable(t *testing.T) {
	const s = time.Second
	for name, test := range map[string]struct {
		vary func(*record.Evidence, *membership.Request)
		want record.Verdict
	}{
		"the members never settle": {func(*record.Evidence, *membership.Request) {}, record.Unavailable},
		"a change stops working":   {func(_ *record.Evidence, r *membership.Request) { r.Op = membership.Remove }, record.Unavailable},
		"a change never worked":    {func(_ *record.Evidence, r *membership.Request) { r.Op = membership.Add }, record.Harness},
		"the wait was short":       {func(_ *record.Evidence, r *membership.Request) { r.Return = 10 * s }, record.Harness},
		"no write succeeded":       {func(e *record.Evidence, _ *membership.Request) { e.Ops = nil }, record.Harness},
		"a change worked in an earlier fault": {func(e *record.Evidence, r *membership.Request) {
			r.Op = membership.Add
			earlier := fault("change-roles", 100, 500)
			earlier.Membership = &membership.History{Version: 1, Requests: []membership.Request{
				{Op: membership.Add, Member: "n4", Invoke: at(200), Return: at(300), Result: membership.OK}}}
			e.Faults = append(e.Faults, earlier)
		}, record.Unavailable},
		"the machine stalled": {func(e *record.Evidence, _ *membership.Request) {
			e.Stalls = []record.Span{{From: 6 * s, To: 39 * s}}
		}, record.Inconclusive},
		"the cluster was discarded": {func(e *record.Evidence, _ *membership.Request) {
			e.Faults[0].Abandoned = true
			e.Timeline.Interrupted = true
		}, record.Inconclusive},
	} {
		t.Run(name, func(t *testing.T) {
			requests := []membership.Request{
				{Client: 1, Op: membership.Remove, Member: "n3", Invoke: 2 * s, Return: 3 * s, Result: membership.OK},
				{Op: membership.List, Member: "n3", Invoke: 4 * s, Return: 40 * s, Result: membership.Unknown},
			}
			e := record.Evidence{
				Timeline: record.Timeline{Load: 1, End: 41 * s},
				Ops:      []history.Op{{F: history.Write, Outcome: history.OK, Invoke: 5 * s, Return: 6 * s}},
				Faults: []record.Fault{{Name: "concurrent-reconfig", Attempt: record.Installed, Healing: record.NotHealed, Begun: s, From: 3 * s,
					To: 4 * s, Cleared: record.Never, Membership: &membership.History{Version: 1, Requests: requests}}},
			}
			test.vary(&e, &requests[1])
			report := conclude(e, allFindings{}, Options{})
			require.Equal(t, test.want, report.Verdict, report.Reasons)
		})
	}
}
