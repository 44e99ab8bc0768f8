package imagetrial

import (
	"io/fs"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster/outside"
)

func TestOnlyEvidenceDismissesASuspect(t *testing.T) {
	dirs := []string{"/archive"}
	for want, suspects := range [][]Suspect{{
		{Outcome: Recovered, Passes: 2, WithoutPeers: true},
		{Outcome: Recovered, Passes: 2, Impatient: true},
		{Outcome: Recovered, Passes: 3, Outside: dirs},
		{Outcome: ControlFailed, Outside: dirs},
	}, {
		{Outcome: Recovered, Passes: 1, WithoutPeers: true},
		{Outcome: Recovered, Passes: 3},
		{Outcome: ControlFailed, WithoutPeers: true},
		{Outcome: Undecided, Passes: 3, Impatient: true},
		{Outcome: Replaced},
		{Outcome: Untried, Outside: dirs},
	}} {
		for _, s := range suspects {
			require.Len(t, Doubts([]Suspect{s}), want, "%+v", s.Conditions)
		}
	}
}

func TestOnlyAFileThatExistedAtTheCrashHasVanished(t *testing.T) {
	write := func(path string, first, last int64, gone bool) outside.Write {
		return outside.Write{Path: path, First: time.Unix(first, 0), Last: time.Unix(last, 0), Gone: gone}
	}
	writes := []outside.Write{write("/log/a", 1, 9, false), write("/before/a", 1, 2, true), write("/after/a", 7, 8, true),
		write("/archive/a", 3, 6, true), write("/dev/shm/a", 3, 6, true)}
	require.Equal(t, []string{"/archive"}, Vanished(writes, time.Unix(5, 0)))
	require.Equal(t, []string{"/log", "/after", "/archive"}, ChangedAfter(writes, time.Unix(5, 0)))
}

func TestOnlyAFileThatANodeDependsOnIsEvidence(t *testing.T) {
	writes := []outside.Write{
		{Path: "snapshot", Use: outside.Read}, {Path: "marker", Use: outside.LookedUp},
		{Path: "sorted", Use: outside.Scratch},
		{Path: "server.pid", Use: outside.Read}, {Path: "lock", Use: outside.Appended | outside.Locked},
		{Path: "socket", Type: fs.ModeSocket, Use: outside.LookedUp},
		{Path: "status"}, {Path: "log", Use: outside.Appended | outside.LookedUp},
		{Path: "logs", Type: fs.ModeDir, Use: outside.LookedUp},
	}
	require.Equal(t, writes[:2], State(writes))
	require.Equal(t, writes[:3], Contended(writes, true))
	require.Equal(t, writes[:6], Contended(writes, false))
}
