package batch

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAProfileFilePlaysEveryRegressionTest(t *testing.T) {
	t.Chdir(t.TempDir())
	cellsOf := func(name, keys string) ([]Cell, error) {
		p, err := Read(name, []byte(keys+`
			budget = "1h"
			[[cells]]
			command = "run"
			system  = ["a.toml", "b.toml"]
			env     = "netns"
			prepare = ["make"]
			nodes   = 7`))
		require.NoError(t, err)
		p.Cells[0].Tested, p.Cells[1].Tested = "a", "b@2"
		return p.RegressionCells()
	}
	cells, err := cellsOf("mine.toml", "")
	require.NoError(t, err)
	require.Empty(t, cells)
	_, err = cellsOf("mine.toml", `regressions = "misspelled"`)
	require.ErrorIs(t, err, os.ErrNotExist)

	require.NoError(t, os.Mkdir("coup-regressions", 0o755))
	for name, system := range map[string]string{"1": "b@1", "2": "renamed"} {
		text := "#: version 1\n#: signature lost write\n#: settings --duration=40s\n#: system " + system + "\ncrash all"
		require.NoError(t, os.WriteFile("coup-regressions/"+name+".script", []byte(text), 0o644))
	}
	cells, err = cellsOf("mine.toml", "")
	require.NoError(t, err)
	require.Len(t, cells, 2)
	require.Equal(t, []string{"run", "--env=netns", "--system=b.toml", "--faults=script=coup-regressions/1.script"},
		cells[0].Command)
	require.Equal(t, Known{Prepare: []string{"make"}, Lasts: 40 * time.Second}, cells[0].Known)
	require.Contains(t, Result{Cell: cells[0]}.known(), "lost write")
	require.Contains(t, cells[1].Command, "--system=a.toml")

	for name, keys := range map[string]string{"nightly": "", "mine.toml": `regressions = ""`} {
		cells, err = cellsOf(name, keys)
		require.NoError(t, err)
		require.Empty(t, cells, name)
	}
}
