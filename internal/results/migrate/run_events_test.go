package migrate

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
	"coup/internal/faultspec"
	"coup/nemesis"
)

func TestStoredHashesOpen(t *testing.T) {
	read := func(hash string) ([]record.Observation, error) {
		stored, _, err := history.DecodeLines[Observation](strings.NewReader(`{"applied":7,"state":`+hash+"}\n"), "")
		return Observations(stored), err
	}
	for stored, want := range map[string]record.StateHash{
		`"00000000"`: "00000000", `"12"`: "12", `""`: "", `null`: "", `0`: "", `12`: "000000000000000c",
		`18446744073709551615`: "ffffffffffffffff",
	} {
		got, err := read(stored)
		require.NoError(t, err)
		require.Equal(t, []record.Observation{{Applied: 7, State: want}}, got, stored)
	}
	_, err := read(`[1]`)
	require.Error(t, err)
}

func TestFaultEventsGetTheFactsThatTheyLack(t *testing.T) {
	convert := func(version int, e nemesis.Event) nemesis.Event {
		return OpenRun(t.TempDir(), version).Faults([]Event{{Event: e}})[0]
	}
	stored := nemesis.Event{ID: -1, Fault: "kill-node", Phase: nemesis.Install, Brief: true,
		Reason: "n1: it was still running 5s after SIGTERM, and was killed"}
	require.Equal(t, stored, convert(RunVersion, stored))
	e := convert(2, stored)
	require.True(t, e.FirstStart)
	require.Equal(t, "burst", e.Load)
	require.Equal(t, faultspec.FilesUnsynced, e.Effect.Files)
	require.Equal(t, new(true), e.HungShutdown)

	e = convert(0, nemesis.Event{Fault: "split", Phase: nemesis.Install, Shown: &nemesis.Shown{}})
	require.Equal(t, &nemesis.Kind{Class: nemesis.ClassOperator}, e.Kind)
	require.Empty(t, e.Effect.Files, "a custom fault may do anything, whatever its name")

	for _, note := range noRollbackTexts {
		for reason, want := range map[string]string{note + "new format": "", "timeout; " + note + "new format": "timeout"} {
			healed := nemesis.Event{Phase: nemesis.Heal, Result: nemesis.ResultHealed, Reason: reason}
			require.Equal(t, want, convert(2, healed).StepError())
		}
	}
}
