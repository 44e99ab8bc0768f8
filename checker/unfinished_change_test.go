package checker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/history"
	"coup/history/membership"
)

func TestAChangeThatAHealthyQuorumNeverFinishesIsUnavailable(t *testing.T) {
	const s = time.Second
	for name, test := range map[string]struct {
		vary func(*Evidence, *membership.Request)
		want Verdict
	}{
		"the members never settle": {func(*Evidence, *membership.Request) {}, Unavailable},
		"a change stops working":   {func(_ *Evidence, r *membership.Request) { r.Op = membership.Remove }, Unavailable},
		"a change never worked":    {func(_ *Evidence, r *membership.Request) { r.Op = membership.Add }, Harness},
		"the wait was short":       {func(_ *Evidence, r *membership.Request) { r.Return = 10 * s }, Harness},
		"no write succeeded":       {func(e *Evidence, _ *membership.Request) { e.Ops = nil }, Harness},
		"a change worked in an earlier fault": {func(e *Evidence, r *membership.Request) {
			r.Op = membership.Add
			earlier := fault("change-roles", 100, 500)
			earlier.Membership = &membership.History{Version: 1, Requests: []membership.Request{
				{Op: membership.Add, Member: "n4", Invoke: at(200), Return: at(300), Result: membership.OK}}}
			e.Faults = append(e.Faults, earlier)
		}, Unavailable},
		"the machine stalled": {func(e *Evidence, _ *membership.Request) {
			e.Stalls = []Span{{From: 6 * s, To: 39 * s}}
		}, Inconclusive},
		"the cluster was discarded": {func(e *Evidence, _ *membership.Request) {
			e.Faults[0].Abandoned = true
			e.Timeline.Interrupted = true
		}, Inconclusive},
	} {
		t.Run(name, func(t *testing.T) {
			requests := []membership.Request{
				{Client: 1, Op: membership.Remove, Member: "n3", Invoke: 2 * s, Return: 3 * s, Result: membership.OK},
				{Op: membership.List, Member: "n3", Invoke: 4 * s, Return: 40 * s, Result: membership.Unknown},
			}
			e := Evidence{
				Timeline: Timeline{Load: 1, End: 41 * s},
				Ops:      []history.Op{{F: history.Write, Outcome: history.OK, Invoke: 5 * s, Return: 6 * s}},
				Faults: []Fault{{Name: "concurrent-reconfig", Attempt: Installed, Healing: NotHealed, Begun: s, From: 3 * s,
					To: 4 * s, Cleared: Never, Membership: &membership.History{Version: 1, Requests: requests}}},
			}
			test.vary(&e, &requests[1])
			report := Conclude(e, Findings{}, Options{})
			require.Equal(t, test.want, report.Verdict, report.Reasons)
		})
	}
}
