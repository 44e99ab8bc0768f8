package campaign

import (
	"cmp"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/process"
)

// Catches a child that counts as a pass although it left no result, or one that its exit code contradicts.
func TestOnlyAConfirmedResultIsTrusted(t *testing.T) {
	for script, want := range map[string]record.Verdict{
		`echo '{"verdict":"pass"}'`:              "",
		`echo '{"verdict":"violation"}'; exit 1`: "",
		`echo '{"verdict":"pass"}'; exit 1`:      record.Harness,
		`echo '{"verdict":"pass"}'; kill -9 $$`:  record.Harness,
		`echo '{}'`:                              record.Harness,
		`echo PASS`:                              record.Harness,
		`true`:                                   record.Harness,
		`exec sleep 60`:                          record.Inconclusive,
	} {
		child := process.Child{Program: "sh", Arguments: []string{"-c", script}}
		if want == record.Inconclusive {
			child.Limit = time.Millisecond
		}
		ended := Run(t.Context(), t.Context(), child, JSON(new(checker.Report)))
		require.Equal(t, want, cmp.Or(ended.Problem, new(record.Reason)).Verdict, script)
	}
}

// Catches a failure that is lost because another run stopped the sweep first.
func TestRunsInProgressAreRecorded(t *testing.T) {
	var started sync.WaitGroup
	started.Add(3)
	var seeds []uint64
	Sweep(t.Context(), Seeds{First: 5, Count: 100, Again: []uint64{6}, Workers: 3},
		func(seed uint64) uint64 { started.Done(); started.Wait(); return seed },
		func(seed uint64) bool { seeds = append(seeds, seed); return len(seeds) > 1 })
	require.ElementsMatch(t, []uint64{5, 6, 7}, seeds)
}
