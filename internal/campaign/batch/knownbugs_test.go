package batch

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
)

func TestCellsTakeTheirExpectationFromKnownBugs(t *testing.T) {
	const cell = "budget = '1h'\nknown_bugs = true\n[[cells]]\ncommand = 'run'\n"
	p, err := Read("mine", []byte(cell+"known = 'dqlite-crash'\nlasts = '2m'"))
	require.NoError(t, err)
	first := p.Cells[0]
	require.Equal(t, []string{"run"}, first.Command)
	require.Equal(t, record.Violation, first.Expect)
	require.Equal(t, "segmentation fault", first.ReasonPattern)
	require.Equal(t, 2*time.Minute, first.Lasts)

	commands := map[string][]string{}
	for _, c := range p.Cells {
		commands[c.Name] = c.Command
	}
	require.Equal(t, []string{"run", "--system=redis/everysec", "--nodes=1", "--faults=kill-all", "--env=netns"},
		commands["run redis-everysec"])

	_, err = Read("mine", []byte(cell+"known = 'no-such-bug'"))
	require.ErrorContains(t, err, "no known bug")
	_, err = Read("mine", []byte(cell+"known = 'dqlite-crash'\nexpect = 'unavailable'"))
	require.ErrorContains(t, err, "known replaces")
}
