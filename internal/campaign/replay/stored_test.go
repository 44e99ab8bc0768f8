package replay

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/internal/judge"
	"coup/internal/testing/stored"
	"coup/nemesis/catalogue"
)

// Earlier releases gave the faults of the first start negative IDs. Catches a replay that drops those faults, or that
// injects them into the running cluster.
func TestARunWithNegativeFaultIDsIsReplayed(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, stored.Unpack("68a2bfc-run.tar.gz", dir))
	_, evidence, err := judge.Load(dir)
	require.NoError(t, err)
	require.Len(t, evidence.FirstStart, 3)
	require.Len(t, evidence.Faults, 2)

	r, err := Load(dir)
	require.NoError(t, err)
	require.Equal(t, []int{-1, -2, -3, 1, 2}, ids(r.Options.Schedule))
	for _, p := range r.Options.Schedule {
		require.Equal(t, p.ID < 0, AtFirstStart(p), p.ID)
	}
	faults, err := catalogue.Parse("kill@fsync *=first-start,kill-leader")
	require.NoError(t, err)
	require.NoError(t, r.Options.Validate(faults))

	require.NoError(t, r.Focus(checker.Failure{Checker: checker.NameCrashPoints,
		Suspects: []checker.Suspect{{ID: -2, FirstStart: true}}}))
	o := r.Script(r.Faults, r.Faults, time.Minute).Apply(r.Options)
	require.Equal(t, []int{-2, 1, 2, 3}, ids(o.Schedule), "the rounds of the suspect")
	for _, p := range o.Schedule {
		require.True(t, AtFirstStart(p))
	}
	require.NoError(t, o.Validate(faults))
}
