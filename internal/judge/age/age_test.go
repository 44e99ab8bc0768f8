package age

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
)

func TestAfter(t *testing.T) {
	const s = time.Second
	run := record.Evidence{
		Timeline:     record.Timeline{Load: s, Quiet: 9 * s},
		Observations: []record.Observation{{Time: 2 * s, Term: 12}, {Time: 7 * s, Term: 13}},
		Incidents: []record.Incident{{At: 2 * s, Exit: &record.Exit{Planned: true}},
			{At: 3 * s, Exit: &record.Exit{Status: "a crash"}}},
		Faults: []record.Fault{{Name: "kill-all", Attempt: record.Installed, Begun: 6 * s, Killed: []string{"n1", "n2"}}},
		Ops: []history.Op{{F: history.Write, Outcome: history.OK, Return: 2 * s},
			{F: history.Write, Outcome: history.Fail, Return: 2 * s}, {F: history.Read, Outcome: history.OK, Return: 2 * s},
			{F: history.CAS, Outcome: history.OK, Return: 8 * s}},
	}
	before := Age{Term: 10, Restarts: 5, Writes: 100, Time: time.Minute}
	middle, end := before.After(run, 5*s), before.After(run, record.Never)
	require.Equal(t, Age{Term: 12, Restarts: 6, Writes: 101, Time: 64 * s}, middle)
	require.Equal(t, Age{Term: 13, Restarts: 8, Writes: 102, Time: 68 * s}, end)
	require.Empty(t, end.Lacks(middle))
	require.Empty(t, end.Lacks(end))
	require.Contains(t, middle.Lacks(end), "12 of 13 terms, 6 of 8 restarts, 101 of 102 writes, ")
}
