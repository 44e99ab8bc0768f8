package checker

import (
	"context"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
)

// Catches a long history that gets a different verdict than a short one would, and a violation in it that is not
// explained.
func TestCheckStreamOfALongHistory(t *testing.T) {
	events := steady(20_000)
	require.Greater(t, len(events), maxInMemory)
	scan := func(take func([]history.Event) error) error {
		for part := range slices.Chunk(slices.Clone(events), 1000) {
			if err := take(part); err != nil {
				return err
			}
		}
		return nil
	}
	whole := func() []string { return nil }
	report, err := CheckStream(t.Context(), scan, whole, Options{})
	require.NoError(t, err)
	require.Equal(t, record.Pass, report.Verdict, report.Reasons)
	require.Equal(t, 40_000, report.Linearizability.Ops)
	require.Equal(t, 40_000, report.Stats.Invoked)

	events[len(events)-1].Value = history.Int(5)
	report, err = CheckStream(t.Context(), scan, whole, Options{})
	require.NoError(t, err)
	require.Equal(t, record.Violation, report.Verdict)
	require.Equal(t,
		"k is not linearizable. Process 2 read 5 at 79.999 s, although process 1's write of 19999 had been acknowledged at 79.997 s.",
		report.Reasons[0].Text)
	require.Equal(t, []string{
		"It could have read 19999.",
		"The first 39999 operations on k are linearizable. The next, at 79.999 s, contradicts them. These 3 operations show the contradiction:",
		"  process 1 wrote 5, 0.020 s to 0.021 s.",
		"  process 1 wrote 19999, 79.996 s to 79.997 s.",
		"  process 2 read 5, 79.998 s to 79.999 s.",
	}, report.Reasons[0].Details)

	ctx, cancel := context.WithCancel(t.Context())
	readings := 0
	report, err = CheckStream(ctx, func(take func([]history.Event) error) error {
		if readings++; readings == 2 {
			cancel()
		}
		return scan(take)
	}, whole, Options{})
	require.NoError(t, err)
	require.Equal(t, record.Violation, report.Verdict, "it was found before somebody interrupted the explanation")

	events[60_000].Index = 5
	_, err = CheckStream(t.Context(), scan, whole, Options{})
	require.ErrorContains(t, err, "line 60001: the index is 5, but should be 60000")
}
