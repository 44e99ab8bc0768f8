package historyfile

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
)

// Catches a check that ignores an interrupt because a search is still running.
func TestAnInterruptedCheckEnds(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	forever := make(chan struct{})
	defer close(forever)
	_, err := checkUntil(ctx, func() (checker.Report, error) {
		cancel()
		<-forever
		return checker.Report{}, nil
	})
	require.ErrorIs(t, err, errTooLate)
}

// Catches a quoted result whose meaning depends on whether the first quoted argument comes before or after it.
func TestAHistoryThatWritesStringsDistinguishesThemFromNumbers(t *testing.T) {
	op := func(f, in, out string) string {
		return fmt.Sprintf("{:process 0 :type :invoke :f :%s :value %s} {:process 0 :type :ok :f :%[1]s :value %[3]s}\n",
			f, in, out)
	}
	start := op("write", "7", "7") + op("read", "nil", `"7"`)
	for text, want := range map[string]record.Verdict{
		start:                             record.Pass,
		start + op("write", `"7"`, `"7"`): record.Violation,
	} {
		h := File{Path: filepath.Join(t.TempDir(), "history.edn")}
		require.NoError(t, os.WriteFile(h.Path, []byte(text), 0o644))
		report, err := h.Check(t.Context(), checker.Options{})
		require.NoError(t, err)
		require.Equal(t, want, report.Verdict, text)
	}
}
