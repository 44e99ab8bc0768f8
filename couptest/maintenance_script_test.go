package couptest

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/nemesis/catalogue"
)

// Catches steps that a fault shows, and that coup bisect tries, but that do not do what the fault does.
func TestTheStepsOfAMaintenanceFaultRevealAnUnsyncedCompaction(t *testing.T) {
	fault, _ := catalogue.Find("compact+idle-kill")
	for unsynced, want := range map[bool]record.Verdict{true: record.Violation, false: record.Pass} {
		done := rewritingStore{unsynced: unsynced}.
			run(t, "script="+strings.Join(fault.Steps, "; "), Maintenance{Name: "compact", Do: compactStore})
		require.Equal(t, want, done.Verdict, "%v", done.Reasons)
	}
}

func TestAScriptWaitsForBackgroundWork(t *testing.T) {
	const steps = "script=stop clients; call compact on any as node; wait for background work; " +
		"wait for 20ms of quiet disk; crash node; start clients"
	done := rewritingStore{unsynced: true, delay: 700 * time.Millisecond}.
		run(t, steps, Maintenance{Name: "compact", Do: compactStore})
	require.Equal(t, record.Violation, done.Verdict, "%v", done.Reasons)
}

func TestAScriptThatWaitsInACallNeedsItsDuration(t *testing.T) {
	done := rewritingStore{}.run(t, "script=begin compact on any as node; wait for 50 percent of the call; crash node",
		Maintenance{Name: "compact", Do: compactStore})
	require.Equal(t, record.Inconclusive, done.Verdict, "%v", done.Reasons)
}
