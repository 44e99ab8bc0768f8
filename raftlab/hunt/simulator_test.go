package hunt

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/raftlab/sweep"
)

// A sweep that exits abnormally counts as detecting the bug only if the mutant itself caused the exit.
func TestWhoEndsASweep(t *testing.T) {
	program := filepath.Join(t.TempDir(), "program")
	sweeps := func(script string, budget time.Duration) (sweep.Result, error) {
		require.NoError(t, os.WriteFile(program, []byte("#!/bin/sh\n"+script), 0o755))
		return (&Campaign{Seed: 1, BenignSeeds: 3}).sweep(t.Context(), program, nil, "", budget)
	}
	run := func(script string) (sweep.Result, error) { return sweeps(script, time.Second) }
	s, err := run("echo 'panic: two leaders' >&2; exit 2")
	require.NoError(t, err)
	require.Equal(t, []string{"crash", "panic: two leaders"}, []string{s.Failures[0].Check, s.Failures[0].Text})
	_, err = run("kill -KILL $$")
	require.ErrorContains(t, err, "(killed), which does not count as a detection")
	_, err = sweeps(`echo '{"runs":2}'; exit 2`, 0)
	require.ErrorContains(t, err, "only 2 of 3 runs", "a control that did not do what it was to do")
	_, err = sweeps(`echo '{"runs":3}'`, 0)
	require.NoError(t, err)
}

// A bug may make a program loop forever. A program that only waits for the CPU, or sleeps, does not have such a bug.
func TestWhatDoesNotEnd(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux bounds processor time")
	}
	_, _, used, err := runBounded(t.Context(), time.Second, "sh", "-c", "while :; do :; done")
	require.ErrorIs(t, err, errEndless, "after %v", used)
	_, _, _, err = runBounded(t.Context(), time.Second, "sh", "-c", "kill -KILL $$")
	require.ErrorContains(t, err, "killed")
	output, _, _, err := runBounded(t.Context(), time.Second, "sh", "-c", "sleep 1.5; echo done")
	require.NoError(t, err)
	require.Equal(t, "done\n", string(output))
}
