package commands

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/internal/command/terminal"
	"coup/raftlab/shrink"
)

// Catches a different failure that is presented as the run's own. If the scenario fails only in another way, that
// failure is used, and the output says so.
func TestShrinkSaysWhenItIsAnotherFailure(t *testing.T) {
	lines := []string{"cluster of 3", "crash all", "wipe 1,2", "start all"}
	for check, instead := range map[string]string{"L1": "", "I4": "I4"} {
		result, err := cutDown([]found{{lines, check, "", "a run", ""}}, shrink.Options{}, time.Now().Add(time.Second))
		require.NoError(t, err)
		require.Equal(t, "L1", result.Check)
		require.Equal(t, instead, result.Instead)
		f := shrinkFlags{out: filepath.Join(t.TempDir(), "cut.txt")}
		require.NoError(t, f.printResult(terminal.New(os.Stderr, "coup"), result))
		text, err := os.ReadFile(f.out)
		require.NoError(t, err)
		require.Equal(t, instead != "", strings.Contains(string(text), "differs from the run's: I4"))
	}
}

// Catches a run that is discarded because there was no time to replay it, and output that floods the terminal.
func TestShrinkEndsWithWhatItHas(t *testing.T) {
	lines := append([]string{"cluster of 3"}, slices.Repeat([]string{"tick"}, 5000)...)
	result, err := cutDown([]found{{lines, "I4", "Two leaders.", "coup shrink --seed 7", ""}}, shrink.Options{}, time.Now())
	require.NoError(t, err)
	require.Equal(t, lines, result.Lines)
	require.False(t, result.Ended)

	var shown bytes.Buffer
	person := &terminal.Terminal{Out: &shown, Live: true, Width: func() int { return 80 }}
	f := shrinkFlags{budget: time.Second, out: filepath.Join(t.TempDir(), "cut.txt")}
	require.NoError(t, f.printResult(person, result))
	require.Less(t, strings.Count(shown.String(), "\n"), 80)
	require.Contains(t, shown.String(), "These are all 5,001 lines")
	require.Contains(t, shown.String(), f.out)
	text, err := os.ReadFile(f.out)
	require.NoError(t, err)
	require.True(t, strings.HasPrefix(string(text), "# I4: Two leaders.\n# Again: coup shrink --seed 7\n"))
	require.Equal(t, len(lines)+3, strings.Count(string(text), "\n"))

	shown.Reset()
	require.NoError(t, f.printResult(&terminal.Terminal{Out: &shown, Width: person.Width}, result))
	require.Contains(t, shown.String(), string(text), "a file gets all of it")
}

// Catches runs that are stored in the default directory although the user named another.
func TestShrinkStoresRunsInTheResultsDirectory(t *testing.T) {
	var commands []string
	f := shrinkFlags{host: Host{Execute: func(arguments []string) int {
		commands = append(commands, strings.Join(arguments, " "))
		if arguments[0] == "run" {
			return record.Violation.ExitCode()
		}
		return 0
	}}}
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	f.define(flags)
	require.NoError(t, flags.Parse([]string{"--results", "elsewhere"}))
	require.NoError(t, f.cutFaults(terminal.New(os.Stderr, "coup"), found{run: "coup run --seed 7"}))
	require.Len(t, commands, 2)
	for _, command := range commands {
		require.Contains(t, command, "--results elsewhere")
	}
}
