package archive

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
)

func TestGroupFailuresCountsRunsOfTheSameSystem(t *testing.T) {
	run := func(day int, system string, signatures ...string) Run {
		r := Run{Name: system + string(rune('0'+day)), System: system, Verdict: "x", Started: time.Unix(int64(day), 0)}
		for _, s := range signatures {
			r.setFailures([]checker.Failure{{Signature: s}})
		}
		return r
	}
	summary, running := run(7, "a", "outage"), run(8, "a")
	summary.series, running.Verdict = true, UnderWay
	groups := GroupFailures([]Run{running, summary, run(6, "a"), run(5, "a", "outage"), run(4, "b", "outage"), run(3, "a"),
		run(2, "a", "outage", "stale value")})
	var rows [][]string
	for _, g := range groups {
		rows = append(rows, []string{g.System, g.Signature, g.Rate(), g.FirstRun, g.LastRun})
	}
	require.Equal(t, [][]string{{"a", "outage", "2 of 4 (50%)", "a2", "a5"}, {"b", "outage", "1 of 1 (100%)", "b4", "b4"},
		{"a", "stale value", "1 of 4 (25%)", "a2", "a2"}}, rows)
}
