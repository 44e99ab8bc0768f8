package couptest

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/internal/results/rundir"
)

func TestARegressionTestBringsItsSettingsAndNamesItsFailure(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "a.script"), []byte(`#: version 1
#: signature stale value
#: failed 4 of 5 tries at commit 0123456789ab
#: settings --duration=15s --nodes=5 --keys=3
isolate n5 as victim; wait until 150 writes; crash victim; start victim; wait 500ms; heal; wait until victim caught up
`), 0o644))
	played := 0
	Regressions(t, dir, func(t *testing.T, faults string) {
		played++
		done := (&sharedStore{snapshotEvery: 60, seedsItself: true}).run(t, faults, 0)
		require.Equal(t, record.Violation, done.Verdict, "%v", done.Reasons)
		info, err := rundir.LoadInfo(filepath.Dir(done.Report))
		require.NoError(t, err)
		require.Regexp(t, `"keys": ?3,`, string(info.Options))

		done = (&sharedStore{snapshotEvery: 60}).run(t, faults, 0)
		require.Equal(t, record.Pass, done.Verdict, "%v", done.Reasons)
		require.Contains(t, describeScope(done.Scope),
			`a.script looks for the failure "stale value", which commit 0123456789ab showed in 4 of 5 runs.`)
	})
	require.Equal(t, 1, played)
}
