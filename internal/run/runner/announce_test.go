package runner

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/register"
	"coup/history"
	"coup/internal/results/rundir"
)

type failureList []checker.Failure

func (l *failureList) Failure(f checker.Failure) { *l = append(*l, f) }

func TestAViolationIsNamedWhileTheRunGoesOn(t *testing.T) {
	known := checker.KnownFailure{Signature: "value that nobody wrote", Link: "https://example.org/1"}
	run, err := rundir.Create(t.TempDir(), rundir.Info{Name: "run", Known: []checker.KnownFailure{known}})
	require.NoError(t, err)
	defer run.Close()
	require.NoError(t, run.History(&history.Event{Type: history.Invoke, F: history.Read, Key: "k", Time: 1}))
	require.NoError(t, run.History(&history.Event{Type: history.OK, F: history.Read, Key: "k", Time: 2,
		Value: history.Int(7)}))
	require.NoError(t, run.Flush())

	var reported failureList
	a := &announcer{Observer: Silent{}, to: &reported, dir: run.Dir()}
	a.Progress(Progress{Now: time.Minute})
	require.Zero(t, a.tries, "a healthy run must not pay for checks")
	for now := time.Minute; len(reported) == 0 && now < 24*time.Hour; now += time.Second {
		a.Progress(Progress{Now: now, Violation: &register.LiveViolation{}})
		time.Sleep(time.Millisecond)
	}
	a.close()
	require.Len(t, reported, 1)
	require.Equal(t, known.Link, reported[0].Known)
}
