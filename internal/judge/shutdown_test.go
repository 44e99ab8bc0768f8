package judge

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/excuses"
	"coup/checker/record"
	"coup/internal/results/rundir"
	"coup/nemesis"
)

func TestAStallExplainsNoHungShutdown(t *testing.T) {
	const older = "stop n2: it was still running 2s after SIGTERM, and was killed"
	for _, c := range []struct {
		reason         string
		hung           *bool
		stall, spoiled bool
	}{
		{"any wording", new(true), true, false},
		{older, nil, true, false},
		{older, new(false), true, true},
		{"timeout", nil, true, true},
		{"timeout", nil, false, false},
	} {
		f := Installed(nemesis.Event{Fault: "stop-leader", Start: 1e9, End: 5e9,
			Result: nemesis.ResultIndeterminate, Reason: c.reason, HungShutdown: c.hung})
		e := record.Evidence{Faults: []record.Fault{f}}
		if c.stall {
			e.Stalls = []record.Span{{From: f.Begun, To: f.From}}
		}
		require.Equal(t, c.spoiled, excuses.Build(e, excuses.Limits{}).Spoiled(f), "%+v", c)
	}
}

func TestAProgramThatCanStopMustNotHang(t *testing.T) {
	for fault, hung := range map[string]nemesis.Outcome{
		"power-off":   {Result: nemesis.ResultIndeterminate, HungShutdown: new(true)},
		"crash-point": {Result: nemesis.ResultInstalled, HungShutdown: new(true)},
	} {
		reasons := func(check rundir.CheckOptions, other string, at time.Duration, clean bool) []record.Reason {
			events := []nemesis.Event{{ID: 1, Fault: fault, Start: 2e9, End: 5e9, Outcome: hung}, {ID: 2, Fault: other,
				Start: at, End: at, Result: nemesis.ResultInstalled, CleanShutdown: clean}}
			return hungShutdowns(record.Evidence{Plan: []record.Plan{{Fault: fault, Optional: true}},
				Faults: []record.Fault{Installed(events[0]), Installed(events[1])}}, events, check)
		}
		var first rundir.CheckOptions
		later := rundir.CheckOptions{StoppedCleanly: true}
		require.Empty(t, reasons(first, "crash-point", 9e9, false), "it may ignore the signal")
		require.Len(t, reasons(first, "crash-point", 9e9, true), 1)
		require.Len(t, reasons(first, "rolling-restart", 9e9, false), 1)
		require.Len(t, reasons(rundir.CheckOptions{Proven: []string{"power-off"}}, "kill-all", 9e9, false), 1)
		require.Len(t, reasons(later, "kill-all", 9e9, false), 1)
		require.Empty(t, reasons(later, "pause-leader", 1e9, false), "another fault explains it")
	}
}
