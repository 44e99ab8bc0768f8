package proof

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/nemesis"
)

func TestACrashPointNeedsTheReportOfTheDisk(t *testing.T) {
	for want, change := range map[string]func(*nemesis.Event){
		"":                         func(*nemesis.Event) {},
		"no node reported":         func(e *nemesis.Event) { e.CrashPoint.Hit = nil },
		"does not match":           func(e *nemesis.Event) { e.CrashPoint.Hit.Point = "rename wal/# to wal/#" },
		"was armed on n2":          func(e *nemesis.Event) { e.CrashPoint.Node = "n2" },
		"still runs":               func(e *nemesis.Event) { e.Processes["n1"] = cluster.ProcessState{State: "running"} },
		"no process was inspected": func(e *nemesis.Event) { e.Processes = nil },
		"not among the targets": func(e *nemesis.Event) {
			e.CrashPoint.Also = &nemesis.CrashPoint{Node: "n2", Hit: e.CrashPoint.Hit}
		},
	} {
		e := nemesis.Event{ID: 1, Fault: "kill@rename snap/*", Phase: nemesis.Install,
			Result: nemesis.ResultInstalled, Targets: []string{"n1"},
			Processes:  map[string]cluster.ProcessState{"n1": {State: "dead"}},
			CrashPoint: &nemesis.CrashPoint{Node: "n1", Hit: &crashpoint.Hit{Point: "rename snap/# to snap/db"}}}
		change(&e)
		discrepancies := Examine([]nemesis.Event{e}, Run{})
		if want == "" {
			require.Empty(t, discrepancies)
		} else {
			require.Len(t, discrepancies, 1, want)
			require.Contains(t, discrepancies[0].Text, want)
		}
	}
}
