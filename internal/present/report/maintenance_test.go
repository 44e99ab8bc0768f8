package report

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/history"
	"coup/internal/judge/duty"
	"coup/nemesis"
)

func TestBlockingMaintenanceIsExcusedUntilItsTimeout(t *testing.T) {
	const s = time.Second
	f := Installed(nemesis.Event{ID: 1, Fault: "compact+load", Phase: nemesis.Install, Outcome: nemesis.Outcome{
		Result: nemesis.ResultInstalled, Targets: []string{"n1"}, Maintenance: []nemesis.MaintenanceCall{
			{Start: 0, End: 2 * s, Outcome: history.OK, MayBlock: 5 * s},
			{Start: 10 * s, End: 30 * s, Outcome: history.Info, MayBlock: 5 * s},
			{Start: 40 * s, End: 50 * s, Outcome: history.OK},
		}}})
	excuses := duty.Build(checker.Evidence{Faults: []checker.Fault{f},
		Plan: []checker.Plan{{Fault: f.Name, KeepsQuorum: true}}}, duty.Limits{})
	require.Equal(t, []checker.Span{{From: 2 * s, To: 10 * s}, {From: 15 * s, To: 60 * s}},
		excuses.Owed(checker.Span{To: 60 * s}, duty.Serve))
}
