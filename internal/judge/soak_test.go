package judge

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/doubt"
	"coup/checker/progress"
	"coup/checker/record"
)

func TestAnUnprovenInjectionIsNoCoverageGap(t *testing.T) {
	for _, timeline := range []record.Timeline{{Load: 1, Final: ms(8000), End: ms(9000)}, {Load: 1}} {
		e := record.Evidence{Timeline: timeline, Plan: []record.Plan{{Fault: "stop", Count: 1}},
			Faults: []record.Fault{{Name: "stop", Attempt: record.Indeterminate, Healing: record.Healed, Begun: ms(1000),
				From: ms(3000), To: ms(3000), Cleared: ms(3001)}}}
		counts := func() bool {
			w := Window{Plan: e.Plan, Report: checker.Judge(t.Context(), e, checker.Options{})}
			return slices.ContainsFunc(Lasting(w.Reasons()), func(r record.Reason) bool { return r.Doubt == doubt.Unproven })
		}
		require.True(t, counts())
		e.Stalls = []record.Span{{From: ms(1000), To: ms(2000)}}
		require.False(t, counts(), "a measured stall explains it")
	}
}

// Each letter is a window: i injects the fault, and s skips it.
func TestAFaultThatIsNoLongerInjectedPreventsAPass(t *testing.T) {
	for windows, want := range map[string]int{"isssss": 1, "issss": 0, "isssssi": 0, "ssssss": 0, "issssisssss": 0} {
		var s Soak
		for _, letter := range windows {
			injected := strings.Count(string(letter), "i")
			w := Window{Plan: []record.Plan{{Fault: "add", Optional: true}}}
			w.Report.Faults = []checker.FaultCount{{Fault: "add", Installed: injected, Skipped: 1 - injected}}
			w.Report.Coverage.Rows = []progress.CoverageRow{{Fault: "add", Windows: injected}}
			s.Add(w)
		}
		require.Len(t, s.Conclude(checker.Options{}), want, windows)
	}
}

func TestAnOutageAddsUpAcrossWindows(t *testing.T) {
	s := Soak{MaxOutage: 10 * time.Second}
	require.Empty(t, s.Add(Window{First: true, Served: true, After: ms(6000)}))
	require.Empty(t, s.Add(Window{Served: true, Before: ms(3000), After: ms(6000)}))
	require.Len(t, s.Add(Window{Served: true, Before: ms(4000), After: ms(6000)}), 1)
	require.Empty(t, s.Add(Window{First: true, Served: true, Before: ms(4000)}), "the cluster is new")
}
