package command

import (
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"coup/internal/command/cli"
	"coup/internal/command/testbed"
	"coup/internal/flaghelp"
)

// mostHelp is the maximum number of lines in the help of a flag.
const mostHelp = 3

// Catches a flag whose help is too long.
func TestHelpOfFlagsIsShort(t *testing.T) {
	root, _ := testApp().newRoot()
	begins := regexp.MustCompile(`^ +(-\w, |    )--`)
	for _, cmd := range root.Commands() {
		lines, flag := 0, ""
		for line := range strings.Lines(flaghelp.Text(helpWidth, cmd.LocalFlags())) {
			if begins.MatchString(line) {
				lines, flag = 0, line
			}
			lines++
			require.LessOrEqual(t, lines, mostHelp, "%s %s", cmd.Name(), flag)
			require.LessOrEqual(t, len(line), helpWidth+10, "%s %s", cmd.Name(), line)
		}
	}
}

// Catches a completion for a flag that the command does not have, and a flag with choices that has no completion.
func TestEveryChoiceIsCompleted(t *testing.T) {
	root, _ := testApp().newRoot()
	for name, words := range testApp().choices() {
		require.NotEmpty(t, words(), name)
		used := false
		for _, cmd := range root.Commands() {
			used = used || hasFlag(cmd, name)
		}
		require.True(t, used, name)
	}
	for name := range subjects {
		cmd, _, err := root.Find([]string{name})
		require.NoError(t, err)
		require.NotNil(t, cmd.ValidArgsFunction, name)
	}
}

// Catches a window that is too short and is reported as a problem with the duration of the soak.
func TestASoakNamesTheWindow(t *testing.T) {
	require.EqualError(t, ofWindow(cli.Usagef("--duration: 5s is too short")), "--window: 5s is too short")
	require.EqualError(t, ofWindow(cli.Usagef("--rate: 0 operations")), "--rate: 0 operations")
}

func hasFlag(cmd *cobra.Command, name string) bool { return cmd.Flags().Lookup(name) != nil }

// Catches an error that blames --faults, which verify does not have.
func TestVerifyExplainsAnImpossibleFault(t *testing.T) {
	f := testApp().newRunFlags()
	cmd := f.command() // for its flags, which can make a fault impossible
	cmd.SetContext(t.Context())
	require.NoError(t, cmd.ParseFlags([]string{"--nodes", "1", "--faults", verifyFaults, "--env", testbed.Simulator}))
	require.ErrorContains(t, f.verify(cmd), "verify cannot inject its required faults: kill-leader needs")
}

// Catches an error that advises --hosts, --pods or --endpoints, which a sweep does not have.
func TestASweepRefusesNodesThatItCannotName(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, environment := range []string{"hosts", "kubernetes", "endpoints"} {
		root, _ := testApp().newRoot()
		root.SetArgs([]string{"sweep", "--env", environment})
		require.ErrorContains(t, root.ExecuteContext(t.Context()), "a sweep starts its own nodes: use docker, netns or sim")
	}
}
