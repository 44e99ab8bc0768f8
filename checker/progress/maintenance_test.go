package progress

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
)

func TestMaintenanceThatStopsWorking(t *testing.T) {
	fault := func(node string, succeeded, retry bool, seconds ...time.Duration) record.Fault {
		f := record.Fault{Attempt: record.Installed, Begun: seconds[0] * time.Second}
		for _, s := range seconds {
			f.Cleared = s*time.Second + 1
			f.Maintenance = append(f.Maintenance, record.MaintenanceCall{Operation: "compact", Node: node,
				From: s * time.Second, To: f.Cleared, Succeeded: succeeded, Retry: retry})
		}
		return f
	}
	works := func(node string, s time.Duration) record.Fault { return fault(node, true, false, s) }
	fails := func(s time.Duration) record.Fault { return fault("n1", false, false, s) }
	long, short := fault("n1", false, true, 5, 15, 26), fault("n1", false, true, 5, 6)
	partition := record.Fault{Attempt: record.Installed, Begun: 10 * time.Second, Cleared: 20 * time.Second}
	for name, c := range map[string]struct {
		faults          []record.Fault
		broken, unknown int
	}{
		"past the limit":        {[]record.Fault{long}, 1, 0},
		"recovers too late":     {[]record.Fault{long, works("n1", 40)}, 1, 0},
		"during another fault":  {[]record.Fault{long, partition}, 0, 1},
		"retries cut short":     {[]record.Fault{short}, 0, 1},
		"recovers":              {[]record.Fault{short, works("n1", 9)}, 0, 0},
		"works on another node": {[]record.Fault{short, works("n2", 9)}, 0, 1},
		"never retried":         {[]record.Fault{works("n1", 1), fails(2), fails(3), fails(4)}, 0, 1},
		"never worked":          {[]record.Fault{fails(2), fails(3), fails(4)}, 0, 0},
	} {
		a := newAvailability(record.Evidence{Faults: c.faults}, Options{})
		a.failedMaintenance()
		require.Len(t, a.found.Broken, c.broken, name)
		require.Len(t, a.found.Unknown, c.unknown, name)
	}
}

func TestAnInternalErrorOfMaintenanceNeedsAFault(t *testing.T) {
	for routine, want := range map[bool]int{true: 1, false: 0} {
		a := newAvailability(record.Evidence{Faults: []record.Fault{{Attempt: record.Installed, Routine: routine,
			Begun: 1, From: 2, To: 8, Cleared: 9,
			Maintenance: []record.MaintenanceCall{{Node: "n1", From: 3, To: 4, Error: "oops (XX000)"}},
		}}}, Options{})
		a.internalErrors()
		require.Len(t, a.found.Unknown, want)
	}
}

func TestRequiredMaintenanceMustKeepItsEffect(t *testing.T) {
	doubts := func(optional bool, calls ...record.MaintenanceCall) []string {
		a := newAvailability(record.Evidence{Faults: []record.Fault{{Name: "f", Maintenance: calls}},
			Plan: []record.Plan{{Fault: "f", Optional: optional}}}, Options{})
		a.lostEffects()
		return a.found.Unknown
	}
	works, idles := record.MaintenanceCall{Succeeded: true}, record.MaintenanceCall{Succeeded: true, NoEffect: true}
	require.Len(t, doubts(false, works, idles), 1)
	require.Empty(t, doubts(false, works, idles, works))
	require.Empty(t, doubts(true, works, idles))
}
