package recurrence

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/checker/stats"
	"coup/internal/judge/failure"
)

func TestACauseIsOfferedOnlyAfterAControl(t *testing.T) {
	skew := checker.Failure{Signature: "objects: G2-item", Cause: "sql-reindex", Specific: true,
		Suspects: []checker.Suspect{{Fault: "sql-reindex+load"}}}
	after := func(succeeded int, shown ...checker.Failure) []checker.KnownFailure {
		found := []checker.Failure{skew, skew}
		applyControl(found, checker.Report{Stats: stats.Stats{OK: succeeded}, DistinctFailures: shown})
		return failure.Offer(found)
	}
	require.Empty(t, failure.Offer([]checker.Failure{skew}))
	require.Empty(t, after(0))
	entry := checker.KnownFailure{Signature: skew.Signature, Strict: true, Link: after(9)[0].Link}
	require.Equal(t, []checker.KnownFailure{entry}, after(9, skew))
	entry.Causes = []string{skew.Cause}
	require.Equal(t, []checker.KnownFailure{entry}, after(9, checker.Failure{Signature: "stale value"}))
}

func TestAnEntryIsOfferedOnce(t *testing.T) {
	shared := []checker.Variant{{Signature: "objects: G2-item", Cause: "sql-reindex"}}
	one := checker.Failure{Signature: "responses: a", Cause: "sql-reindex", Specific: true, Variants: shared,
		Suspects: []checker.Suspect{{ID: 1}}}
	found := []checker.Failure{one, one}
	found[1].Signature = "responses: b"
	applyStored(t, `{"schema": 1, "operations": 9}`, found)
	require.Len(t, failure.Offer(found), 3)
	applyStored(t, `{"schema": 1, "operations": 9, "signatures": ["objects: G2-item"]}`, found)
	require.Len(t, failure.Offer(found), 3)
	require.NotEmpty(t, failure.Offer(found)[0].Causes)
	require.Empty(t, failure.Offer(found)[1].Causes)
}

func TestAControlWithAnotherErrorNumberDoesNotClearTheSuspect(t *testing.T) {
	full := checker.Failure{Title: "page: errno 28", Signature: "crash: page: errno *", Kind: record.AnomalyCorruptState,
		Suspects: []checker.Suspect{{ID: 1}}}
	found := []checker.Failure{full, full}
	found[1].Title = "page: errno 5"
	applyControl(found, checker.Report{Stats: stats.Stats{OK: 9}, DistinctFailures: found[1:]})
	require.False(t, found[0].NeedsNoFault)
	require.True(t, found[1].NeedsNoFault)
}

func TestAStoredControlOfVersionOneStillApplies(t *testing.T) {
	text, err := os.ReadFile("testdata/control-1.json")
	require.NoError(t, err)
	suspects := []checker.Suspect{{ID: 1}}
	found := []checker.Failure{
		{Title: "page: errno 5", Signature: "crash: page: errno *", Suspects: suspects},
		{Title: "page: errno 28", Signature: "crash: page: errno *", Suspects: suspects},
		{Signature: "stale value", Suspects: suspects},
	}
	applyStored(t, string(text), found)
	for i, f := range found {
		require.True(t, f.Controlled, i)
		require.Equal(t, i == 0, f.NeedsNoFault, i)
	}
}

func applyStored(t *testing.T, text string, found []checker.Failure) {
	var stored Control
	require.NoError(t, json.Unmarshal([]byte(text), ControlFormat(found).Into(&stored)))
	stored.Apply(found)
}

func applyControl(found []checker.Failure, run checker.Report) {
	c := ControlOf(run)
	for _, f := range found {
		c.Add(f, NoFaults.Judge(f, run, true))
	}
	c.Apply(found)
}
